package catalogstate

import (
	"crypto/sha256"
	"maps"
	"slices"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// The name of an erased account may still stand in SHARED rows and in definitions, where it would give privileges to
// the next account with that name. This file remembers such names and removes them from definitions.

// bucketErasedNames has the SHA-256 of each erased name as a key. The first FinishErase of format 9 creates it.
var bucketErasedNames = []byte("erased_names")

func erasedNameKey(user string) []byte {
	sum := sha256.Sum256([]byte(user))
	return sum[:]
}

// Erased reports whether an account with this name was ever erased.
func (s *State) Erased(user string) (erased bool, err error) {
	if s.model.Load().receiptNames[user] {
		return true, nil
	}
	err = s.file.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketErasedNames)
		erased = b != nil && b.Get(erasedNameKey(user)) != nil
		return nil
	})
	return erased, err
}

// loadReceiptNames finds the names that earlier versions erased, which only their receipts record.
func loadReceiptNames(tx *bbolt.Tx, m *model) error {
	m.receiptNames = map[string]bool{}
	return each(tx, bucketErasures, func(e *catalogv1.Erasure) { m.receiptNames[e.GetUserId()] = true })
}

// rememberName records the name of an erasure that ends. Without durable, some node cannot store it yet.
func (t *transaction) rememberName(user string, durable bool) error {
	if !durable {
		m := t.edit()
		m.receiptNames = maps.Clone(m.receiptNames)
		m.receiptNames[user] = true
		return nil
	}
	names := []string{user}
	if t.bucket(bucketErasedNames) == nil { // older receipts will be evicted
		if err := each(t.tx, bucketErasures, func(e *catalogv1.Erasure) { names = append(names, e.GetUserId()) }); err != nil {
			return err
		}
	}
	b, err := t.tx.CreateBucketIfNotExists(bucketErasedNames)
	for _, name := range names {
		if err == nil {
			err = b.Put(erasedNameKey(name), []byte{1})
		}
	}
	return err
}

// checkNameDetached refuses to create an account with an erased name until the sender has detached the name.
func (s *State) checkNameDetached(req *catalogv1.ApplyRequest) error {
	create := req.GetCommand().GetCreateUser()
	if create == nil || req.GetNameDetached() {
		return nil
	}
	name := create.GetUser().GetUserId()
	u, err := s.User(name)
	if err != nil || u != nil && u.GetErasedBy() == "" {
		return err
	}
	if u != nil { // the erasure could end before the command is applied
		return beingErased(u)
	}
	erased, err := s.Erased(name)
	if erased {
		return dberr.New(dberr.AlreadyExists, "User '%s' was erased: create the account with CREATE USER", name).With(catalog.FieldErasedName, "true")
	}
	return err
}

func beingErased(u *catalogv1.User) error {
	return dberr.New(dberr.AlreadyExists, "User '%s' is being erased by job %s: the name becomes available when the job ends", u.GetUserId(), u.GetErasedBy())
}

// disownUser keeps schema versions as they are: no row changes, and no existing account but root gains or loses a privilege.
func (t *transaction) disownUser(c *catalogv1.DisownUser) (*catalogv1.ApplyResponse, error) {
	user := c.GetUserId()
	if u, err := readUser(t.tx, user); err != nil {
		return nil, err
	} else if u != nil {
		return nil, refuse(dberr.AlreadyExists, "User '%s' already exists", user)
	}
	for _, id := range slices.Sorted(maps.Keys(t.model.tables)) {
		e := t.model.tables[id]
		if !e.table.Names(user) {
			continue
		}
		p := proto.CloneOf(e.proto)
		if p.GetOwner() == user {
			p.Owner = RootUser
		}
		for _, policy := range p.GetPolicies() {
			for i, name := range policy.GetRoles() {
				if name == user && !catalog.IsRoleName(name) {
					policy.Roles[i] = c.GetPseudonym() // an empty list would mean PUBLIC
				}
			}
		}
		t.edit().putTable(p)
		t.emit(&catalogv1.WatchResponse{Event: &catalogv1.WatchResponse_TableChanged{TableChanged: p}})
		if err := putMessage(t.bucket(bucketTables), idKey(id), p); err != nil {
			return nil, err
		}
	}
	for _, topic := range t.model.sortedTopics() {
		if catalog.GrantsTo(topic, user) {
			p := proto.CloneOf(topic)
			revoke(p, user)
			if err := t.storeTopic(p); err != nil {
				return nil, err
			}
		}
	}
	return changed(), t.disownTypes(user)
}

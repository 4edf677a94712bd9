package pgcatalog

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// owner is the name of ownerOID.
const owner = ast.Catalog

// ownerName is the account that owns something, if the caller may know it. Other callers are told that the server owns it.
func (s *Session) ownerName(user string) string {
	if user != "" && (s.admin || user == s.id.UserID) {
		return user
	}
	return owner
}

func (s *Session) ownerOID(user string) uint32 {
	if name := s.ownerName(user); name != owner {
		return nameOID(name)
	}
	return ownerOID
}

// role is an account in pg_roles.
type role struct {
	name                       string
	of                         catalog.Role
	createsRoles, createsSpace bool
}

func roleOf(name string, of catalog.Role) role {
	return role{name: name, of: of, createsRoles: access.Can(of, access.ManageUsers) == nil, createsSpace: access.Can(of, access.ManageNamespaces) == nil}
}

// accounts are those that the caller may know: all, to an administrator.
func (s *Session) accounts() ([]role, error) {
	if !s.admin {
		return []role{roleOf(s.id.UserID, s.id.Role)}, nil
	}
	var out []role
	next := systemtable.UserPages(s.c.View.Client(), func(u *catalogv1.User) []datum.Datum {
		if u.GetDeletedAtUs() != 0 {
			return nil
		}
		out = append(out, roleOf(u.GetUserId(), catalog.Role(u.GetRole())))
		return []datum.Datum{datum.Null}
	})
	for {
		if page, err := next(s.ctx); err != nil || len(page) == 0 {
			return out, err
		}
	}
}

func (s *Session) roles(r *rows) error {
	all, err := s.accounts()
	r.add("oid", ownerOID, "rolname", owner, "rolsuper", true, "rolinherit", true, "rolcreaterole", true, "rolcreatedb", true, "rolconnlimit", -1, "rolpassword", hidden)
	for _, a := range all {
		r.add("oid", nameOID(a.name), "rolname", a.name, "rolsuper", a.of.Admin(), "rolinherit", true, "rolcreaterole", a.createsRoles, "rolcreatedb", a.createsSpace,
			"rolcanlogin", true, "rolconnlimit", -1, "rolpassword", hidden)
	}
	return err
}

// hidden stands for every password.
const hidden = "********"

func (s *Session) users(r *rows) error {
	all, err := s.accounts()
	r.add("usesysid", ownerOID, "usename", owner, "usesuper", true, "usecreatedb", true, "passwd", hidden) // or what it owns has no owner for some clients
	for _, a := range all {
		r.add("usesysid", nameOID(a.name), "usename", a.name, "usesuper", a.of.Admin(), "usecreatedb", a.createsSpace, "passwd", hidden)
	}
	return err
}

// databases are the names that a client may connect to: the server's, and each namespace that is no schema of one.
func (s *Session) databases(r *rows) error {
	add := func(oid uint32, name, owner string) {
		r.add("oid", oid, "datname", name, "datdba", s.ownerOID(owner), "encoding", utf8, "datlocprovider", "c", "datallowconn", true, "datconnlimit", -1,
			"dattablespace", defaultSpace, "datcollate", "C", "datctype", "C.UTF-8")
	}
	add(databaseOID, ast.Catalog, "")
	for folded, n := range s.state.Namespaces {
		if folded != ast.Catalog && (n.Database == "" || n.Database == folded) {
			add(nameOID(folded), n.Name, n.CreatedBy)
		}
	}
	return nil
}

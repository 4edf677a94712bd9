package session

// A client learns the columns of a prepared statement once, and decodes every later result by them. If DDL or
// search_path changes those columns, the statement must fail instead of returning values under the wrong names. The
// gateway returns the statement's shape with every request, and the node describes the statement again once for each
// version of the catalog.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// verifiedMax bounds the shapes that are remembered, at about 200 bytes each.
const verifiedMax = 16_384

// errResultType is PostgreSQL's error. Drivers recognize its routine, and prepare the statement again.
var errResultType = dberr.New(dberr.Unsupported, "cached plan must not change result type").With("routine", "RevalidateCachedQuery")

// shapeKey has all that the columns of a statement depend on, except the catalog.
type shapeKey struct {
	digest    [sha256.Size]byte
	namespace string
	role      catalogv1.Role
}

func keyOf(id *catalogv1.Identity, namespace string, shape *queryv1.ResultShape) shapeKey {
	key := shapeKey{namespace: namespace, role: id.GetRole()}
	copy(key.digest[:], shape.GetDigest())
	return key
}

// ShapeOf identifies the columns of a described statement by what a client is told of them. It returns nil for a
// statement that returns no rows. A schema may be nil.
func ShapeOf(t *queryv1.StatementTicket, schemas ...*arrow.Schema) *queryv1.ResultShape {
	var b []byte
	for _, schema := range schemas {
		for i := 0; schema != nil && i < schema.NumFields(); i++ {
			f := schema.Field(i)
			typ := rowbatch.ShownType(f)
			b = fmt.Appendf(b, "%q %d %d %d %d %d;", f.Name, rowbatch.PostgresOID(f), typ.OID(), typ.Precision, typ.Scale, rowbatch.LengthOf(f))
		}
	}
	if len(b) == 0 {
		return nil
	}
	for _, p := range t.GetParams() {
		if sample := textOf(p); sample != nil {
			b = fmt.Appendf(b, "%T", p.GetValue())
		}
		b = append(b, ',')
	}
	digest := sha256.Sum256(append(b, t.GetSql()...))
	return &queryv1.ResultShape{Digest: digest[:], Samples: t.GetParams()}
}

// Request is an ExecuteRequest or a StatementTicket.
type Request interface {
	GetIdentity() *catalogv1.Identity
	GetSql() string
	GetNamespace() string
	GetSettings() map[string]string
	GetDeclaredColumns() bool
	GetShape() *queryv1.ResultShape
}

// Verify fails if the columns of a request's statement are not those of its shape. A statement may make the node update
// its catalog, so callers verify again if Verified then returns false for the version that this returns.
func (s *Service) Verify(ctx context.Context, req Request) (version uint64, err error) {
	version = s.cfg.Catalog.State().Version
	key := keyOf(req.GetIdentity(), req.GetNamespace(), req.GetShape())
	if at, ok := s.verified.Get(key); ok && at == version {
		return version, nil
	}
	if err := VerifyWith(ctx, s.cfg.Describe, req); err != nil {
		return 0, err
	}
	s.verified.Add(key, version)
	return version, nil
}

// Verified reports whether the catalog still has the version that Verify returned.
func (s *Service) Verified(version uint64) bool { return s.cfg.Catalog.State().Version == version }

// VerifyWith is Verify for a transaction that has run DDL, whose catalog has no version.
func VerifyWith(ctx context.Context, describe Describer, req Request) error {
	now, err := describe(ctx, &queryv1.DescribeRequest{Preparing: true, Statement: &queryv1.StatementTicket{Identity: req.GetIdentity(), Sql: req.GetSql(),
		Params: req.GetShape().GetSamples(), Namespace: req.GetNamespace(), Settings: req.GetSettings(), DeclaredColumns: req.GetDeclaredColumns()}})
	if err == nil && !bytes.Equal(now.GetShape().GetDigest(), req.GetShape().GetDigest()) {
		return errResultType
	}
	return err
}

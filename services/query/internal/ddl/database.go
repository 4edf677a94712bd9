package ddl

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// CreateDatabase executes CREATE DATABASE. It makes a namespace in the PostgreSQL dialect.
func (d *DDL) CreateDatabase(ctx context.Context, id catalog.Identity, s *sqlfront.CreateDatabase) (string, error) {
	if err := access.Can(id.Role, access.ManageNamespaces); err != nil {
		return "", err
	}
	if len(s.Options) > 0 {
		return "", dberr.New(dberr.Unsupported, "the option %s of CREATE DATABASE is not supported", s.Options[0].Name)
	}
	name := catalog.FoldName(s.Database)
	c := &catalogv1.CreateNamespace{Name: name, WrittenName: catalog.WrittenName(s.Database), CreatedBy: id.UserID, Database: name}
	_, err := d.apply(ctx, &catalogv1.Command{Command: &catalogv1.Command_CreateNamespace{CreateNamespace: c}})
	return "Database '" + s.Database + "' created successfully", err
}

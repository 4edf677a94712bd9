package wirestest

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

// BenchmarkPostgresPreparedRead shows the fixed cost of a statement: one row by its key, with the client in this process.
func BenchmarkPostgresPreparedRead(b *testing.B) {
	g := gateway.Defaults()
	g.Auth.JWTSecret, g.RateLimit.QueriesPerSec = "a secret of this test, long enough", 0
	at := cluster.Start(b, cluster.Gateway(g))
	resp, err := at.Query().Execute(b.Context(), &queryv1.ExecuteRequest{Identity: catalog.IdentityToProto(catalog.Identity{UserID: "root", Role: catalog.RoleSystem}),
		Sql: "CREATE NAMESPACE app; CREATE USER TABLE app.messages (id BIGINT PRIMARY KEY, body TEXT); CREATE USER alice WITH PASSWORD '" + password + "';" +
			"EXECUTE AS USER alice (INSERT INTO app.messages VALUES (1, 'hello'))"})
	if err != nil || resp.GetError() != nil {
		b.Fatal(err, resp.GetError())
	}
	c, err := pgconn.Connect(b.Context(), address(at, "alice"))
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = c.Close(context.Background()) }()
	if _, err := c.Prepare(b.Context(), "read", "SELECT * FROM messages WHERE id = $1", nil); err != nil {
		b.Fatal(err)
	}
	params := [][]byte{[]byte("1")}
	b.ReportAllocs()
	for b.Loop() {
		// A context that cannot end keeps the client from starting a goroutine.
		if tag, err := c.ExecPrepared(context.Background(), "read", params, nil, nil).Close(); err != nil || tag.RowsAffected() != 1 {
			b.Fatal(tag, err)
		}
	}
}

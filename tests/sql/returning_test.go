package sqltest

import (
	"bytes"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

// TestReturningInPostgresForm: the rows of RETURNING are the messages that a SELECT of the same values gives, and a statement
// whose rows do not fit writes nothing.
func TestReturningInPostgresForm(t *testing.T) {
	c := cluster.Start(t)
	run(t, c, root, "CREATE NAMESPACE app; CREATE USER TABLE app.t (id INT PRIMARY KEY, c CHAR(4), d DECIMAL(6, 2), at TIMESTAMPTZ DEFAULT NOW(), u UUID DEFAULT UUID_V7())")
	send := func(sql string, code int32, bytesMax uint64) ([]byte, error) {
		resp, err := c.Query().Execute(t.Context(), &queryv1.ExecuteRequest{Identity: catalog.IdentityToProto(alice), Namespace: "app", Sql: sql, MaxBytes: bytesMax,
			Form: &storagev1.RowForm{Format: storagev1.RowFormat_ROW_FORMAT_POSTGRES, Codes: []int32{code}}})
		if err != nil {
			return nil, err
		}
		return resp.GetResults()[0].GetRows(), nil
	}
	for _, list := range []string{"id, c, d, at, u", "id, _seq"} {
		for code := range int32(2) {
			for _, write := range []string{"INSERT INTO t (id, c, d) VALUES (1, 'a', 1.5), (2, NULL, 2)", "UPDATE t SET d = d + 1"} {
				got, err := send(write+" RETURNING "+list, code, 0)
				if err != nil {
					t.Fatal(err)
				}
				if want, err := send("SELECT "+list+" FROM t", code, 0); err != nil || len(want) == 0 || !bytes.Equal(got, want) {
					t.Errorf("%s RETURNING %s in format %d: %q, SELECT gives %q, %v", write, list, code, got, want, err)
				}
			}
			run(t, c, alice, "DELETE FROM t")
		}
	}
	if _, err := send("INSERT INTO t (id) VALUES (1) RETURNING u", 0, 10); !dberr.Is(err, dberr.LimitExceeded) {
		t.Errorf("a result above max_bytes: %v", err)
	}
	if rows, err := send("SELECT id FROM t", 0, 0); err != nil || len(rows) > 0 {
		t.Errorf("the refused statement wrote %q, %v", rows, err)
	}
	const many = "INSERT INTO t (id) SELECT i FROM generate_series(1, 5000) i RETURNING u, u, u, u, u, u"
	if rows, err := send(many, 0, 0); err != nil || len(rows) > 0 {
		t.Errorf("a large result has %d bytes in PostgreSQL's form, want Arrow: %v", len(rows), err)
	}
}

// The leader only estimates the size of RETURNING. Near the limit it leaves the statement to the query role, which
// measures the result before it writes.
func TestReturningNearTheResultLimit(t *testing.T) {
	c := cluster.Start(t)
	run(t, c, root, "CREATE NAMESPACE app; CREATE USER TABLE app.t (id INT PRIMARY KEY, n INT)")
	run(t, c, alice, "INSERT INTO t VALUES (1, 0)")
	for _, sql := range []string{"UPDATE t SET n = n + 1 WHERE id = 1", "INSERT INTO t VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = t.n + 1"} {
		for limit, refused := range map[uint64]bool{12_000: false, 8_000: true} {
			_, err := c.Query().Execute(t.Context(), &queryv1.ExecuteRequest{Identity: catalog.IdentityToProto(alice), Namespace: "app",
				Sql: sql + " RETURNING repeat('x', 10000)", MaxBytes: limit})
			if refused && !dberr.Is(err, dberr.LimitExceeded) || !refused && err != nil {
				t.Errorf("%s with %d bytes: %v", sql, limit, err)
			}
		}
	}
	if got := resultText(t, run(t, c, alice, "SELECT n FROM t")); got != "n:INT\n2\n" {
		t.Errorf("after two statements that fit: %q", got)
	}
}

package wirestest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

func connectWithEvents(t *testing.T) *pgx.Conn {
	t.Helper()
	c := connect(t, startWith(t, `CREATE USER TABLE app.events (id BIGINT PRIMARY KEY, n INT, name TEXT, at TIMESTAMP, "end" INT, e EMBEDDING(2))`), "alice")
	if _, err := c.Exec(t.Context(), `INSERT INTO events VALUES (1, 10, '7', '2024-03-01 12:00', NULL, '[1,0]'), (2, 20, 'b', '2024-03-05 12:00', 5, '[0,1]')`); err != nil {
		t.Fatal(err)
	}
	return c
}

// A parameter is described with the type that its context gives it, unless that would make a driver refuse or change
// a value that it sent while the parameter had no type.
func TestPostgresParameterTypes(t *testing.T) {
	c := connectWithEvents(t)
	for _, test := range []struct {
		sql   string
		oid   uint32
		value any
		want  string
	}{
		{"SELECT id FROM events WHERE id = ANY($1)", pgtype.Int8ArrayOID, []int64{2, 3}, "[2]"},
		{"SELECT id FROM events WHERE id = ANY($1)", pgtype.Int8ArrayOID, []string{"2", "3"}, "[2]"},
		{"SELECT id FROM events WHERE id = ANY($1)", pgtype.Int8ArrayOID, "[2,3]", "[2]"},
		{"SELECT id FROM events WHERE id = ANY($1)", pgtype.Int8ArrayOID, []int64{}, "[]"},
		{"SELECT id FROM events WHERE n <> ALL($1)", pgtype.Int4ArrayOID, []int{10}, "[2]"},
		{"SELECT id FROM events ORDER BY cosine_distance(e, $1)", pgtype.TextOID, "[0,1]", "[2 1]"},
		{"SELECT id FROM events WHERE at - $1::interval < '2024-03-01'", pgtype.IntervalOID, 24 * time.Hour, "[1]"},
		{"SELECT id FROM events WHERE at - $1::interval < '2024-03-01'", pgtype.IntervalOID, "1 day", "[1]"},
		{"SELECT count(a.*) FROM events a HAVING count(a.*) > $1", pgtype.Int8OID, 1, "[2]"},
		{"SELECT id FROM events WHERE abs(n) < $1 ORDER BY id", pgtype.Int8OID, int64(20), "[1]"},
		// As in released versions:
		{"SELECT id FROM events WHERE n = $1", pgtype.Int4OID, 20, "[2]"},
		{"SELECT id FROM events WHERE lower(name) = $1", 0, 7, "[1]"},
		{"SELECT id FROM events WHERE name = ANY($1)", 0, []int64{7}, "[1]"},
		{`SELECT coalesce("end", $1) FROM events ORDER BY id`, 0, 3, "[3 5]"},
	} {
		described, err := c.PgConn().Prepare(t.Context(), "", test.sql, nil)
		if err != nil {
			t.Errorf("%s: %v", test.sql, err)
			continue
		}
		if !slices.Equal(described.ParamOIDs, []uint32{test.oid}) {
			t.Errorf("%s: the parameter has the type %v, want %d", test.sql, described.ParamOIDs, test.oid)
		}
		rows, _ := c.Query(t.Context(), test.sql, test.value) // CollectRows returns the error
		got, err := pgx.CollectRows(rows, pgx.RowTo[int64])
		if err != nil || fmt.Sprint(got) != test.want {
			t.Errorf("%s with %v: %v, %v; want %s", test.sql, test.value, got, err, test.want)
		}
	}
}

func TestPostgresDeclaredInterval(t *testing.T) {
	c := connectWithEvents(t).PgConn()
	for _, test := range []struct {
		sql, want string
		oid       uint32
	}{
		{"SELECT at - $1 FROM events WHERE id = 1", "2024-02-29 10:00:00", pgtype.TimestampOID},
		{"SELECT id FROM events WHERE at < timestamp '2024-03-03' - $1", "1", pgtype.Int8OID},
		{"UPDATE events SET at = at - $1 WHERE id = 2 RETURNING at", "2024-03-04 10:00:00", pgtype.TimestampOID},
		{"UPDATE events SET name = $1 WHERE id = 2 RETURNING name", "1 day 02:00:00", pgtype.TextOID},
	} {
		if _, err := c.Prepare(t.Context(), "", test.sql, []uint32{pgtype.IntervalOID}); err != nil {
			t.Errorf("%s: %v", test.sql, err)
			continue
		}
		r := c.ExecPrepared(t.Context(), "", [][]byte{[]byte("1 day 02:00:00")}, nil, nil).Read()
		if r.Err != nil || len(r.Rows) != 1 || string(r.Rows[0][0]) != test.want || r.FieldDescriptions[0].DataTypeOID != test.oid {
			t.Errorf("%s: %q %v %v, want %q of type %d", test.sql, r.Rows, r.FieldDescriptions, r.Err, test.want, test.oid)
		}
	}
}

func TestPostgresParameterTypesOfWrites(t *testing.T) {
	c := connectWithEvents(t)
	for _, test := range []struct {
		sql   string
		oid   uint32
		value any
	}{
		{"UPDATE events SET n = 0 WHERE id = ANY($1)", pgtype.Int8ArrayOID, []int64{2, 3}},
		{"UPDATE events SET n = abs(n) + $1 WHERE id = 1 RETURNING n", pgtype.Int8OID, 5},
		{"UPDATE events SET at = at - $1::interval WHERE id = 1", pgtype.IntervalOID, time.Hour},
		{"INSERT INTO events (id) SELECT id + 10 FROM events WHERE abs(id) = $1", pgtype.Int8OID, 1},
		{"INSERT INTO events (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET n = greatest(events.n, $1)", pgtype.Int8OID, 50},
		// As in released versions:
		{"UPDATE events SET n = $1 WHERE id = 1", pgtype.Int4OID, 1},
		{"DELETE FROM events WHERE id = 1 AND lower(name) = $1", 0, 7},
	} {
		described, err := c.PgConn().Prepare(t.Context(), "", test.sql, nil)
		if err != nil {
			t.Errorf("%s: %v", test.sql, err)
			continue
		}
		if !slices.Equal(described.ParamOIDs, []uint32{test.oid}) {
			t.Errorf("%s: the parameter has the type %v, want %d", test.sql, described.ParamOIDs, test.oid)
		}
		if tag, err := c.Exec(t.Context(), test.sql, test.value); err != nil || tag.RowsAffected() != 1 {
			t.Errorf("%s with %v: %v, %v; want one row", test.sql, test.value, tag, err)
		}
	}
}

// Package newtype proves that a scalar type needs three declarations and no other code. It adds PostgreSQL's macaddr,
// as docs/adding-a-type.md describes it, and uses the type through a whole server. It is a package of its own
// because the declarations change the catalog of every server in the process.
package newtype

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

const (
	macAddress catalog.TypeKind = 200
	macBytes                    = 6
	password                    = "a long password 1"
)

func init() {
	catalog.DeclareKind(catalog.KindInfo{Kind: macAddress, Name: "MACADDR", WireName: "MacAddr", Spellings: []string{"macaddr"},
		OID: 829, ArrayOID: 1040, Physical: catalog.Bytes, Format: catalog.FormatTypes})
	datum.Derive(macAddress, datum.Conversions{
		Parse: func(_ catalog.Type, text string) (datum.Datum, error) {
			address, err := net.ParseMAC(text)
			if err != nil || len(address) != macBytes {
				return datum.Null, dberr.New(dberr.InvalidArgument, "invalid MACADDR: %q", text)
			}
			return datum.Bytes(address), nil
		},
		Format: func(dst []byte, d datum.Datum) []byte { return append(dst, net.HardwareAddr(d.AsText()).String()...) },
	})
	types.Derive(macAddress, types.CategoryUser)
}

func start(t *testing.T) (*cluster.Cluster, *pgx.Conn) {
	g := gateway.Defaults()
	g.Auth.JWTSecret = "a secret of this test, long enough"
	c := cluster.Start(t, cluster.Gateway(g))
	resp, err := c.Query().Execute(t.Context(), &queryv1.ExecuteRequest{Sql: "CREATE NAMESPACE app; CREATE USER ann WITH PASSWORD '" + password + "' ROLE user",
		Identity: catalog.IdentityToProto(catalog.Identity{UserID: "root", Role: catalog.RoleSystem})})
	if err != nil || resp.GetError() != nil {
		t.Fatal(err, resp.GetError())
	}
	config, err := pgx.ParseConfig(fmt.Sprintf("postgres://ann@%s/app?sslmode=disable", c.Gateway.PGAddr()))
	if err != nil {
		t.Fatal(err)
	}
	config.Password = password
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.PgConn().Conn().Close() })
	return c, conn
}

// text runs SQL in the text format. An error is its text.
func text(t *testing.T, conn *pgx.Conn, sql string) string {
	results, err := conn.PgConn().Exec(t.Context(), sql).ReadAll()
	if err != nil {
		return err.Error()
	}
	var rows []string
	for _, r := range results {
		for _, row := range r.Rows {
			rows = append(rows, fmt.Sprintf("%s", row))
		}
	}
	return strings.Join(rows, " ")
}

func overHTTP(t *testing.T, c *cluster.Cluster, sql string) string {
	body, err := json.Marshal(map[string]string{"sql": sql})
	if err != nil {
		t.Fatal(err)
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, fmt.Sprintf("http://%s/v1/api/sql", c.Gateway.HTTPAddr()), strings.NewReader(string(body)))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.SetBasicAuth("ann", password)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if body, err = io.ReadAll(resp.Body); err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestANewScalarTypeWorksEverywhere(t *testing.T) {
	const a, b, z = "00:00:5e:00:53:01", "00:00:5e:00:53:0b", "ff:00:00:00:00:00"
	c, conn := start(t)
	if got := text(t, conn, `CREATE USER TABLE devices (mac MACADDR PRIMARY KEY, peer MACADDR DEFAULT '`+z+`', seen MACADDR[]); CREATE INDEX ON devices (peer);
		INSERT INTO devices (mac) VALUES ('00-00-5E-00-53-0B')`); got != "" {
		t.Fatal(got)
	}
	address, _ := net.ParseMAC(a) // it is valid
	if _, err := conn.Exec(t.Context(), "INSERT INTO devices VALUES ($1, $1, $2)", address, []net.HardwareAddr{address, nil}); err != nil {
		t.Fatal(err)
	}
	for _, tier := range []string{"hot", "cold"} {
		for sql, want := range map[string]string{
			"SELECT mac, peer, seen FROM devices ORDER BY mac":                                                                    "[" + a + " " + a + " {" + a + ",NULL}] [" + b + " " + z + " ]",
			"SELECT mac::text FROM devices WHERE peer > '" + b + "'":                                                              "[" + b + "]",
			"SELECT max(peer), count(DISTINCT mac) FROM devices":                                                                  "[" + z + " 2]",
			"SELECT count(*) FROM devices WHERE '0000.5e00.5301'::text::macaddr = ANY(seen)":                                      "[1]",
			"SELECT to_jsonb(mac) FROM devices WHERE mac = '" + a + "'":                                                           `["` + a + `"]`,
			"INSERT INTO devices (mac) VALUES ('" + a + "')":                                                                      "SQLSTATE 23505",
			"INSERT INTO devices (mac) VALUES ('nothing')":                                                                        "invalid MACADDR",
			"SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'devices'::regclass AND attname = 'seen'": "[macaddr[]]",
		} {
			if got := text(t, conn, sql); !strings.Contains(got, want) {
				t.Errorf("%s: %s\n got %s\nwant %s", tier, sql, got, want)
			}
		}
		var mac net.HardwareAddr
		var seen []net.HardwareAddr
		if err := conn.QueryRow(t.Context(), "SELECT mac, seen FROM devices WHERE mac = $1", address).Scan(&mac, &seen); err != nil || fmt.Sprint(mac, seen) != a+" ["+a+" ]" {
			t.Errorf("%s: the binary format gives %v, %v, %v", tier, mac, seen, err)
		}
		// A transaction sends its rows to the gateway as Arrow.
		for _, sql := range []string{"SELECT mac, seen FROM app.devices ORDER BY mac", "BEGIN; SELECT mac, seen FROM app.devices ORDER BY mac; COMMIT"} {
			if got := overHTTP(t, c, sql); !strings.Contains(got, `{"Array":"MacAddr"}`) || !strings.Contains(got, `[["`+a+`",["`+a+`",null]],["`+b+`",null]]`) {
				t.Errorf("%s: %s gives %s", tier, sql, got)
			}
		}
		c.Flush(t)
	}
}

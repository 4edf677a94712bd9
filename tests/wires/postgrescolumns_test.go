package wirestest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/jackc/pgx/v5"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
)

// TestPostgresColumns runs the conversations about arrays and enums as an ordinary account, with the rows in the hot
// store and in segments. Results show their types, their text, and a checksum of their binary form. With
// -compare-postgres, PostgreSQL must give the same results and SQLSTATEs, except where a case is marked "ours".
func TestPostgresColumns(t *testing.T) {
	for _, tier := range []string{"hot", "cold"} {
		t.Run(tier, func(t *testing.T) {
			datadriven.Walk(t, "testdata/columns", func(t *testing.T, path string) {
				at := startWith(t, "SELECT 1")
				ours := connect(t, at, "alice")
				var theirs *pgx.Conn
				var differences []error
				if *comparePostgres && tier == "hot" {
					theirs = postgresWithTables(t)
				}
				datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
					result := runColumnCase(t.Context(), ours, d)
					if tier == "cold" && d.Cmd == "exec" && ours.PgConn().TxStatus() == 'I' {
						at.Flush(t)
					}
					if theirs != nil && !d.HasArg("ours") {
						d.Input = ownKinds.ReplaceAllString(d.Input, "TABLE")
						if other := runColumnCase(t.Context(), theirs, d); errorText.ReplaceAllString(other, "$1") != errorText.ReplaceAllString(result, "$1") {
							differences = append(differences, fmt.Errorf("%s: %s\nPostgreSQL returns\n%sand not\n%s", d.Pos, d.Input, other, result))
						}
					}
					return result
				})
				if err := errors.Join(differences...); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

var (
	ownKinds  = regexp.MustCompile(`USER TABLE`)
	errorText = regexp.MustCompile(`(?s)^(error \w+).*`)
)

// runColumnCase runs exec, which changes something, or query, which is run in the text and in the binary format.
func runColumnCase(ctx context.Context, c *pgx.Conn, d *datadriven.TestData) string {
	results, err := c.PgConn().Exec(ctx, d.Input).ReadAll()
	if err != nil {
		return "error " + state(err) + ": " + strings.TrimPrefix(strings.TrimSuffix(err.Error(), " (SQLSTATE "+state(err)+")"), "ERROR: ") + "\n"
	}
	var out strings.Builder
	for _, r := range results {
		if d.Cmd == "exec" {
			fmt.Fprintln(&out, r.CommandTag)
		} else if !d.HasArg("untyped") {
			var types []string
			for _, f := range r.FieldDescriptions {
				types = append(types, f.Name+":"+oidText(f.DataTypeOID))
			}
			fmt.Fprintln(&out, strings.Join(types, " | "))
		}
		for _, row := range r.Rows {
			cells := make([]string, len(row))
			for i, v := range row {
				if cells[i] = string(v); v == nil {
					cells[i] = "∅"
				}
			}
			fmt.Fprintln(&out, strings.Join(cells, " | "))
		}
	}
	if d.Cmd == "query" && !d.HasArg("untyped") {
		fmt.Fprintln(&out, "binary", binarySum(ctx, c, d.Input))
	}
	return out.String()
}

// oidText hides the numbers of enums and their arrays, which differ between servers.
func oidText(oid uint32) string {
	if oid >= firstUserOID {
		return "user"
	}
	return fmt.Sprint(oid)
}

func binarySum(ctx context.Context, c *pgx.Conn, sql string) string {
	r := c.PgConn().ExecParams(ctx, sql, nil, nil, nil, []int16{pgx.BinaryFormatCode}).Read()
	if r.Err != nil {
		return r.Err.Error()
	}
	sum := crc32.NewIEEE()
	for _, row := range r.Rows {
		for i, v := range row {
			const elementAt = 8 // in the header of an array
			if r.FieldDescriptions[i].DataTypeOID >= firstUserOID && len(v) >= elementAt+4 && v[0] == 0 {
				element := binary.BigEndian.Uint32(v[elementAt:])
				if _, _, ours := catalog.EnumOfOID(element); ours && catalog.ArrayOID(element) != r.FieldDescriptions[i].DataTypeOID {
					return fmt.Sprint("has elements of type ", element)
				}
				clear(v[elementAt : elementAt+4])
			}
			_, _ = sum.Write(v) // never fails
		}
	}
	return fmt.Sprintf("%08x", sum.Sum32())
}

package sqlfront

import (
	"strings"
	"testing"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// A misspelled entry, or one that a new version of the parser renames, would never match.
func TestClauseTablesNamePartsOfTheTree(t *testing.T) {
	var parts []string
	for node, fields := range implemented {
		for field, values := range fields {
			if !strings.HasSuffix(field, "location") {
				parts = append(parts, node+"."+field)
			}
			for _, value := range values {
				parts = append(parts, node+"."+field+"="+value)
			}
		}
	}
	for part := range refusals {
		if postgresDDL[strings.ToLower(part)] == nil {
			parts = append(parts, part)
		}
	}
	for part := range clauseWords {
		parts = append(parts, part)
	}
	nodes := (&pg.Node{}).ProtoReflect().Descriptor().ParentFile().Messages()
	for _, part := range parts {
		path, value, _ := strings.Cut(part, "=")
		name, field, _ := strings.Cut(path, ".")
		node := nodes.ByName(protoreflect.Name(name))
		if node == nil {
			t.Errorf("%s: no such node", part)
			continue
		}
		f := node.Fields().ByName(protoreflect.Name(field))
		if field != "" && (f == nil || value != "" && f.Enum() != nil && f.Enum().Values().ByName(protoreflect.Name(value)) == nil) {
			t.Errorf("%s: no such field or value", part)
		}
	}
}

// Each reserved word that is used as a name costs another run of the parser.
func TestReservedNamesAreBounded(t *testing.T) {
	if _, err := Parse("DROP VIEW default.v"+strings.Repeat(", default.v", 300), Limits{}); err != nil {
		t.Error(err)
	}
	if _, err := Parse("DROP VIEW user"+strings.Repeat(", user", 100_000), Limits{}); !dberr.Is(err, dberr.InvalidSQL) {
		t.Errorf("100,000 names: %v", err)
	}
}

package pgcatalog

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
)

// This file describes the declared functions: pg_proc, and the texts that psql's \df shows.

// firstFunctionOID is followed by the other signatures in order. The numbers may change with a new version.
const firstFunctionOID = 10_000

var signatures = sync.OnceValue(bind.Signatures)

// releasedProcs and databaseProcs are the rows of pg_proc in each dialect.
var (
	releasedProcs = sync.OnceValue(func() [][]datum.Datum { return procRows(func(f bind.Signature) bool { return f.Released }) })
	databaseProcs = sync.OnceValue(func() [][]datum.Datum { return procRows(func(f bind.Signature) bool { return f.InDatabases }) })
)

func procRows(listed func(bind.Signature) bool) [][]datum.Datum {
	r := &rows{of: definitions()["pg_proc"]}
	for i, f := range signatures() {
		if !listed(f) {
			continue
		}
		name, namespace := f.Name, pgCatalogOID
		if short, ok := strings.CutPrefix(name, systemtable.InformationSchema+"."); ok {
			name, namespace = short, infoSchemaOID
		}
		kind, variadic, argNames := "f", uint32(0), datum.Null
		if f.Window {
			kind = "w"
		} else if f.Aggregate != nil {
			kind = "a"
		}
		if f.Variadic {
			variadic = typeOID(f.Args[len(f.Args)-1])
		}
		if len(f.ArgNames) > 0 {
			argNames = datum.Text("{" + strings.Join(f.ArgNames, ",") + "}")
		}
		args := make([]string, len(f.Args))
		for j, t := range f.Args {
			args[j] = strconv.Itoa(int(typeOID(t)))
		}
		r.add("oid", firstFunctionOID+i, "proname", name, "pronamespace", namespace, "prokind", kind, "prosrc", name,
			"provolatile", [...]string{builtin.Immutable: "i", builtin.Stable: "s", builtin.Volatile: "v"}[f.Volatility], "proparallel", "s",
			"proisstrict", !f.CalledOnNull && kind == "f", "proretset", f.Rows != nil, "prorettype", resultOID(f), "provariadic", variadic,
			"pronargs", len(f.Args), "pronargdefaults", len(f.Defaults), "proargtypes", "{"+strings.Join(args, ",")+"}", "proargnames", argNames)
	}
	return r.all
}

func (s *Session) functions(r *rows) error {
	if r.all = releasedProcs(); s.path.Database != "" {
		r.all = databaseProcs()
	}
	return nil
}

// typeOID is PostgreSQL's type for that of a declaration.
func typeOID(t types.Type) uint32 {
	if t.IsArray() && t.CatalogOID == 0 {
		return cmp.Or(catalog.ArrayOID(typeOID(t.Base())), types.AnyArray.Definition().OID)
	}
	return cmp.Or(t.CatalogOID, t.Definition().OID)
}

// resultOID is "any" for a declaration whose result type only its arguments decide.
func resultOID(f bind.Signature) uint32 {
	if f.Result.ID == "" {
		return typeOID(types.Any)
	}
	return typeOID(f.Result)
}

// typeText is the name of a declaration's type. Vectors and files have the OID of text, but names of their own.
func typeText(t types.Type) string {
	if t.CatalogOID != 0 {
		return formatType(t.CatalogOID, noModifier)
	}
	return t.String()
}

// describes makes a function of a row of pg_proc.
func describes(text func(f bind.Signature) string) builtin.Function {
	return computes(func(args []datum.Datum) datum.Datum {
		if i := args[0].AsInt() - firstFunctionOID; i >= 0 && i < int64(len(signatures())) {
			return datum.Text(text(signatures()[i]))
		}
		return datum.Null
	})
}

func resultText(f bind.Signature) string {
	result := types.Any
	if f.Result.ID != "" {
		result = f.Result
	}
	if f.Rows != nil {
		return "SETOF " + typeText(result)
	}
	return typeText(result)
}

func argumentsText(f bind.Signature, withDefaults bool) string {
	var b strings.Builder
	for i, t := range f.Args {
		last := i == len(f.Args)-1
		switch {
		case last && f.OrderedSet && i > 0:
			b.WriteString(" ORDER BY ")
		case last && f.OrderedSet:
			b.WriteString("ORDER BY ")
		case i > 0:
			b.WriteString(", ")
		}
		if last && f.Variadic {
			b.WriteString("VARIADIC ")
		}
		if i < len(f.ArgNames) {
			b.WriteString(f.ArgNames[i] + " ")
		}
		b.WriteString(typeText(t))
		if at := i - (len(f.Args) - len(f.Defaults)); withDefaults && at >= 0 {
			b.WriteString(" DEFAULT " + argumentDefault(t, f.Defaults[at]))
		}
	}
	return b.String()
}

func argumentDefault(t types.Type, d datum.Datum) string {
	switch {
	case d.IsNull():
		return "NULL"
	case d.Kind() == datum.KindText:
		return fmt.Sprintf("'%s'", d.AsText())
	}
	return string(t.Format(nil, d))
}

func init() {
	declare("pg_get_function_sqlbody", text, 0, always(datum.Null), oid)
	declare("pg_get_function_result", text, 0, describes(resultText), oid)
	declare("pg_get_function_arguments", text, 0, describes(func(f bind.Signature) string { return argumentsText(f, true) }), oid)
	declare("pg_get_function_identity_arguments", text, 0, describes(func(f bind.Signature) string { return argumentsText(f, false) }), oid)
}

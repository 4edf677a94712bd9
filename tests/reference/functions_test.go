package referencetest

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	_ "github.com/kalamdb/kalamdb-go/internal/sql/builtin/all" // declares the operators
)

// functionsQuery has one row for each name, with a line for each signature.
const functionsQuery = `SELECT proname AS name, string_agg(concat_ws(';', CASE WHEN proretset THEN 's' ELSE prokind END,
	pg_get_function_arguments(oid), pg_get_function_result(oid), provolatile), E'\n' ORDER BY oid) AS forms
FROM pg_catalog.pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace GROUP BY 1 ORDER BY 1`

var volatilities = map[string]string{"i": "immutable", "s": "stable", "v": "volatile"}

// signature is one form of a function or an operator.
type signature struct{ kind, args, result, volatility string }

func functionsPage(p *page) {
	s := startServer(p.t)
	var response struct {
		Truncated bool
		Results   []struct{ Name, Forms string }
	}
	check(p.t, json.Unmarshal([]byte(s.call(200, "POST /api/sql", s.root, object{"sql": functionsQuery}).body), &response))
	if response.Truncated {
		p.t.Fatal("there are more functions than rowsMax")
	}
	rows := map[string][][]string{}
	for _, f := range response.Results {
		var forms []signature
		for line := range strings.SplitSeq(f.Forms, "\n") {
			parts := strings.Split(line, ";")
			forms = append(forms, signature{parts[0], parts[1], parts[2], volatilities[parts[3]]})
		}
		for _, form := range joinNumbers(forms) {
			row := []string{code(f.Name + "(" + form.args + ")"), code(form.result)}
			if form.kind == "f" || form.kind == "s" {
				row = append(row, form.volatility)
			}
			rows[form.kind] = append(rows[form.kind], row)
		}
	}
	p.heading(2, "Scalar functions")
	p.table(rows["f"], "Function", "Result", "Volatility")
	p.heading(2, "Set-returning functions")
	p.table(rows["s"], "Function", "Result", "Volatility")
	p.heading(2, "Aggregate functions")
	p.table(rows["a"], "Function", "Result")
	p.heading(2, "Window functions")
	p.table(rows["w"], "Function", "Result")
	p.heading(2, "Operators")
	p.table(operatorRows(), "Operator", "Result")
	p.heading(2, "PostgreSQL dialect")
	p.paragraph("In a database with the [PostgreSQL dialect](../sql/dialect.md), these signatures are added, replaced or absent.")
	p.table(dialectRows(), "Function or operator", "Result")
}

func dialectRows() (rows [][]string) {
	for _, name := range builtin.Names() {
		for _, f := range builtin.NamedInPostgres(name) {
			if f.Postgres {
				rows = append(rows, []string{code(name + "(" + argumentTypes(f) + ")"), code(f.Result.String())})
			}
		}
		for _, f := range builtin.Named(name) {
			if f.ReleasedOnly {
				rows = append(rows, []string{code(name + "(" + argumentTypes(f) + ")"), "absent"})
			}
		}
	}
	return rows
}

func argumentTypes(f *builtin.Function) string {
	var args []string
	for _, t := range f.Args {
		args = append(args, t.String())
	}
	return strings.Join(args, ", ")
}

// operatorRows reads the declarations directly, because pg_catalog does not list operators.
func operatorRows() (rows [][]string) {
	for _, name := range builtin.Names() {
		if !strings.ContainsAny(name, "+-*/<>=~!@#%^&|?") {
			continue
		}
		var forms []signature
		for _, f := range builtin.Named(name) {
			forms = append(forms, signature{args: argumentTypes(f), result: f.Result.String()})
		}
		for _, form := range joinNumbers(forms) {
			operands := strings.Split(form.args, ", ")
			rows = append(rows, []string{code(strings.Join(slices.Insert(operands, len(operands)-1, name), " ")), code(form.result)})
		}
	}
	return rows
}

// joinNumbers shows the signatures for all pairs of number types as one.
func joinNumbers(forms []signature) []signature {
	numbers := []string{"smallint", "integer", "bigint", "numeric", "real", "double precision"}
	isPair := func(s signature) bool {
		left, right, _ := strings.Cut(s.args, ", ")
		return slices.Contains(numbers, left) && slices.Contains(numbers, right)
	}
	others := slices.DeleteFunc(slices.Clone(forms), isPair)
	if len(forms)-len(others) != len(numbers)*len(numbers) {
		return forms
	}
	joined := forms[slices.IndexFunc(forms, isPair)]
	joined.args, joined.result = "number, number", "number"
	return append([]signature{joined}, others...)
}

package engine

import (
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// prepared is a prepared SELECT whose result columns all have types of ours.
type prepared struct {
	key    string // empty: belongs to one execution
	stmt   duckdb.PreparedStatement
	schema *arrow.Schema
}

// prepare prepares a SELECT. It must cast its result columns to types of ours.
func prepare(c duckdb.Connection, sql string) (*prepared, error) {
	p := &prepared{}
	err := p.prepare(c, sql)
	if err != nil {
		p.destroy()
		return nil, err
	}
	return p, nil
}

func (p *prepared) prepare(c duckdb.Connection, sql string) error {
	if duckdb.Prepare(c, sql, &p.stmt) == duckdb.StateError {
		return classify(duckdb.PrepareError(p.stmt))
	}
	if t := duckdb.PreparedStatementType(p.stmt); t != duckdb.StatementTypeSelect {
		return dberr.New(dberr.InvalidSQL, "only SELECT can be run by the engine")
	}
	var fields []arrow.Field
	for i := range duckdb.PreparedStatementColumnCount(p.stmt) {
		lt := duckdb.PreparedStatementColumnLogicalType(p.stmt, i)
		t, ok := resultType(lt)
		duckdb.DestroyLogicalType(&lt)
		if !ok {
			return dberr.New(dberr.Unsupported, "column %d of the engine's result has a type that cannot be returned", i+1)
		}
		fields = append(fields, resultField(duckdb.PreparedStatementColumnName(p.stmt, i), t))
	}
	p.schema = arrow.NewSchema(fields, nil)
	return nil
}

// typeKey is the key of the field metadata that holds a column's type as JSON (see internal/rowbatch).
const typeKey = "kalam.type"

func resultField(name string, t catalog.Type) arrow.Field {
	return arrow.Field{Name: name, Type: arrowType(t), Nullable: true,
		Metadata: arrow.MetadataFrom(map[string]string{typeKey: t.WireJSON()})}
}

// bind gives the statement its parameters. Not every number need occur in it.
func (p *prepared) bind(params []datum.Datum) error {
	duckdb.ClearBindings(p.stmt)
	bound := 0
	for i, d := range params {
		var index duckdb.IdxT
		if duckdb.BindParameterIndex(p.stmt, &index, strconv.Itoa(i+1)) == duckdb.StateError {
			continue
		}
		if bindValue(p.stmt, index, d) == duckdb.StateError {
			return dberr.New(dberr.InvalidArgument, "parameter $%d cannot be bound: a %s", i+1, d.Kind())
		}
		bound++
	}
	if n := int(duckdb.NParams(p.stmt)); n != bound {
		return dberr.New(dberr.InvalidArgument, "the statement has %d parameters, of which %d were given", n, bound)
	}
	return nil
}

func (p *prepared) destroy() { duckdb.DestroyPrepare(&p.stmt) }

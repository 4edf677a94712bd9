package predicate

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// Values of expressions are tested on SQL text, beside the binder (services/query/internal/bind).

var table = (&catalog.Table{Namespace: "app", Name: "t", Columns: []catalog.Column{
	{ID: 1, Name: "room_id", Type: catalog.Type{Kind: catalog.Text}, PrimaryKey: true},
	{ID: 2, Name: "ts", Type: catalog.Type{Kind: catalog.Timestamp}},
	{ID: 3, Name: "n", Type: catalog.Type{Kind: catalog.BigInt}},
	{ID: 4, Name: "price", Type: catalog.Type{Kind: catalog.Decimal, Precision: 10, Scale: 2}},
	{ID: 5, Name: "id", Type: catalog.Type{Kind: catalog.UUID}},
	{ID: 6, Name: "emb", Type: catalog.Type{Kind: catalog.Embedding, Dimension: 2}},
	{ID: 7, Name: "doc", Type: catalog.JSONB},
	{ID: 8, Name: "f", Type: catalog.Type{Kind: catalog.Float}},
	{ID: 9, Name: "nothing", Type: catalog.Type{Kind: catalog.Int}},
}}).Index()

type row []datum.Datum // by column id - 1

func (r row) Column(id uint32) datum.Datum {
	if int(id) <= len(r) {
		return r[id-1]
	}
	return datum.Null
}

func recent() *exprv1.Expr {
	return Call("and",
		Call("=", Column(1), Literal(datum.Text("x"))),
		Call(">", Column(2), Call("-", Call("now"), Literal(datum.Interval(0, 1, 0)))))
}

func TestProgram(t *testing.T) {
	p, err := Compile(recent(), table)
	if err != nil {
		t.Fatal(err)
	}
	if c := p.Columns(); len(c) != 2 || c[0] != 1 || c[1] != 2 {
		t.Errorf("columns %v", c)
	}
	if !p.TimeDependent() || p.Type().Kind != catalog.Boolean {
		t.Error("a condition on now() is BOOLEAN and depends on the time")
	}
	const now = int64(10 * 86_400_000_000)
	for _, c := range []struct {
		row  row
		want bool
	}{
		{row{datum.Text("x"), datum.Timestamp(now - 1)}, true},
		{row{datum.Text("x"), datum.Timestamp(now - 86_400_000_000)}, false},
		{row{datum.Text("y"), datum.Timestamp(now)}, false},
		{row{datum.Text("x"), datum.Null}, false},
		{row{datum.Null, datum.Timestamp(now)}, false},
	} {
		if got, err := p.Matches(&Env{NowUS: now}, c.row); err != nil || got != c.want {
			t.Errorf("%v: got %v, %v", c.row, got, err)
		}
	}
}

func TestFilterErrorsAreReturned(t *testing.T) {
	p, err := CompileFilter(Call(">", Call("/", Literal(datum.Int(1)), Column(3)), Literal(datum.Int(0))), table)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Matches(&Env{}, row{2: datum.Int(0)}); !dberr.Is(err, dberr.ValueOutOfRange) {
		t.Errorf("division by zero: %v", err)
	}
}

func TestCompileRefuses(t *testing.T) {
	deep := Literal(datum.Bool(true))
	for range DepthMax {
		deep = Call("not", deep)
	}
	wide := Call("in", Column(3))
	for range nodesMax {
		wide.GetCall().Args = append(wide.GetCall().Args, Literal(datum.Int(1)))
	}
	for name, c := range map[string]struct {
		e    *exprv1.Expr
		want dberr.Code
	}{
		"deep":            {deep, dberr.LimitExceeded},
		"wide":            {wide, dberr.LimitExceeded},
		"empty":           {&exprv1.Expr{}, dberr.InvalidArgument},
		"nil argument":    {Call("not", nil), dberr.InvalidArgument},
		"unknown":         {Call("pg_sleep", Literal(datum.Int(1))), dberr.Unsupported},
		"arity":           {Call("=", Column(3)), dberr.Unsupported},
		"column":          {Column(99), dberr.ColumnNotFound},
		"bad literal":     {&exprv1.Expr{Node: &exprv1.Expr_Literal{Literal: []byte{99}}}, dberr.InvalidArgument},
		"long literal":    {&exprv1.Expr{Node: &exprv1.Expr_Literal{Literal: []byte{0, 0}}}, dberr.InvalidArgument},
		"types":           {Call("=", Column(1), Column(3)), dberr.InvalidArgument},
		"no condition":    {Call("and", Column(3)), dberr.InvalidArgument},
		"cast to nothing": {Call("cast", Column(3), Literal(datum.Text("nope"))), dberr.InvalidSQL},
	} {
		if _, err := CompileFilter(c.e, table); dberr.CodeOf(err) != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
	if p, err := CompileFilter(nil, table); err != nil {
		t.Error(err)
	} else if ok, err := p.Matches(&Env{}, row{}); !ok || err != nil {
		t.Error("no filter matches every row")
	}
}

func TestBatchAgreesWithRows(t *testing.T) {
	alloc := memory.NewCheckedAllocator(memory.NewGoAllocator())
	defer alloc.AssertSize(t, 0)
	columns := []catalog.Column{table.Columns[2], table.Columns[0], table.Columns[3], table.Columns[4], table.Columns[5]}
	schema, err := rowbatch.SchemaOf(columns)
	if err != nil {
		t.Fatal(err)
	}
	b := rowbatch.NewBuilder(alloc, schema, columns)
	defer b.Release()
	rows := []row{
		{datum.Text("x"), datum.Null, datum.Int(1), datum.Decimal(0, 150, 2), datum.UUID([16]byte{1}), datum.Embedding([]float32{1, 2})},
		{datum.Null, datum.Null, datum.Int(2), datum.Null, datum.Null, datum.Null},
		{datum.Text("xy"), datum.Null, datum.Null, datum.Decimal(0, 250, 2), datum.UUID([16]byte{2}), datum.Null},
	}
	for _, r := range rows {
		for i, c := range columns {
			if err := b.Append(i, r.Column(c.ID)); err != nil {
				t.Fatal(err)
			}
		}
		b.EndRow()
	}
	rec := b.NewBatch()
	defer rec.Release()
	for _, e := range []*exprv1.Expr{
		Call("like", Column(1), Literal(datum.Text("x%"))),
		Call("is null", Column(3)),
		Call(">", Column(4), Literal(datum.Int(2))),
		Call("=", Column(5), Literal(datum.UUID([16]byte{2}))),
		Call("is not null", Column(6)),
		Call("or", Call("is null", Column(1)), Call("=", Column(3), Literal(datum.Int(1)))),
	} {
		p, err := CompileFilter(e, table)
		if err != nil {
			t.Fatal(err)
		}
		got := slices.Repeat([]bool{true}, len(rows))
		if err := p.NarrowBatch(&Env{}, rec, got); err != nil {
			t.Fatal(err)
		}
		for i, r := range rows {
			if want, err := p.Matches(&Env{}, r); err != nil || got[i] != want {
				t.Errorf("%v, row %d: batch %v, row %v, %v", e, i, got[i], want, err)
			}
		}
	}
	p, err := CompileFilter(Call("is null", Column(2)), table)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.NarrowBatch(&Env{}, rec, make([]bool, len(rows))); !dberr.Is(err, dberr.Internal) {
		t.Errorf("a batch without the column: %v", err)
	}
}

func TestAndJoins(t *testing.T) {
	a, b, c := Call("is null", Column(1)), Call("is null", Column(2)), Call("is null", Column(3))
	if And() != nil || And(nil, nil) != nil || And(nil, a) != a {
		t.Error("nothing joined is nil, one condition is itself")
	}
	if got := Conjuncts(And(And(a, b), nil, c)); len(got) != 3 || got[0] != a || got[2] != c {
		t.Errorf("%v", got)
	}
}

// Values that the range of a filter excludes are excluded between others, too.
func TestRangesExclude(t *testing.T) {
	table := (&catalog.Table{Namespace: "app", Name: "k", Columns: []catalog.Column{{ID: 1, Name: "id", Type: catalog.Type{Kind: catalog.Int}, PrimaryKey: true},
		{ID: 2, Name: "n", Type: catalog.Type{Kind: catalog.Int}}}}).Index()
	number := func(n int64) *exprv1.Expr { return Literal(datum.Int(n)) }
	for _, c := range []struct {
		filter  *exprv1.Expr
		outside [][2]int64
	}{
		{Call(">", Column(2), number(5)), [][2]int64{{1, 5}}},
		{Call("<=", Column(2), number(5)), [][2]int64{{6, 9}}},
		{Call("between", Column(2), number(5), number(7)), [][2]int64{{1, 4}, {8, 9}}},
		{Call("in", Column(2), number(5), number(9)), [][2]int64{{1, 4}, {6, 8}, {10, 12}}},
	} {
		ranges := Ranges(And(Call(">", Column(1), number(0)), c.filter), table)
		if len(ranges) != 2 || ranges[1].Column != 2 {
			t.Fatalf("%v: %+v", c.filter, ranges)
		}
		for _, o := range c.outside {
			if ranges[1].Meets(datum.Int(o[0]), datum.Int(o[1])) {
				t.Errorf("%v: something from %d to %d meets it", c.filter, o[0], o[1])
			}
		}
	}
}

// TestKeyRangeHoldsEveryMatch checks on random filters that no matching row lies outside the range,
// and that exact terms alone decide.
func TestKeyRangeHoldsEveryMatch(t *testing.T) {
	keyed := (&catalog.Table{Namespace: "app", Name: "k", Columns: []catalog.Column{
		{ID: 1, Name: "id", Type: catalog.Type{Kind: catalog.Int}, PrimaryKey: true}}}).Index()
	random := rand.New(rand.NewPCG(3, 4))
	constant := func() *exprv1.Expr {
		switch v := int64(random.IntN(8)); random.IntN(6) {
		case 0:
			return Literal(datum.Decimal(0, uint64(10*v+5), 1))
		case 1:
			return Literal(datum.Float(float64(v)))
		case 2:
			return Literal(datum.Text(string(rune('0' + v))))
		case 3:
			return Literal(datum.Null)
		default:
			return Literal(datum.Int(v))
		}
	}
	ops := []string{"=", "<", "<=", ">", ">=", "<>"}
	for range 20_000 {
		var terms []*exprv1.Expr
		for range 1 + random.IntN(3) {
			switch random.IntN(4) {
			case 0:
				terms = append(terms, Call("in", Column(1), constant(), constant(), constant()))
			case 1:
				terms = append(terms, Call("between", Column(1), constant(), constant()))
			case 2:
				terms = append(terms, Call(ops[random.IntN(len(ops))], constant(), Column(1)))
			default:
				terms = append(terms, Call(ops[random.IntN(len(ops))], Column(1), constant()))
			}
		}
		e := And(terms...)
		p, err := CompileFilter(e, keyed)
		if err != nil {
			t.Fatal(err)
		}
		r := rangeOf(Terms(e, keyed), keyed.KeyColumn(0).ID)
		for v := int64(-1); v < 9; v++ {
			d := datum.Int(v)
			match, err := p.Matches(&Env{}, row{d})
			if err != nil {
				t.Fatal(err)
			}
			inside := !r.Empty && r.contains(d) && (r.Points == nil || containsPoint(r.Points, d))
			if match && !inside {
				t.Fatalf("%v matches %d, which is outside %+v", e, v, r)
			}
			for _, r := range Ranges(e, keyed) {
				if least, greatest := datum.Int(v-random.Int64N(3)), datum.Int(v+random.Int64N(3)); match && !r.Meets(least, greatest) {
					t.Fatalf("%v matches %d, and nothing from %v to %v meets %+v", e, v, least, greatest, r)
				}
			}
		}
	}
}

func containsPoint(points []datum.Datum, d datum.Datum) bool {
	for _, p := range points {
		if order(p, d) == 0 {
			return true
		}
	}
	return false
}

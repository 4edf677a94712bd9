package predicate

import (
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

const (
	// defaultsMax bounds the compiled defaults. Each version of a table has expressions of its own.
	defaultsMax = 1024
	// defaultBytesMax is how much larger than its expression a value may be. A row gets the defaults of up to 1,000
	// columns before its size is checked.
	defaultBytesMax = 64 << 10
)

var defaults = struct {
	sync.RWMutex
	programs map[*exprv1.Expr]*Program
}{programs: map[*exprv1.Expr]*Program{}}

// Default evaluates the expression of a column's DEFAULT, and converts the value to the column's type.
func Default(c *catalog.Column, env *Env) (datum.Datum, error) {
	p, err := compiledDefault(c.Default.Expression)
	if err != nil {
		return datum.Null, err
	}
	d, err := p.Eval(env, NoRow{})
	if err != nil || d.IsNull() {
		return d, err
	}
	if d.Size() > defaultBytesMax && d.Size() > defaultBytesMax+proto.Size(c.Default.Expression) {
		return datum.Null, dberr.New(dberr.LimitExceeded, "a computed default has %d bytes, the limit is %d", d.Size(), defaultBytesMax)
	}
	return datum.Assign(d, c)
}

func compiledDefault(e *exprv1.Expr) (p *Program, err error) {
	defaults.RLock()
	p = defaults.programs[e]
	defaults.RUnlock()
	if p != nil {
		return p, nil
	}
	if p, err = Compile(e, nil); err != nil {
		return nil, err
	}
	defaults.Lock()
	defer defaults.Unlock()
	if len(defaults.programs) == defaultsMax {
		clear(defaults.programs)
	}
	defaults.programs[e] = p
	return p, nil
}

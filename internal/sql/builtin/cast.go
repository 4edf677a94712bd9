package builtin

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Context says where a cast is applied. Each context includes the earlier ones.
type Context uint8

// The contexts, as in pg_cast.
const (
	Implicit Context = iota
	Assignment
	Explicit
)

// Cast declares a conversion between two types. Conversions from and to text need none: they use the text form, unless
// a cast is declared. Arrays are converted element by element. The binder applies the target's modifier afterwards.
type Cast struct {
	From, To types.Type
	Context  Context
	// Eval converts args[0]. It is nil if values stay as they are, as from integer to bigint.
	Eval func(c *Call, args []datum.Datum) (datum.Datum, error)
	// ResultOf is the target type with the modifier that holds all values, where the SQL text gives none.
	ResultOf func(args []Argument) (types.Type, error)
	// Engine is as in Function.
	Engine string

	// Function is set by RegisterCasts.
	Function *Function
}

var casts = map[[2]types.ID]*Cast{}

// RegisterCasts adds casts. Call it from init only.
func RegisterCasts(list ...Cast) {
	for i := range list {
		c := &list[i]
		c.Function = &Function{Name: string(c.To.ID), Args: Args(c.From), Result: c.To, ResultOf: c.ResultOf, Eval: c.Eval, Engine: c.Engine}
		index(c.Function, "cast to "+string(c.To.ID))
		casts[[2]types.ID{c.From.ID, c.To.ID}] = c
	}
}

// FindCast returns the declared cast between two types; nil if there is none.
func FindCast(from, to types.Type) *Cast { return casts[[2]types.ID{from.ID, to.ID}] }

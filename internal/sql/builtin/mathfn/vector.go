package mathfn

import (
	"math"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares the functions and casts of vectors.

func init() {
	pair := builtin.Args(types.Vector, types.Vector)
	builtin.Register(
		builtin.Function{Name: "cosine_similarity", Args: pair, Result: types.Float4, Eval: cosineSimilarity},
		builtin.Function{Name: "cosine_distance", Args: pair, Result: types.Float4, Eval: cosineDistance},
	)
	reals := types.ArrayOf(types.Float4)
	builtin.RegisterCasts(
		builtin.Cast{From: reals, To: types.Vector, Context: builtin.Assignment, Eval: arrayToVector},
		builtin.Cast{From: types.Vector, To: reals, Context: builtin.Explicit, Eval: vectorToArray},
	)
}

// element reads a number from the bytes of a vector.
func element(vector string, i int) float32 {
	b := vector[4*i : 4*i+4]
	return math.Float32frombits(uint32(b[0]) | uint32(b[1])<<8 | uint32(b[2])<<16 | uint32(b[3])<<24)
}

// cosine calculates with 32 bits, as the vectors have them. ok is false if a vector has no length, and so no direction.
func cosine(c *builtin.Call, args []datum.Datum) (similarity float32, ok bool, err error) {
	a, b := args[0].AsText(), args[1].AsText()
	if len(a) != len(b) {
		return 0, false, dberr.New(dberr.InvalidArgument, "vectors must have the same dimension, not %d and %d", len(a)/4, len(b)/4)
	}
	var product, squareA, squareB float32
	for i := range len(a) / 4 {
		x, y := element(a, i), element(b, i)
		product += float32(x * y)
		squareA += float32(x * x)
		squareB += float32(y * y)
	}
	similarity = product / float32(math.Sqrt(float64(squareA*squareB)))
	if !(similarity > -1) { // also NaN
		similarity = -1
	}
	return min(similarity, 1), squareA != 0 && squareB != 0, c.Work(len(a))
}

// cosineSimilarity is -1 for a zero vector.
func cosineSimilarity(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	similarity, _, err := cosine(c, args)
	return datum.Float(float64(similarity)), err
}

// cosineDistance is 1 for a zero vector.
func cosineDistance(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	similarity, ok, err := cosine(c, args)
	if !ok {
		return datum.Float(1), err
	}
	return datum.Float(float64(1 - similarity)), err
}

func arrayToVector(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if _, err := catalog.ParseType("embedding", []int{args[0].Len()}); err != nil {
		return datum.Null, err
	}
	vector := make([]float32, args[0].Len())
	for i, d := range args[0].Elements() {
		d, err := datum.Convert(d, catalog.Type{Kind: catalog.Float})
		if err != nil {
			return datum.Null, err
		}
		if d.IsNull() || !(math.Abs(d.AsFloat()) <= math.MaxFloat32) {
			return datum.Null, dberr.New(dberr.InvalidArgument, "element %d of a vector must be a finite number", i+1)
		}
		vector[i] = float32(d.AsFloat())
	}
	return datum.Embedding(vector), c.Work(args[0].Size())
}

func vectorToArray(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	var list datum.ListBuilder
	for _, x := range args[0].AsEmbedding() {
		list.Add(datum.Float(float64(x)))
	}
	return list.List(), c.Work(list.Size())
}

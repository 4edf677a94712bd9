package textfn

import (
	"math/bits"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares the functions that read and change binary strings.

func init() {
	oneBytea, twoByteas := builtin.Args(bytea), builtin.Args(bytea, bytea)
	builtin.Register(
		builtin.Function{Name: "length", Args: oneBytea, Result: types.WideInt4, Eval: sizeTimes(1), Engine: "octet_length($1)"},
		builtin.Function{Name: "octet_length", Args: oneBytea, Result: types.WideInt4, Eval: sizeTimes(1), Engine: "octet_length($1)"},
		builtin.Function{Name: "bit_length", Args: oneBytea, Result: types.WideInt4, Eval: sizeTimes(8)},
		builtin.Function{Name: "position", Args: twoByteas, Result: types.WideInt4, Eval: linear(func(a []datum.Datum) datum.Datum {
			return datum.Int(int64(strings.Index(a[0].AsText(), a[1].AsText()) + 1))
		})},
	)
	builtin.Register(prefixes(builtin.Function{Name: "substring", Aliases: []string{"substr"}, Args: builtin.Args(bytea, bigint, bigint),
		Result: bytea, Eval: substringOfBytes}, 2)...)
	builtin.Register(prefixes(builtin.Function{Name: "overlay", Args: builtin.Args(bytea, bytea, bigint, bigint), Result: bytea,
		Eval: overlayBytes}, 3)...)
	registerLenient(
		builtin.Function{Name: "get_byte", Args: builtin.Args(bytea, bigint), Result: types.WideInt4, Eval: getByte},
		builtin.Function{Name: "set_byte", Args: builtin.Args(bytea, bigint, bigint), Result: bytea, Eval: setByte},
		builtin.Function{Name: "bit_count", Args: oneBytea, Result: bigint, Eval: linear(bitCount)},
	)
}

func substringOfBytes(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	skip, take, ok := span(args)
	if !ok {
		return datum.Null, negativeLength()
	}
	s := args[0].AsText()
	s = s[min(skip, int64(len(s))):]
	return datum.BytesOf(s[:min(take, int64(len(s)))]), nil
}

func overlayBytes(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	s, with := args[0].AsText(), args[1].AsText()
	keep, resume, err := overlaySpan(args, int64(len(with)))
	if err != nil {
		return datum.Null, err
	}
	before, after := s[:min(keep, int64(len(s)))], s[min(resume, int64(len(s))):]
	if err := c.Reserve(len(before) + len(with) + len(after)); err != nil {
		return datum.Null, err
	}
	return datum.BytesOf(before + with + after), nil
}

func getByte(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	s, at := args[0].AsText(), args[1].AsInt()
	if at < 0 || at >= int64(len(s)) {
		return datum.Null, dberr.New(dberr.InvalidArgument, "index %d out of valid range, 0..%d", at, len(s)-1)
	}
	return datum.Int(int64(s[at])), nil
}

func setByte(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if _, err := getByte(c, args); err != nil {
		return datum.Null, err
	}
	s, at := args[0].AsText(), args[1].AsInt()
	if err := c.Reserve(len(s)); err != nil {
		return datum.Null, err
	}
	return datum.BytesOf(s[:at] + string([]byte{byte(args[2].AsInt())}) + s[at+1:]), nil
}

func bitCount(args []datum.Datum) datum.Datum {
	s, n := args[0].AsText(), 0
	for i := range len(s) {
		n += bits.OnesCount8(s[i])
	}
	return datum.Int(int64(n))
}

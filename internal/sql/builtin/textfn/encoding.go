package textfn

import (
	"crypto/md5"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
)

// This file converts between binary strings and text, and computes hashes.

func init() {
	registerLenient(
		builtin.Function{Name: "encode", Args: builtin.Args(bytea, text), Result: text, Eval: encode},
		builtin.Function{Name: "decode", Args: twoTexts, Result: bytea, Eval: decode},
		builtin.Function{Name: "convert_from", Args: builtin.Args(bytea, text), Result: text, Eval: convertFrom},
		builtin.Function{Name: "convert_to", Args: twoTexts, Result: bytea, Eval: convertTo},
		builtin.Function{Name: "md5", Args: oneText, Result: text, Eval: md5Hex, Engine: "md5($1)"},
	)
	builtin.Register(builtin.Function{Name: "md5", Args: builtin.Args(bytea), Result: text, Eval: md5Hex, Engine: "md5($1)"})
	for name, algorithm := range map[string]func() hash.Hash{
		"sha224": sha256.New224, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New,
	} {
		builtin.Register(builtin.Function{Name: name, Args: builtin.Args(bytea), Result: bytea, Eval: digest(algorithm)})
		registerLenient(builtin.Function{Name: name, Args: oneText, Result: bytea, Eval: digest(algorithm)})
	}
}

// view gives read-only access to the bytes of a string without a copy.
func view(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// hashBlockBytes is how much is hashed between two checks for cancellation.
const hashBlockBytes = 256 << 10

func digest(algorithm func() hash.Hash) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		h := algorithm()
		for block := range slices.Chunk(view(args[0].AsText()), hashBlockBytes) {
			h.Write(block)
			if err := c.Work(len(block)); err != nil {
				return datum.Null, err
			}
		}
		return datum.Bytes(h.Sum(nil)), nil
	}
}

func md5Hex(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if args[0].Size() <= hashBlockBytes {
		sum := md5.Sum(view(args[0].AsText()))
		return datum.Text(hex.EncodeToString(sum[:])), c.Work(args[0].Size())
	}
	sum, err := digest(md5.New)(c, args)
	return datum.Text(hex.EncodeToString(view(sum.AsText()))), err
}

// base64LineBytes fill one line of 76 characters, after which PostgreSQL breaks the line.
const base64LineBytes = 57

func encode(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	data := view(args[0].AsText())
	switch name := strings.ToLower(args[1].AsText()); name {
	case "hex":
		if err := c.Reserve(2 * len(data)); err != nil {
			return datum.Null, err
		}
		return datum.Text(hex.EncodeToString(data)), nil
	case "base64":
		size := base64.StdEncoding.EncodedLen(len(data)) + len(data)/base64LineBytes
		if err := c.Reserve(size); err != nil {
			return datum.Null, err
		}
		out := make([]byte, 0, size)
		for line := range slices.Chunk(data, base64LineBytes) {
			if out = base64.StdEncoding.AppendEncode(out, line); len(line) == base64LineBytes {
				out = append(out, '\n')
			}
		}
		return datum.Text(string(out)), nil
	case "escape":
		return encodeEscape(c, data)
	default:
		return datum.Null, unknownEncoding(name)
	}
}

func encodeEscape(c *builtin.Call, data []byte) (datum.Datum, error) {
	out := output{call: c}
	for _, b := range data {
		switch {
		case b == 0 || b >= utf8.RuneSelf:
			out.write(string([]byte{'\\', '0' + b>>6, '0' + b>>3&7, '0' + b&7}))
		case b == '\\':
			out.write(`\\`)
		default:
			out.write(string(rune(b)))
		}
		if out.err != nil {
			break
		}
	}
	return out.result()
}

func unknownEncoding(name string) error {
	return dberr.New(dberr.InvalidArgument, "unrecognized encoding: %.32q; use hex, base64 or escape", name)
}

var withoutSpaces = strings.NewReplacer(" ", "", "\t", "", "\n", "", "\r", "")

func decode(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	s := args[0].AsText()
	err := c.Reserve(len(s))
	if err != nil {
		return datum.Null, err
	}
	var data []byte
	switch name := strings.ToLower(args[1].AsText()); name {
	case "hex":
		data, err = hex.DecodeString(withoutSpaces.Replace(s))
	case "base64":
		data, err = base64.StdEncoding.DecodeString(withoutSpaces.Replace(s))
	case "escape":
		return bytea.Parse(s)
	default:
		return datum.Null, unknownEncoding(name)
	}
	if err != nil {
		return datum.Null, dberr.New(dberr.InvalidArgument, "decode: %w", err)
	}
	return datum.Bytes(data), nil
}

func checkCharacterSet(name string) error {
	if !strings.EqualFold(strings.ReplaceAll(name, "-", ""), "utf8") {
		return dberr.New(dberr.InvalidArgument, "the encoding %.32q is not supported; use UTF8", name)
	}
	return nil
}

func convertFrom(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	s := args[0].AsText()
	if err := checkCharacterSet(args[1].AsText()); err != nil {
		return datum.Null, err
	}
	if !utf8.ValidString(s) {
		return datum.Null, dberr.New(dberr.InvalidArgument, `invalid byte sequence for encoding "UTF8"`).With(dberr.FieldState, "22021")
	}
	return datum.Text(s), c.Work(len(s))
}

func convertTo(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	return datum.BytesOf(args[0].AsText()), checkCharacterSet(args[1].AsText())
}

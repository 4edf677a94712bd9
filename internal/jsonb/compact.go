package jsonb

import (
	"math"
	"strconv"
	"strings"
)

// The compact form has no white space, keeps the order of members, and writes every number with a fraction or an
// exponent as a double. Released clients receive it from json_extract and in results that are arrays.

// AppendCompact appends the document in the compact form.
func (t Text) AppendCompact(dst []byte) []byte {
	for s := trimLeft(string(t)); s != ""; s = trimLeft(s) {
		if strings.IndexByte("{}[],:", s[0]) >= 0 {
			dst, s = append(dst, s[0]), s[1:]
			continue
		}
		token := Text(s[:valueLength(s)])
		s = s[len(token):]
		switch token.Kind() {
		case String:
			dst = AppendCompactString(dst, token.Unquoted())
		case Number:
			dst = appendCompactNumber(dst, string(token))
		default:
			dst = append(dst, token...)
		}
	}
	return dst
}

// AppendCompactString is AppendString with hexadecimal digits in upper case.
func AppendCompactString(dst []byte, s string) []byte {
	from := len(dst)
	dst = AppendString(dst, s)
	if len(dst)-from == len(s)+2 {
		return dst
	}
	for i := from; i < len(dst); i++ {
		if dst[i] != '\\' {
			continue
		}
		if i++; dst[i] == 'u' && dst[i+4] >= 'a' {
			dst[i+4] -= 'a' - 'A'
		}
	}
	return dst
}

func appendCompactNumber(dst []byte, text string) []byte {
	if text == "-0" {
		return append(dst, '0')
	}
	if strings.ContainsAny(text, ".eE") {
		if f, err := strconv.ParseFloat(text, 64); err == nil {
			return AppendCompactFloat(dst, f)
		}
	}
	return append(dst, text...)
}

// AppendCompactFloat appends a finite number with the fewest digits that identify it, and with a fraction or an
// exponent: 1.0, 1e-7.
func AppendCompactFloat(dst []byte, f float64) []byte {
	if size := math.Abs(f); size != 0 && (size < 1e-6 || size >= 1e21) {
		digits, exponent, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
		dst = append(append(dst, digits...), 'e')
		return strconv.AppendInt(dst, readPower(exponent), 10)
	}
	dst = strconv.AppendFloat(dst, f, 'f', -1, 64)
	if f == math.Trunc(f) {
		dst = append(dst, ".0"...)
	}
	return dst
}

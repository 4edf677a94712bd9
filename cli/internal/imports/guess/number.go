package guess

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"unicode"
	"unicode/utf8"
)

// signs are what may stand beside a number: currencies and %. A column has one of them, or it is text. In Japan's code page ¥ is a backslash.
var signs = NewWordSet("%", `\`, "kr", "kr.", "fr.", "zł", "kč", "ft", "lei", "tl", "rs", "rs.", "руб", "руб.", "р.", "грн", "грн.", "лв", "лв.", "円", "元", "원", "ر.س", "ر.س.", "د.إ", "د.إ.", "ج.م", "ج.م.",
	"us$", "r$", "a$", "c$", "nz$", "hk$", "s$", "nt$", "mx$", "au$", "ca$", "eur", "usd", "gbp", "chf", "jpy", "aud", "cad", "nzd", "sek", "nok", "dkk", "isk", "pln", "czk", "huf", "ron", "bgn", "rub", "uah", "try",
	"ils", "aed", "sar", "qar", "kwd", "egp", "zar", "ngn", "kes", "inr", "pkr", "bdt", "lkr", "cny", "rmb", "hkd", "twd", "sgd", "myr", "idr", "thb", "vnd", "php", "krw", "brl", "mxn", "ars", "clp", "cop")

// isSign reports whether a text is a currency or %.
func isSign(text []byte) bool {
	r, size := utf8.DecodeRune(text)
	return size == len(text) && unicode.Is(unicode.Sc, r) || signs.Has(text)
}

// number is what a text says as a number.
type number struct {
	// digits has a sign, digits, perhaps a point and an exponent: what strconv reads.
	digits []byte
	// sign is the currency, or %.
	sign string
	// whole: there is neither a point nor an exponent.
	whole bool
	// code: digits and an E such as 12E5, which programs write with a point or a plus. It is more likely an article's number.
	code bool
	// grouped: signs between thousands were left out.
	grouped bool
}

// readNumber reads a number whose decimal sign is point. buf is used for the digits when they are not written plainly.
func readNumber(text []byte, point byte, buf []byte) (number, bool) {
	if n, ok := plainNumber(text, point); ok {
		return n, true
	}
	const longest = 400 // bytes, as programs write the largest and the smallest numbers with all their zeros
	if len(text) > longest {
		return number{}, false
	}
	text = plain(bytes.TrimSpace(text))
	negative := false
	if open := bytes.IndexByte(text, '('); open >= 0 && len(text) > 2 && text[len(text)-1] == ')' && bytes.IndexFunc(text[:open], unicode.IsDigit) < 0 { // as accountants write it, also behind a currency
		negative, text = true, slices.Concat(text[:open], text[open+1:len(text)-1])
	}
	text, sign, ok := cutSign(text)
	if !ok {
		return number{}, false
	}
	if last := text[len(text)-1]; !isDigit(last) && noCents.Match(text) {
		text = text[:bytes.LastIndexFunc(text, unicode.IsDigit)+1]
	} else if len(text) > 1 && last == '-' {
		negative, text = true, text[:len(text)-1]
	}
	text, minus := cutMinus(text)
	if sign == "" { // -€ 5
		if text, sign, ok = cutSign(text); !ok {
			return number{}, false
		}
	}
	out := buf[:0]
	if negative || minus {
		if negative && minus {
			return number{}, false
		}
		out = append(out, '-')
	}
	n := number{sign: sign, whole: true}
	if len(text) == 0 && minus && sign != "" { // "- €", as spreadsheets show 0 in their format for accounts
		n.digits = append(buf[:0], '0')
		return n, true
	}
	n.digits, ok = ungroup(text, point, out, &n)
	return n, ok
}

// plainNumber reads what needs no change.
func plainNumber(text []byte, point byte) (number, bool) {
	n := number{digits: text, whole: true}
	i := 0
	if len(text) > 0 && text[0] == '-' {
		i = 1
	}
	digits := 0
	for ; i < len(text); i++ {
		switch c := text[i]; {
		case c >= '0' && c <= '9':
			digits++
		case c == '.' && point == '.' && n.whole && digits > 0 && i+1 < len(text):
			n.whole = false
		default:
			return number{}, false
		}
	}
	return n, digits > 0
}

// noCents finds prices such as 5,- and 5.–, which say that there are no cents.
var noCents = regexp.MustCompile(`\d[.,](?:--?|–|—)$`)

// cutMinus takes a minus sign away, also the typographic one.
func cutMinus(text []byte) ([]byte, bool) {
	for _, minus := range []string{"-", "\u2212", "–", "△", "▲"} {
		if rest, ok := bytes.CutPrefix(text, []byte(minus)); ok {
			return bytes.TrimSpace(rest), true
		}
	}
	return text, false
}

// cutSign takes a currency or % away, before or behind the number.
func cutSign(text []byte) (rest []byte, sign string, ok bool) {
	begin, end := -1, 0
	for i, r := range string(text) {
		size := utf8.RuneLen(r)
		switch {
		case r >= '0' && r <= '9', r == '-', r == '\u2212', r == '–', r == '△', r == '▲':
		case r == '.' || r == ',': // it belongs to a digit, or to a word such as kr.
			if beside := i > 0 && isDigit(text[i-1]) || i+1 < len(text) && isDigit(text[i+1]); !beside {
				continue
			}
		default:
			continue
		}
		if begin < 0 {
			begin = i
		}
		end = i + size
	}
	if begin < 0 {
		return nil, "", false
	}
	before, behind := bytes.TrimSpace(text[:begin]), bytes.TrimSpace(text[end:])
	if len(before) > 0 && len(behind) > 0 {
		return nil, "", false
	}
	if before = append(before[:len(before):len(before)], behind...); len(before) > 0 && !isSign(before) {
		return nil, "", false
	}
	return text[begin:end], string(before), true
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// ungroup writes digits without what stands between thousands.
func ungroup(text []byte, point byte, out []byte, n *number) ([]byte, bool) {
	const thousand, lakh = 3, 2           // digits of a group: India writes 12,34,567
	group, since, digits := rune(0), 0, 0 // since: digits after the last separator
	size := 0                             // of the groups before the last
	for i := 0; i < len(text); {
		r, length := utf8.DecodeRune(text[i:])
		i += length
		switch {
		case r >= '0' && r <= '9':
			out, since, digits = append(out, byte(r)), since+1, digits+1
		case (r == rune(point) || r == '٫') && n.whole:
			if group != 0 && since != thousand {
				return nil, false
			}
			if digits == 0 {
				out = append(out, '0')
			}
			out, n.whole, group, since = append(out, '.'), false, 0, 0
		case (r == 'e' || r == 'E') && digits > 0 && group == 0:
			n.code = n.whole && i < len(text) && isDigit(text[i])
			n.whole = false
			out = append(append(out, 'e'), text[i:]...)
			_, err := strconv.ParseFloat(string(out), 64)
			return out, err == nil
		case separates(r, point) && n.whole && digits > 0 && (digits > 1 || out[len(out)-1] != '0') && (group == 0 && since <= thousand || group == r && (since == thousand || since == lakh && r == ',') && (size == 0 || since == size)):
			if group != 0 {
				size = since
			}
			group, since, n.grouped = r, 0, true
		default:
			return nil, false
		}
	}
	if !n.whole && since == 0 { // 5.
		out = append(out, '0')
	}
	return out, digits > 0 && (group == 0 || since == thousand)
}

// separates reports whether r stands between thousands where point is the decimal sign.
func separates(r rune, point byte) bool {
	switch r {
	case ' ', '\u00a0', '\u202f', '\u2009', '\'', '’', '٬':
		return true
	case '.', ',':
		return r != rune(point)
	}
	return false
}

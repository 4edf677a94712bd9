package datum

import (
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// epoch2000 is the moment from which PostgreSQL rounds, in microseconds since 1970.
const epoch2000 = 946_684_800_000_000

// Assign makes d a value of a column: Convert, and what the column's modifier asks for. Text that is too long is refused unless only
// spaces are too many; moments are rounded.
func Assign(d Datum, c *catalog.Column) (Datum, error) {
	d, err := Convert(d, c.Type)
	if err != nil || c.Modifier == (catalog.Modifier{}) || d.IsNull() {
		return d, err
	}
	if d.kind == KindList {
		element := c.Element()
		return MapList(d, func(d Datum) (Datum, error) { return fit(d, element) })
	}
	return fit(d, c)
}

func fit(d Datum, c *catalog.Column) (Datum, error) {
	m := c.Modifier
	if m.Fraction > 0 {
		return rounded(d, int(m.Fraction)-1), nil
	}
	s := d.AsText()
	if uint64(len(s)) > uint64(m.Length) && m.Length > 0 {
		if cut := firstRunes(s, int(m.Length)); strings.Trim(s[len(cut):], " ") != "" {
			return Null, dberr.New(dberr.ValueOutOfRange, "value too long for %s: it has %d characters", c.TypeText(), utf8.RuneCountInString(s))
		} else if len(cut) < len(s) {
			s = cut
		}
	}
	if m.Padded {
		s = strings.TrimRight(s, " ")
	}
	return Text(s), nil
}

// firstRunes is the beginning of s with up to n characters.
func firstRunes(s string, n int) string {
	for i := range s {
		if n == 0 {
			return s[:i]
		}
		n--
	}
	return s
}

// rounded gives a moment or time of day some digits behind the point of its second; halves go away from PostgreSQL's epoch.
func rounded(d Datum, digits int) Datum {
	if Infinity(d) != 0 {
		return d
	}
	unit := int64(1)
	for range 6 - digits {
		unit *= 10
	}
	from := int64(epoch2000)
	if d.kind == KindTime {
		from = 0
	}
	us := d.i - from
	if us >= 0 {
		us = (us + unit/2) / unit * unit
	} else {
		us = -((-us + unit/2) / unit * unit)
	}
	d.i = us + from
	return d
}

// Shown is a value of a column as clients see it: CHAR(n) has its length.
func Shown(d Datum, c *catalog.Column) Datum {
	if c.Modifier.Padded && d.kind == KindList {
		return mapped(d, func(element Datum) Datum { return Shown(element, c) })
	}
	if !c.Modifier.Padded || d.Kind() != KindText {
		return d
	}
	return Text(Pad(d.AsText(), int(c.Modifier.Length)))
}

// Pad appends spaces to a text until it has n characters.
func Pad(s string, n int) string {
	if missing := n - utf8.RuneCountInString(s); missing > 0 {
		return s + strings.Repeat(" ", missing)
	}
	return s
}

package guess

import (
	"cmp"
	"encoding/hex"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/infinity"
)

// Show writes a cell as SQL results show it.
func (r *Reader) Show(c Cell) string {
	if c.Null {
		return ""
	}
	switch r.Class {
	case Int:
		return strconv.FormatInt(c.Int, 10)
	case Float:
		if math.IsInf(c.Float, 0) {
			return map[bool]string{true: "Infinity", false: "-Infinity"}[c.Float > 0]
		}
		return strconv.FormatFloat(c.Float, 'f', -1, 64)
	case Bool:
		return strconv.FormatBool(c.Int != 0)
	case Date:
		return cmp.Or(infinity.Format(c.Int, infinity.Date), day(c.Int).Format(time.DateOnly))
	case Timestamp:
		return cmp.Or(infinity.Format(c.Int, infinity.Timestamp), time.UnixMicro(c.Int).UTC().Format("2006-01-02 15:04:05.999999"))
	case Clock:
		return time.UnixMicro(c.Int).UTC().Format("15:04:05.999999")
	case Bytes:
		return `\x` + hex.EncodeToString(c.Text)
	}
	return string(c.Text)
}

// Literal writes a cell for a comparison in SQL. Values that do not compare exactly have none.
func (r *Reader) Literal(c Cell) (string, bool) {
	if c.Null {
		return "NULL", true
	}
	switch r.Class {
	case Float, Bytes:
		return "", false
	case Int, Bool:
		return r.Show(c), true
	}
	if r.json {
		return "", false
	}
	return "'" + strings.ReplaceAll(r.Show(c), "'", "''") + "'", true
}

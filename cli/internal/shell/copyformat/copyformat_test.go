package copyformat

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

// convert reads a text in one format, and writes it in another.
func convert(text string, from, to Format) (string, error) {
	var out []byte
	for in := NewReader(strings.NewReader(text), from); ; {
		row, err := in.Next()
		if errors.Is(err, io.EOF) {
			return string(out), nil
		}
		if err != nil {
			return string(out), err
		}
		out = to.Append(out, row.Values)
	}
}

func TestFormats(t *testing.T) {
	long := strings.Repeat("x", 10_000)
	for _, c := range []struct {
		from, to   Format
		text, want string
	}{
		{Text, CSV, "a, b\t\\N\t\t\\\\N\t\"\r\n", "\"a, b\",,\"\",\\N,\"\"\"\"\n"},
		{Text, CSV, `\101\x41\xg\q\t\1018` + "\\\nb", "\"AAxgq\tA8\nb\"\n"},
		{Text, CSV, "\n\\\\.\n\\.\nbehind the end\n", "\"\"\n\"\\.\"\n"},
		{CSV, Text, "a,,\"\", b ,\\N,x\"y,\"z\n", "a\t\\N\t\t b \t\\\\N\txy,z\n"},
		{CSV, Text, "\"a\r\n\\.\n\"\"\"\r\n\n" + long, "a\\r\\n\\\\.\\n\"\n\\N\n" + long + "\n"},
		{Format{CSV: true, Delimiter: ';', Null: "-"}, Format{Delimiter: '|'}, "-;\"-\";a|b\n", "|-|a\\|b\n"},
	} {
		if got, err := convert(c.text, c.from, c.to); err != nil || got != c.want {
			t.Errorf("%.80q: %.80q, %v, want %.80q", c.text, got, err, c.want)
		}
	}
	for text, want := range map[string]string{"a\n\"b\nc": "line 2: a quote is not closed", "\"a\nb\"\n\xfc": "line 3: this is not UTF-8"} {
		var mistake *table.Error
		if _, err := convert(text, CSV, CSV); !errors.As(err, &mistake) || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

// FuzzReader: what was read comes back the same through the other format.
func FuzzReader(f *testing.F) {
	f.Add("a\t\\N\t\\x41\\\n\\\\.\n", false)
	f.Add("a,,\"\",\"b\n\"\"\"\r\n", true)
	f.Fuzz(func(t *testing.T, text string, csv bool) {
		from, other := Text, CSV
		if csv {
			from, other = CSV, Text
		}
		want, _ := convert(text, from, from) // the rows before a mistake count
		between, _ := convert(text, from, other)
		if got, err := convert(between, other, from); err != nil || got != want {
			t.Errorf("%q, %v, want %q", got, err, want)
		}
	})
}

package jsonrows

import (
	"encoding/json"
	"io"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
)

// frame reads a document that is a table without a list of records: rows by their keys, as Firebase and pandas write them, columns with a value for each row, as pandas does
// unless it is told otherwise, or names of columns beside lists of values. It returns nil for others.
func frame(document []byte) (next func() ([]byte, int, error), what string) {
	all := gjson.ParseBytes(document)
	if !all.IsObject() {
		return nil, ""
	}
	if names := all.Get("columns"); names.IsArray() {
		for _, key := range []string{"data", "rows", "values"} {
			if rows := all.Get(key); rows.Get("0").IsArray() && names.Get("0").Type == gjson.String {
				return listed(names.Array(), rows.Array()), "JSON, names of columns and lists of values"
			}
		}
	}
	if next := beside(all); next != nil {
		return next, "JSON, a column after the other"
	}
	var keys []string
	var parts []gjson.Result
	same, numbered, inner, fields := true, true, true, 0 // inner: the keys within are numbers, too
	all.ForEach(func(key, part gjson.Result) bool {
		if same = part.IsObject() && (len(parts) == 0 || alike(parts[0], part)); !same {
			return false
		}
		numbered = numbered && isNumber(key.Str)
		part.ForEach(func(key, _ gjson.Result) bool {
			fields++
			inner = inner && isNumber(key.Str)
			return inner
		})
		keys, parts = append(keys, key.Str), append(parts, part)
		return true
	})
	const few = 3 // a record may have two objects that are alike, such as addresses
	switch {
	case !same || len(parts) == 0:
		return nil, ""
	case inner && fields > 0 && !numbered:
		return turned(keys, parts), "JSON, a column after the other"
	case numbered && counted(keys):
		return each(parts, func(i int) []byte { return []byte(parts[i].Raw) }), "JSON, rows by their numbers"
	case numbered || len(parts) >= few || len(keys) == 2 && ids(keys[0], keys[1]):
		return each(parts, func(i int) []byte { return with("key", keys[i], parts[i].Raw) }), "JSON, rows by their keys"
	}
	return nil, ""
}

// beside reads {"id": [1, 2], "name": ["a", "b"]}: lists of as many values, and nothing else.
func beside(all gjson.Result) func() ([]byte, int, error) {
	const fewest = 2
	var names []string
	var columns [][]gjson.Result
	same := true
	all.ForEach(func(key, v gjson.Result) bool {
		names, columns = append(names, key.Raw), append(columns, v.Array())
		last := columns[len(columns)-1]
		same = v.IsArray() && len(last) >= fewest && len(last) == len(columns[0])
		return same
	})
	if !same || len(columns) < fewest {
		return nil
	}
	return each(columns[0], func(row int) []byte {
		out := []byte{'{'}
		for i, c := range columns {
			out = field(out, names[i], c[row].Raw)
		}
		return append(out, '}')
	})
}

// counted reports whether keys are 0, 1, 2 and so on, which say nothing.
func counted(keys []string) bool {
	for i, key := range keys {
		if key != strconv.Itoa(i) {
			return false
		}
	}
	return true
}

// alike reports whether most keys of one object are in the other: rows may lack some.
func alike(a, b gjson.Result) bool {
	have, total, both := a.Map(), 0, 0
	b.ForEach(func(key, _ gjson.Result) bool {
		total++
		if _, ok := have[key.Str]; ok {
			both++
		}
		return true
	})
	return total == 0 || both > 0 && 2*both >= min(total, len(have))
}

// ids reports whether two keys differ in the numbers at their ends only, as u1 and u2 do.
func ids(a, b string) bool {
	stem := strings.TrimRight(a, "0123456789")
	return stem != a && strings.HasPrefix(b, stem) && isNumber(b[len(stem):])
}

func isNumber(key string) bool { return key != "" && strings.Trim(key, "0123456789") == "" }

// with puts a text before the fields of an object.
func with(name, text, object string) []byte {
	first, err := json.Marshal(map[string]string{name: text})
	if err != nil { // no text has one
		return []byte(object)
	}
	rest := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(object), "{"))
	if rest == "}" {
		return first
	}
	return append(append(first[:len(first)-1], ','), rest...)
}

// each gives rows one by one.
func each[T any](rows []T, row func(i int) []byte) func() ([]byte, int, error) {
	n := 0
	return func() ([]byte, int, error) {
		if n++; n > len(rows) {
			return nil, n, io.EOF
		}
		return row(n - 1), n, nil
	}
}

// listed gives the values of each row their names.
func listed(names, rows []gjson.Result) func() ([]byte, int, error) {
	return each(rows, func(i int) []byte {
		out, values := []byte{'{'}, rows[i].Array()
		for n, name := range names[:min(len(names), len(values))] {
			out = field(out, name.Raw, values[n].Raw)
		}
		return append(out, '}')
	})
}

// turned makes rows of columns, each an object with a value for every row.
func turned(names []string, columns []gjson.Result) func() ([]byte, int, error) {
	var rows []string
	at := map[string]int{}
	values := make([][]string, len(columns))
	for i, c := range columns {
		c.ForEach(func(row, v gjson.Result) bool {
			n, known := at[row.Str]
			if !known {
				n = len(rows)
				at[row.Str], rows = n, append(rows, row.Str)
			}
			for len(values[i]) <= n {
				values[i] = append(values[i], "null")
			}
			values[i][n] = v.Raw
			return true
		})
	}
	quoted := make([]string, len(names))
	for i, name := range names {
		raw, err := json.Marshal(name)
		if err == nil { // as every text
			quoted[i] = string(raw)
		}
	}
	named := !counted(rows)
	return each(rows, func(n int) []byte {
		out := []byte{'{'}
		for i, c := range values {
			if n < len(c) {
				out = field(out, quoted[i], c[n])
			}
		}
		if out = append(out, '}'); named {
			return with("key", rows[n], string(out))
		}
		return out
	})
}

func field(object []byte, name, value string) []byte {
	if len(object) > 1 {
		object = append(object, ',')
	}
	return append(append(append(object, name...), ':'), value...)
}

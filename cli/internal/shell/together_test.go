package shell

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/kalamdb/kalamdb-go/cli/internal/api"
	"github.com/kalamdb/kalamdb-go/cli/internal/render"
)

// recorded is a shell whose server notes what it is sent, and knows one account.
type recorded struct {
	Shell
	out bytes.Buffer
	mu  sync.Mutex
	sql []string
}

func record(t *testing.T) *recorded {
	t.Helper()
	r := &recorded{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var body struct{ SQL string }
		_ = json.NewDecoder(req.Body).Decode(&body) // other requests are noted as empty
		r.mu.Lock()
		defer r.mu.Unlock()
		r.sql = append(r.sql, strings.Join(strings.Fields(body.SQL), " "))
		results := ""
		if body.SQL == accounts.sql {
			results = `{"schema":[{"name":"user_id","data_type":"Text"}],"rows":[["alice"]]}`
		}
		_, _ = io.WriteString(w, `{"status":"success","results":[`+results+`]}`) // the shell tells of it
	}))
	t.Cleanup(server.Close)
	r.Client = &api.Client{URL: server.URL, GRPC: strings.TrimPrefix(server.URL, "http://"), Token: "x"}
	r.Namespace, r.Out, r.Err, r.Style = "app", &r.out, &r.out, render.Style{Format: "table"}
	return r
}

// sent are the requests, with bars between them.
func (r *recorded) sent() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.sql, "|")
}

// TestCommandsOutOfOrder: what would run before the statements above it is refused, and the transaction is not sent without it.
func TestCommandsOutOfOrder(t *testing.T) {
	t.Chdir(t.TempDir())
	const rows = "\n1\ta\ndrop table t;\n\\echo run\n\\."
	always := []string{`\copy t from c.csv csv header`, `\copy t to c.csv`, `\copy t from stdin` + rows, "COPY t (a, b) FROM stdin;" + rows, `\import c.csv`, `\export t c.csv`,
		`select 1 \gset`, `select 1 \gexec`, `select 1 \g out.txt`, `select 1 \crosstabview`, `\watch 9999`, `\consume app.t`, `\c other`, `\connect - bob`, `\password`}
	for _, command := range always {
		s := record(t)
		err := s.Together(t.Context(), func() error {
			return s.Script(t.Context(), "x", strings.NewReader("delete from t;\n"+command+"\nselect 2;"))
		})
		if out := s.out.String(); !errors.Is(err, ErrFailed) || s.sent() != "" || !strings.Contains(out, "cannot be part of a transaction") || strings.Contains(out, "run\n") {
			t.Errorf("-1 with %s: %v, sent %q\n%s", command, err, s.sent(), out)
		}
	}
	for _, command := range append(always, `\as bob delete from t`, `\i other.sql`, `\flush`, `\cluster list`) {
		s := record(t)
		err := s.Script(t.Context(), "x", strings.NewReader("begin;\ndelete from t;\n"+command+"\nselect 2;\ncommit;\nbegin; select 3; commit;"))
		if out := s.out.String(); err != nil || s.sent() != "begin; select 3; commit;" || !strings.Contains(out, "cannot be part of a transaction") || strings.Contains(out, "run\n") {
			t.Errorf("BEGIN with %s: %v, sent %q\n%s", command, err, s.sent(), out)
		}
	}
}

// TestWhatIsSent runs scripts whose commands must leave a transaction whole, and whose rows are no statements.
func TestWhatIsSent(t *testing.T) {
	for text, want := range map[string]string{
		"begin \\g\ndelete from t \\g\nselect 1;\nrollback \\g\nselect 2;":                "begin ; delete from t ; select 1; rollback ;|select 2;",
		"begin;\nselect 1;\ndelete from t \\r\nselect 2;\nrollback;":                      "begin; select 1; select 2; rollback;",
		"begin;\nselect 1;\n\\e\nselect 2;\nrollback;":                                    "begin; select 1; select 2; rollback;",
		"begin;\n\\set x 1\nselect :x;\n\\set x 2\nselect :x;\ncommit;\nselect :x;":       "begin; select 1; select 2; commit;|select 2;",
		"\\copy t from stdin nonsense\ndrop table t;\n\\.\nselect 1;":                     "select 1;",
		"-- a\nCOPY t /* b */ (a)\nFROM STDIN (nonsense);\ndrop table t;\n\\.\nselect 1;": "select 1;",
		"\\copy t from 'stdin' nonsense\nselect 1;":                                       "select 1;",
		"COPY t FROM 'file';\nselect 1 from stdin;":                                       "COPY t FROM 'file';|select 1 from stdin;",
		`\as alice \watch select * from t`:                                                "",
	} {
		s := record(t)
		if err := s.Script(t.Context(), "x", strings.NewReader(text)); err != nil || s.sent() != want {
			t.Errorf("%q: %v, sent %q, want %q\n%s", text, err, s.sent(), want, s.out.String())
		}
	}
}

func TestScriptEncodings(t *testing.T) {
	const text = "select 'ü😀';\r\nselect 2;\r\n"
	for i, e := range []encoding.Encoding{unicode.UTF8, unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), utf32.UTF32(utf32.BigEndian, utf32.UseBOM)} {
		saved, err := e.NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		s := record(t)
		if err := s.Script(t.Context(), "x", strings.NewReader(saved)); err != nil || s.sent() != "select 'ü😀';|select 2;" {
			t.Errorf("encoding %d: %v, sent %q", i, err, s.sent())
		}
	}
	s := record(t)
	if err := s.Script(t.Context(), "x", strings.NewReader("\\echo a\x00b\xfcc")); err != nil || s.out.String() != "a\x00b\xfcc\n" {
		t.Errorf("other bytes are changed: %v, %q", err, s.out.String())
	}
}

func TestAccountsAreCompleted(t *testing.T) {
	s := record(t)
	c := completer{&s.Shell, t.Context(), func() string { return "" }}
	for line, want := range map[string]string{`\as al`: "ice ", `\c - al`: "ice ", `\password al`: "ice ", `\as alice al`: "ter "} {
		if got, _ := c.Do([]rune(line), len(line)); len(got) != 1 || string(got[0]) != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

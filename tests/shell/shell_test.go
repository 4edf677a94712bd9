// Package shelltest uses the shell kalam as people do: in a terminal, beside a real server.
package shelltest

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/host"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/allinone"
	"github.com/kalamdb/kalamdb-go/services/gateway"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
	"github.com/kalamdb/kalamdb-go/tests/program"
	"github.com/kalamdb/kalamdb-go/tests/screen"
)

const (
	password = "a long password 1"
	patience = time.Minute
)

// kalam builds the shell once.
var kalam = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "kalam")
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, "kalam"), program.Build(dir, "github.com/kalamdb/kalamdb-go/cli/cmd/kalam")
})

// TestMain is also the server that kalam dev starts: a program of its own would be linked for nothing else.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "kalamdb" {
		host.Main(allinone.Program("dev"), os.Args[1:])
		return
	}
	code := m.Run()
	if path, err := kalam(); err == nil {
		_ = os.RemoveAll(filepath.Dir(path))
	}
	os.Exit(code)
}

// start starts a server with alice and her table.
func start(t *testing.T) *cluster.Cluster {
	t.Helper()
	g := gateway.Defaults()
	g.Auth.JWTSecret = "a secret of this test, long enough"
	c := cluster.Start(t, cluster.Gateway(g))
	run(t, c, "root", "CREATE USER root WITH PASSWORD '"+password+"' ROLE system; CREATE NAMESPACE app; CREATE USER TABLE app.messages (id BIGINT PRIMARY KEY, body TEXT); CREATE USER alice WITH PASSWORD '"+password+"' ROLE user")
	run(t, c, "alice", "INSERT INTO app.messages VALUES (1, 'hello')")
	return c
}

// run runs SQL past the gateway.
func run(t *testing.T, c *cluster.Cluster, user, sql string) {
	t.Helper()
	id := catalog.Identity{UserID: user, Role: catalog.RoleUser}
	if user == "root" {
		id.Role = catalog.RoleSystem
	}
	resp, err := c.Query().Execute(t.Context(), &queryv1.ExecuteRequest{Identity: catalog.IdentityToProto(id), Sql: sql})
	if err != nil || resp.GetError() != nil {
		t.Fatalf("%.100s: %v, %v", sql, err, resp.GetError())
	}
}

func command(t *testing.T, url string, args ...string) *exec.Cmd {
	t.Helper()
	path, err := kalam()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), path, append([]string{"-u", url, "-U", "alice", "-n", "app"}, args...)...)
	cmd.Env = append(os.Environ(), "KALAM_PASSWORD="+password, "HOME="+t.TempDir(), "TERM=xterm", "PAGER=cat")
	return cmd
}

// terminal is a person before the shell.
type terminal struct {
	t *testing.T
	*screen.Screen
}

func open(t *testing.T, url string) *terminal {
	t.Helper()
	s, err := screen.Open(command(t, url))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return &terminal{t, s}
}

func (p *terminal) types(keys string) {
	p.t.Helper()
	if err := p.Type(keys); err != nil {
		p.t.Fatal(err)
	}
}

// prompt is the shell's when it waits for a new statement.
const prompt = "alice@app=> "

// enters waits for the prompt, and then types. The terminal itself edits what is typed before the prompt: it takes Backspace and Ctrl-C for its own.
func (p *terminal) enters(keys string) {
	p.t.Helper()
	p.sees(prompt)
	p.types(keys)
}

// sees waits until the screen has shown a text behind the one of the last call.
func (p *terminal) sees(text string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()
	err := p.Await(ctx, func(shown string) (string, bool) {
		_, rest, found := strings.Cut(shown, text)
		return rest, found
	})
	if err != nil {
		p.t.Fatalf("%q was not shown: %v", text, err)
	}
}

func TestTerminal(t *testing.T) {
	c := start(t)
	p := open(t, "http://"+c.Gateway.HTTPAddr().String())
	p.enters("SELECT id,\r")
	p.sees("-> ")
	p.types("body FROM messages;\r")
	p.sees(" id | body\n----+-------\n  1 | hello\n(1 row)\n")
	p.enters("SELECT body FROM mess\t;\r") // completed
	p.sees("(1 row)")
	p.enters("SELECT nothing FROM messages;\r")
	p.sees(`ERROR: line 1, column 8: column "nothing" does not exist`)
	p.enters("SELECT 'half\r")
	p.sees("-> ")
	p.types("\x03") // Ctrl-C gives the statement up
	p.enters("SELECT count(*) FROM generate_series(1, 1000000000) a, generate_series(1, 1000) b;\r")
	p.sees("b;\n")
	p.types("\x03") // and ends one that runs
	p.sees("ERROR: cancelled")
	p.enters("\\q\r")
	p.sees("\\q")
}

// TestWatch follows a table while the way to the server breaks.
func TestWatch(t *testing.T) {
	c := start(t)
	way := newWay(t, c.Gateway.HTTPAddr().String())
	p := open(t, "http://"+way.addr)
	p.enters("\\watch SELECT * FROM messages\r")
	p.sees(`INITIAL {"id":"1","body":"hello"`)
	run(t, c, "alice", "INSERT INTO app.messages VALUES (2, 'live')")
	p.sees(`INSERT  {"id":"2","body":"live"`)
	way.cut()
	p.sees("the connection was lost")
	run(t, c, "alice", "INSERT INTO app.messages VALUES (3, 'meanwhile'); DELETE FROM app.messages WHERE id = 1")
	way.mend()
	p.sees(`INSERT  {"id":"3","body":"meanwhile"`)
	p.types("\x03")
	p.sees(prompt)
}

func TestScripts(t *testing.T) {
	c := start(t)
	url := "http://" + c.Gateway.HTTPAddr().String()
	for name, s := range map[string]struct {
		args  []string
		input string
		want  string
		code  int
	}{
		"a command":           {[]string{"-c", "SELECT body FROM messages"}, "", " body\n-------\n hello\n(1 row)\n", 0},
		"the input":           {[]string{"--csv"}, "SELECT id, body FROM messages;", "id,body\n1,hello\n", 0},
		"JSON":                {[]string{"--json", "-c", "SELECT id, body FROM messages"}, "", `[{"id":1,"body":"hello"}]` + "\n", 0},
		"a failed command":    {[]string{"-c", "SELECT x FROM messages"}, "", `-c:1: line 1, column 8: column "x" does not exist` + "\n", 1},
		"an error in between": {[]string{"-At"}, "SELECT x;\nSELECT 1;", "input:1: line 1, column 8: column \"x\" does not exist\n1\n", 0},
		"it stops there":      {[]string{"-At", "-v", "ON_ERROR_STOP=1"}, "SELECT x;\nSELECT 1;", "input:1: line 1, column 8: column \"x\" does not exist\n", 3},
		"an open quote":       {nil, "SELECT 'a;\n", "input: the input ends within a quoted text\n", 3},
		"a wrong password":    {[]string{"--password", "x", "-c", "SELECT 1"}, "", "kalam: Invalid credentials\n", 2},
	} {
		cmd := command(t, url, s.args...)
		cmd.Stdin = strings.NewReader(s.input)
		out, err := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); string(out) != s.want || code != s.code {
			t.Errorf("%s: exit code %d (%v), want %d; output\n%s\nwant\n%s", name, code, err, s.code, out, s.want)
		}
	}
	if resp, err := http.Get(url + "/v1/api/healthcheck"); err != nil || resp.Body.Close() != nil {
		t.Error(err)
	}
}

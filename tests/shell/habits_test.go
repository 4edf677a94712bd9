package shelltest

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestHabits does what people who know psql do.
func TestHabits(t *testing.T) {
	c := start(t)
	url, grpc, folder := "http://"+c.Gateway.HTTPAddr().String(), c.Gateway.GRPCAddr().String(), t.TempDir()
	for name, text := range map[string]string{"home/.kalamrc": `\set who hello` + "\n" + `\timing on` + "\n" + `\timing off` + "\n" + `\bad`, "in.csv": "id,body\n7,seven\n8,=1+1\n", "bad.sql": "INSERT INTO messages VALUES (5, 'x');\nSELECT 1/0;\n",
		"good.sql": "INSERT INTO messages VALUES (5, 'x'); -- a comment\nINSERT INTO messages VALUES (6, 'y')"} {
		path := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(want string, code int, input string, args ...string) {
		t.Helper()
		cmd := command(t, url, append([]string{"--grpc", grpc}, args...)...)
		cmd.Dir, cmd.Stdin = folder, strings.NewReader(input)
		cmd.Env = append(cmd.Env, "HOME="+filepath.Join(folder, "home"))
		out, err := cmd.CombinedOutput()
		text, _ := strings.CutPrefix(string(out), filepath.Join(folder, "home/.kalamrc")+":4: there is no command \\bad: \\? lists them\n")
		if got := cmd.ProcessState.ExitCode(); text != want || got != code {
			t.Errorf("%s %s: exit code %d, want %d (%v)\n%s\nwant\n%s", strings.Join(args, " "), input, got, code, err, text, want)
		}
	}
	run("1\n", 0, "SELECT id FROM messages WHERE body = :'who';", "-At")
	run("no file there\n", 0, `\echo no file there`, "-X")
	run("a 1,b 2\n", 0, `SELECT 'a ' || :one, 'b ' || :"two";`, "-At", "-F", ",", "-v", "one=1", "-v", "two=2", "-c", `SELECT 'a ' || :one, 'b ' || :two`)
	run("-[ RECORD 1 ]-\nid   | 1\nbody | hello\n", 0, `SELECT id, body FROM messages \gx`)
	run("id is 1\n", 0, `SELECT id, body FROM messages \gset the_`+"\n"+`\echo id is :the_id`)
	run("1\n1\n", 0, "SELECT 1;\n\\g\n", "-At")
	run("bad.sql:2: division by zero. Nothing was changed.\n", 3, "", "-1", "-f", "bad.sql")
	run("1\n", 0, "", "-At", "-c", "SELECT count(*) FROM messages")
	run("", 0, "", "-q", "-1", "-f", "good.sql")
	run("COPY 3\n1|hello\n5|x\n", 0, `\copy (SELECT id, body FROM messages ORDER BY id) to 'out.jsonl'`+"\nSELECT id, body FROM messages ORDER BY id LIMIT 2;", "-At")
	run("", 0, `\copy messages from in.csv`, "-q")
	run("7|seven|false\n8|=1+1|false\n", 0, "SELECT id, body, body IS NULL FROM messages WHERE id > 6 ORDER BY id;", "-At")
	run("COPY 2\nbody,id\nseven,7\n", 0, `\copy (SELECT body, id FROM messages WHERE id > 6 ORDER BY id) to program 'head -n 2 >two.csv; cat >rest'`+"\n"+`\! cat two.csv`)
	run("", 0, `\copy messages from program 'printf ''id;body\n9;nine\n''' with csv header delimiter ';'`, "-q")
	run("nine\n", 0, "SELECT body FROM messages WHERE id = 9;", "-At")
	run("input:1: cut -x 2>rest: the program ended with exit status 1\n", 0, `\copy messages from program 'cut -x 2>rest'`, "-q")
	run("input:1: the program ended with exit status 3\n", 0, `\copy messages to program 'cat >rest; exit 3'`)
	run("SELECT 2;\n2\n", 0, "SELECT 2;", "-At", "-e")
	run("", 0, "SELECT 3;", "-At", "-o", "three.txt")
	run("3\n", 0, `\! cat three.txt`)
	run("kalam: there is no format \"xml\": use table, wrapped, box, duckbox, line, markdown, csv, tsv, json, jsonl, insert, unaligned\n", 1, "", "--format", "xml")
	run("kalam: open missing.sql: no such file or directory\n", 1, "", "-f", "missing.sql")
}

// TestServersOwnPort finds a server by the variables that it reads itself.
func TestServersOwnPort(t *testing.T) {
	c := start(t)
	cmd := command(t, "")
	cmd.Args = []string{cmd.Args[0], "-U", "alice", "-At", "-c", "SELECT body FROM app.messages", "-c", `\copy app.messages to stdout`}
	for name, address := range map[string]net.Addr{"KALAMDB_SERVER_PORT": c.Gateway.HTTPAddr(), "KALAMDB_GRPC_PORT": c.Gateway.GRPCAddr()} {
		_, port, err := net.SplitHostPort(address.String())
		if err != nil {
			t.Fatal(err)
		}
		cmd.Env = append(cmd.Env, name+"="+port)
	}
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "hello\n1\thello\n" {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestExports writes a table in every format, and imports it again.
func TestExports(t *testing.T) {
	c := start(t)
	url, grpc, folder := "http://"+c.Gateway.HTTPAddr().String(), c.Gateway.GRPCAddr().String(), t.TempDir()
	columns := "(id BIGINT PRIMARY KEY, body TEXT, price DECIMAL(10,2), at TIMESTAMP, zoned TIMESTAMPTZ, ok BOOLEAN, doc JSON, raw BYTES, u UUID, f DOUBLE, day DATE, clock TIME, v EMBEDDING(2))"
	run(t, c, "root", "CREATE USER TABLE app.kinds "+columns)
	run(t, c, "alice", `INSERT INTO app.kinds VALUES (1, '=1+1', 1.50, '2025-12-31 23:59:59.5', '2025-12-31 23:59:59+02', true, '{"a": [1.50]}', '\x00ff', '00010203-0405-0607-0809-0a0b0c0d0e0f', 0.1, '2025-12-31', '12:30', '[0.1,-2]'),
		(2, '', NULL, NULL, NULL, false, '{"x": null}', '', NULL, 1e300, NULL, NULL, NULL), (3, E'two\nlines, "quoted"\t', -1, NULL, NULL, NULL, NULL, '"a text"', NULL, NULL, NULL, NULL, NULL)`)
	run(t, c, "alice", `INSERT INTO app.kinds (id, at, zoned, day) VALUES (4, 'infinity', '-infinity', 'infinity'), (5, '-infinity', 'infinity', '-infinity')`)
	kalam := func(args ...string) string {
		t.Helper()
		cmd := command(t, url)
		cmd.Args, cmd.Dir = append(append(cmd.Args[:1], args...), "-u", url, "-U", "alice", "-n", "app", "--grpc", grpc), folder
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("kalam %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return string(out)
	}
	all := func(table string) string {
		return kalam("--json", "-c", "SELECT * FROM (SELECT * FROM "+table+") ORDER BY id")
	}
	want := all("kinds")
	for i, format := range []string{"csv", "tsv", "json", "jsonl", "parquet", "xlsx", "csv --spreadsheet"} {
		format, more, _ := strings.Cut(format, " ")
		file, table := "kinds."+format, fmt.Sprintf("again%d", i)
		run(t, c, "root", "CREATE USER TABLE app."+table+" "+columns)
		kalam(append([]string{"export", "kinds", file}, strings.Fields(more)...)...)
		kalam("import", file, "--table", table, "--yes")
		want := want
		if format == "xlsx" { // which has no empty texts
			want = strings.Replace(want, `"body":""`, `"body":null`, 1)
		}
		if got := all(table); got != want {
			t.Errorf("%s:\n%s\nwant\n%s", format, got, want)
		}
	}
	if got := kalam("export", "SELECT id FROM kinds ORDER BY id LIMIT 2"); got != "id\n1\n2\n" {
		t.Error(got)
	}
}

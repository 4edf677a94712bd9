package shelltest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	neturl "net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// folder is a project that somebody works on.
type folder struct {
	t    *testing.T
	name string
	// path has the files; url and token are the server's.
	path, url, token string
}

// changing are parts of outputs that differ from run to run.
var changing = []struct {
	text *regexp.Regexp
	with string
}{
	{regexp.MustCompile(`\b20\d{12}_`), "TIME_"},
	{regexp.MustCompile(`20\d\d-\d\d-\d\d \d\d:\d\d:\d\d`), "TIME"},
	{regexp.MustCompile(`/\S*/kalam\.toml`), "FOLDER/kalam.toml"},
	{regexp.MustCompile(`\(\S+@\S+\)`), "(WHO)"},
	{regexp.MustCompile(`http://127\.0\.0\.1:\d+`), "URL"},
}

// projectOf makes a folder with the environments dev and prod, whose namespaces are on one server.
func projectOf(t *testing.T, name, url, token string) *folder {
	t.Helper()
	f := &folder{t, name, t.TempDir(), url, token}
	f.write("kalam.toml", strings.NewReplacer("NAME", name, "URL", url).Replace(`[project]
name = "NAME"
[connection.dev]
url = "URL"
namespace = "NAME"
[connection.prod]
url = "URL"
namespace = "NAME_live"
[schema]
languages = ["typescript"]
[schema.targets.typescript]
output = "src/generated/kalam.ts"
`))
	return f
}

func (f *folder) write(name, text string) {
	f.t.Helper()
	path := filepath.Join(f.path, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		f.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// find returns the files that a pattern names.
func (f *folder) find(pattern string) []string {
	f.t.Helper()
	files, err := filepath.Glob(filepath.Join(f.path, pattern))
	if err != nil || len(files) == 0 {
		f.t.Fatalf("%s: %v, %v", pattern, files, err)
	}
	return files
}

func (f *folder) read(pattern string) string {
	f.t.Helper()
	files := f.find(pattern)
	raw, err := os.ReadFile(files[len(files)-1])
	if err != nil {
		f.t.Fatal(err)
	}
	return string(raw)
}

func (f *folder) command(ctx context.Context, args ...string) *exec.Cmd {
	f.t.Helper()
	path, err := kalam()
	if err != nil {
		f.t.Fatal(err)
	}
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir = f.path
	cmd.Env = append(os.Environ(), "KALAM_TOKEN="+f.token, "HOME="+f.path)
	return cmd
}

// kalam runs the program and returns what it prints, with its exit code if that is not 0.
func (f *folder) kalam(args ...string) string {
	f.t.Helper()
	out, err := f.command(f.t.Context(), args...).CombinedOutput()
	text := string(out)
	if err != nil {
		text += fmt.Sprintln(err)
	}
	for _, c := range changing {
		text = c.text.ReplaceAllString(text, c.with)
	}
	return text
}

// tokenOf logs root in once: each login takes a while, as it should.
func tokenOf(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Post(url+"/v1/api/auth/login", "application/json", strings.NewReader(fmt.Sprintf(`{"username":"root","password":%q}`, password)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	var answer struct {
		Token string `json:"access_token"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || answer.Token == "" {
		t.Fatal(resp.Status, err)
	}
	return answer.Token
}

// TestTables works on the tables of projects, each of which is a text: files are written and commands run.
func TestTables(t *testing.T) {
	url := "http://" + start(t).Gateway.HTTPAddr().String()
	token := tokenOf(t, url)
	datadriven.Walk(t, "testdata/project", func(t *testing.T, path string) {
		f := projectOf(t, filepath.Base(path), url, token)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			f.t = t
			switch d.Cmd {
			case "write": // write file=…
				var file string
				d.ScanArgs(t, "file", &file)
				if strings.Contains(file, "*") {
					file, _ = filepath.Rel(f.path, f.find(file)[0])
				}
				f.write(file, d.Input+"\n")
				return ""
			case "change": // schema.sql becomes the input; shown is the migration for it
				f.write("schema.sql", d.Input+"\n")
				if out := f.kalam("migration", "create", "change"); !strings.HasPrefix(out, "wrote ") {
					return out
				}
				return f.sealed()
			case "edit": // each line of the input is "old -> new", a replacement in schema.sql
				text := f.read("schema.sql")
				for line := range strings.SplitSeq(d.Input, "\n") {
					old, now, _ := strings.Cut(line, " -> ")
					text = strings.ReplaceAll(text, old, now)
				}
				f.write("schema.sql", text)
				return ""
			case "release": // schema.sql becomes a migration, which is deployed
				created := f.kalam("migration", "create", "change")
				if !strings.HasPrefix(created, "wrote ") {
					return created
				}
				f.sealed()
				_, warnings, _ := strings.Cut(created, "\n")
				return warnings + f.kalam("deploy", "--env", "prod", "--yes")
			case "cat":
				return f.read(d.CmdArgs[0].Key)
			case "sql":
				return f.kalam("-u", f.url, "-n", f.name, "-c", d.Input)
			case "alice": // SQL of an end user
				return f.kalam("-u", f.url, "-U", "alice", "--password", password, "-c", d.Input)
			case "kalam":
				return f.kalam(strings.Fields(d.Input)...)
			}
			t.Fatalf("what is %s?", d.Cmd)
			return ""
		})
	})
}

// sealed returns the newest migration without its head, after it was looked whether its second part takes the first one back.
func (f *folder) sealed() string {
	f.t.Helper()
	files := f.find("kalam/migrations/*_change.sql")
	newest := files[len(files)-1]
	numbered := filepath.Join(filepath.Dir(newest), fmt.Sprintf("%04d_change.sql", len(files))) // two may be of one second
	if err := os.Rename(newest, numbered); err != nil {
		f.t.Fatal(err)
	}
	text := f.read(filepath.Join("kalam/migrations", filepath.Base(numbered)))
	_, text, _ = strings.Cut(text, "-- UP\n")
	_, down, _ := strings.Cut(text, "-- DOWN\n")
	back := projectOf(f.t, f.name, f.url, f.token)
	for _, file := range slices.DeleteFunc(f.find("kalam/migrations/*.sql"), func(p string) bool { return strings.HasPrefix(filepath.Base(p), "_") }) {
		back.write("kalam/migrations/"+filepath.Base(file), f.read("kalam/migrations/"+filepath.Base(file)))
	}
	back.write("kalam/migrations/9999_back.sql", down)
	before := filepath.Join(f.path, "before.sql")
	if raw, err := os.ReadFile(before); err == nil {
		back.write("schema.sql", string(raw))
		if out := back.kalam("migration", "seal"); !strings.Contains(out, "there is no draft") {
			f.t.Errorf("DOWN does not lead back: %s", out)
		}
	}
	f.write("before.sql", f.read("schema.sql"))
	return strings.TrimSpace(text) + "\n"
}

// TestMigrationsAtOnce: several people apply the same migrations, and each is applied once.
func TestMigrationsAtOnce(t *testing.T) {
	url := "http://" + start(t).Gateway.HTTPAddr().String()
	f := projectOf(t, "once", url, tokenOf(t, url))
	f.write("kalam/migrations/0001_first.sql", "CREATE SHARED TABLE counted (n INT);")
	f.write("kalam/migrations/0002_rows.sql", "INSERT INTO counted VALUES (1); INSERT INTO counted VALUES (2); CREATE INDEX ON counted (n);")
	outputs := make(chan string)
	const people = 4
	for range people {
		go func() {
			out, err := f.command(t.Context(), "db", "migrate").CombinedOutput()
			outputs <- fmt.Sprintln(string(out), err)
		}()
	}
	applied := 0
	for range people {
		out := <-outputs
		applied += strings.Count(out, "applied 0")
		if !strings.Contains(out, "<nil>") {
			t.Error(out)
		}
	}
	if rows := f.kalam("-u", url, "-t", "-A", "-c", "SELECT count(*) FROM once.counted"); rows != "2\n" || applied != 2 {
		t.Errorf("%s rows, %d migrations", rows, applied)
	}
}

// TestInterruptedMigration: a run that was killed is seen, and another one goes on behind what it has done. A run that only seemed to be dead does no harm.
func TestInterruptedMigration(t *testing.T) {
	// A proxy holds back the third statement of a migration until the test releases it or its client is gone.
	server := httputil.NewSingleHostReverseProxy(&neturl.URL{Scheme: "http", Host: start(t).Gateway.HTTPAddr().String()})
	held := make(chan chan struct{}, 1)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		if r.Body = io.NopCloser(bytes.NewReader(body)); bytes.Contains(body, []byte("held_back")) {
			release := make(chan struct{})
			held <- release
			select {
			case <-release:
			case <-r.Context().Done():
				return
			}
		}
		server.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	url := proxy.URL
	f := projectOf(t, "cut", url, tokenOf(t, url))
	begin := func(id string) (run *exec.Cmd, release chan struct{}) {
		f.write("kalam/migrations/"+id+".sql",
			"CREATE SHARED TABLE t_"+id+" (n INT); INSERT INTO t_"+id+" VALUES (1); SELECT 1 AS held_back; INSERT INTO t_"+id+" VALUES (2);")
		run = f.command(t.Context(), "db", "migrate")
		run.Stderr = new(strings.Builder)
		if err := run.Start(); err != nil {
			t.Fatal(err)
		}
		release = <-held
		if out := f.kalam("migration", "status"); !strings.Contains(out, "2 of 4 statements are done") {
			t.Fatal(out)
		}
		return run, release
	}
	retry := func(id string) {
		f.write("kalam/migrations/"+id+".sql", "CREATE SHARED TABLE t_"+id+" (n INT); INSERT INTO t_"+id+" VALUES (1); INSERT INTO t_"+id+" VALUES (2);")
		if out := f.kalam("migration", "retry", id); out != "applied "+id+"\n" {
			t.Error(out)
		}
		if rows := f.kalam("-u", url, "-t", "-A", "-c", "SELECT count(*) FROM cut.t_"+id); rows != "2\n" {
			t.Errorf("%s has %s rows", id, rows)
		}
	}
	dead, _ := begin("killed")
	if err := dead.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = dead.Wait() // it was killed
	if out := f.kalam("migration", "status"); !strings.HasPrefix(out, "Applying  killed") {
		t.Error(out)
	}
	retry("killed")

	alive, release := begin("taken")
	retry("taken")
	close(release)
	if err := alive.Wait(); err == nil || !strings.Contains(fmt.Sprint(alive.Stderr), "has taken it over meanwhile") {
		t.Errorf("%v: %s", err, alive.Stderr)
	}
}

// Package checkstest runs the scripts that run the project's checks, with stand-ins for the slow programs that they
// call. A check that a script leaves out fails nothing, so only these tests notice it.
package checkstest

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const root = "../.."

func writeScript(t *testing.T, path, body string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("#!/usr/bin/env bash\n"+body+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
}

// run runs a command in the repository's root. Scripts, by name, replace programs of the machine.
func run(t *testing.T, scripts map[string]string, command ...string) (string, error) {
	t.Helper()
	bin := t.TempDir()
	for name, body := range scripts {
		writeScript(t, filepath.Join(bin, name), body)
	}
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "MAKEFLAGS=", "KALAM=", "SDK=")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

func TestCIRunsTestsAndLintersAndFailsWithEither(t *testing.T) {
	for _, failing := range []string{"nothing", "test", "lint"} {
		scripts := map[string]string{"make": `echo "make $*"; [ "$1" != ` + failing + " ]", "ld.mold": "", "chromium": ""}
		out, err := run(t, scripts, "bash", ".ci/run")
		if out != "make test\nmake lint\n" || (err == nil) != (failing == "nothing") {
			t.Errorf("when %s fails: %v, after:\n%s", failing, err, out)
		}
	}
}

func TestLintRunsEveryLinter(t *testing.T) {
	out, err := run(t, nil, "make", "--dry-run", "lint")
	if err != nil {
		t.Fatal(err, out)
	}
	wantAll(t, out, "go vet ", `golangci-lint" run `, "--new-from-rev 'ca13603'", "cd sdk && npm run --silent check")
	raw, err := os.ReadFile(filepath.Join(root, "sdk/package.json"))
	if err != nil {
		t.Fatal(err)
	}
	var manifest struct{ Scripts map[string]string }
	if err := json.Unmarshal(raw, &manifest); err != nil {
		t.Fatal(err)
	}
	wantAll(t, manifest.Scripts["check"], "tsc --noEmit", "eslint .")
}

// The checks of a release skip the shell and the packages unless KALAM and SDK name them.
func TestReleasedChecksGetTheServerTheShellAndThePackages(t *testing.T) {
	const goBuild = `while [ "$1" != -o ]; do shift; done; for p in "${@:3}"; do touch "$2/$(basename "$p")"; done`
	folder := t.TempDir()
	writeScript(t, filepath.Join(folder, "v1", "check.sh"), `ls "$1" "$KALAM" "$SDK/typescript/package.json"`)
	out, err := run(t, map[string]string{"go": goBuild}, "bash", "tests/released/check.sh", folder)
	if err != nil {
		t.Error(err)
	}
	wantAll(t, out, "/kalamdb\n", "/kalam\n", "/sdk/typescript/package.json\n")
}

func TestAbsentReleasedChecksAreReported(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "absent")
	out, err := run(t, nil, "bash", "tests/released/check.sh", folder)
	if err != nil {
		t.Error(err)
	}
	wantAll(t, out, "SKIPPED", "NOT checked", folder)
}

// These changes since the first release stay, so the changelog must say what to do about each.
func TestChangelogNamesTheBreakingChanges(t *testing.T) {
	raw, err := os.ReadFile(filepath.Join(root, "CHANGELOG.md"))
	if err != nil {
		t.Fatal(err)
	}
	var breaking strings.Builder
	for _, section := range strings.Split(string(raw), "# Breaking changes\n")[1:] {
		section, _, _ = strings.Cut(section, "\n#")
		breaking.WriteString(section)
	}
	wantAll(t, breaking.String(), "base64", "`1e3`", "quotient", "all interfaces", "8083", "Go packages")
}

package archtest

import (
	"flag"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
)

var (
	fences  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	code    = regexp.MustCompile("`[^`\n]*`")
	links   = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	// named finds pages in comments and texts by their path from the root, and decisions by their number.
	named     = regexp.MustCompile(`\b(?:docs|proto|services|internal|deploy)/[\w./-]+\.md\b`)
	decisions = regexp.MustCompile(`\bADRs? (\d{4})`)
	testFunc  = regexp.MustCompile(`(?m)^func (Test[A-Z]\w*)\(`)
	testNamed = regexp.MustCompile("`(Test[A-Z]\\w*)`")
	commands  = regexp.MustCompile("(?m)(?:^|`)make ([a-z0-9-]+)")
)

// files returns the texts of the repository whose names end in one of these, by their path from the root.
func files(t *testing.T, endings ...string) map[string]string {
	t.Helper()
	top, out := root(t), map[string]string{}
	err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if name := d.Name(); path != top && (strings.HasPrefix(name, ".") || name == "bin" || name == "data" || name == "node_modules") {
				return fs.SkipDir
			}
			return nil
		}
		for _, e := range endings {
			if strings.HasSuffix(path, e) {
				text, err := os.ReadFile(path)
				rel, _ := filepath.Rel(top, path)
				out[rel] = string(text)
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// anchors are the names that GitHub gives to a page's headings.
func anchors(page string) map[string]bool {
	out := map[string]bool{}
	for _, h := range heading.FindAllStringSubmatch(fences.ReplaceAllString(page, ""), -1) {
		out[strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-', r == '_', unicode.IsLetter(r), unicode.IsDigit(r):
				return unicode.ToLower(r)
			}
			return -1
		}, h[1])] = true
	}
	return out
}

func TestLinksOfPagesLeadSomewhere(t *testing.T) {
	pages := files(t, ".md")
	for page, text := range pages {
		text = code.ReplaceAllString(fences.ReplaceAllString(text, ""), "")
		for _, l := range links.FindAllStringSubmatch(text, -1) {
			if strings.Contains(l[1], "://") {
				continue
			}
			file, anchor, _ := strings.Cut(l[1], "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(filepath.Join(root(t), target)); err != nil {
				t.Errorf("%s links to %s, which does not exist", page, l[1])
			} else if anchor != "" && !anchors(pages[target])[anchor] {
				t.Errorf("%s links to %s, but %s has no such heading", page, l[1], target)
			}
		}
	}
}

func TestPagesThatAreNamedExist(t *testing.T) {
	exists := func(pattern string) bool {
		found, err := filepath.Glob(filepath.Join(root(t), pattern))
		return err == nil && len(found) > 0
	}
	for file, text := range files(t, ".md", ".go", ".proto", ".yaml", ".sh", ".mk", "Makefile") {
		var lines strings.Builder // those that may name one: the patterns take half a minute over all
		for line := range strings.Lines(text) {
			if strings.Contains(line, ".md") || strings.Contains(line, "ADR") {
				lines.WriteString(line)
			}
		}
		text = lines.String()
		for _, page := range named.FindAllString(text, -1) {
			if !exists(page) && !exists(filepath.Join(filepath.Dir(file), page)) {
				t.Errorf("%s names the page %s, which does not exist", file, page)
			}
		}
		for _, d := range decisions.FindAllStringSubmatch(text, -1) {
			if !exists("docs/adr/" + d[1] + "-*.md") {
				t.Errorf("%s names ADR %s, which does not exist", file, d[1])
			}
		}
	}
}

func TestTargetsThatPagesNameExist(t *testing.T) {
	rules := files(t, "Makefile", ".mk")
	for page, text := range files(t, ".md") {
		for _, c := range commands.FindAllStringSubmatch(text, -1) {
			target := regexp.MustCompile(`(?m)^([a-z0-9-]+ )*` + c[1] + `( [a-z0-9-]+)*:`)
			if !target.MatchString(rules["Makefile"]) && !target.MatchString(rules["deploy/deploy.mk"]) {
				t.Errorf("%s names make %s, which is no target", page, c[1])
			}
		}
	}
}

// TestPagesNameTestsThatExist: a page that says which test shows something is wrong once the test has another name.
func TestPagesNameTestsThatExist(t *testing.T) {
	known := map[string]bool{}
	for _, text := range files(t, "_test.go") {
		for _, m := range testFunc.FindAllStringSubmatch(text, -1) {
			known[m[1]] = true
		}
	}
	for page, text := range files(t, ".md") {
		for _, m := range testNamed.FindAllStringSubmatch(text, -1) {
			if !known[m[1]] {
				t.Errorf("%s names %s, which does not exist", page, m[1])
			}
		}
	}
}

var (
	rewrite  = flag.Bool("rewrite", false, "write what is copied from the pages anew")
	grammars = regexp.MustCompile("(?ms)^```grammar\n(.*?)\n```")
)

// TestShellKnowsTheGrammar compares what \h shows with the pages that have it.
func TestShellKnowsTheGrammar(t *testing.T) {
	pages := files(t, ".md")
	var blocks []string
	for _, name := range slices.Sorted(maps.Keys(pages)) {
		if !strings.HasPrefix(name, "docs/") {
			continue
		}
		for _, m := range grammars.FindAllStringSubmatch(pages[name], -1) {
			blocks = append(blocks, m[1])
		}
	}
	path, want := filepath.Join(root(t), "cli/internal/shell/grammar.txt"), strings.Join(blocks, "\n\n\n")+"\n"
	if *rewrite {
		if err := os.WriteFile(path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is older than the grammar of the pages (%v): go test ./internal/archtest -run Grammar -rewrite", path, err)
	}
}

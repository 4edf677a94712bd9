package referencetest

import (
	"context"
	"encoding/json"
	"go/ast"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
)

const wsPackage = "services/gateway/internal/ws"

func webSocketPage(p *page) {
	f := fieldTables{page: p, api: loadAPI(p.t)}
	for _, section := range []struct{ title, protocol, sender, suffix string }{
		{"Client messages", "current", "client", ""}, {"Server messages", "current", "server", ""},
		{"Legacy client messages", "legacy", "client", " (legacy)"}, {"Legacy server messages", "legacy", "server", " (legacy)"},
	} {
		p.heading(2, section.title)
		for name, schema := range f.api.get("websocket", section.protocol, section.sender).fields() {
			p.heading(3, code(strings.Split(name, ", ")...)+section.suffix)
			p.paragraph("%s", schema.get("description").Value)
			f.write(schema)
		}
	}
}

func messageTypes(schema node) []string {
	return append(schema.get("properties", "type", "const").values(), schema.get("properties", "type", "enum").values()...)
}

// collectNames adds the names of a schema's fields at all levels.
func (a *api) collectNames(schema node, names map[string]bool) {
	schema = a.resolve(schema)
	if items := schema.get("items"); items.exists() {
		a.collectNames(items, names)
	}
	for name, field := range schema.get("properties").fields() {
		names[name] = true
		a.collectNames(field, names)
	}
}

// namesInCode finds the message types and fields that the code reads or writes. The code has no structs for messages.
func namesInCode(s *source) (names []string) {
	s.inspect(func(n ast.Node) {
		switch name, args := methodCall(n); {
		case name == "field" && slices.Equal(s.strings(args[0]), []string{"type"}):
			names = append(names, s.strings(n)...)
		case slices.Contains([]string{"field", "key", "word", "sub", "number", "list"}, name):
			names = append(names, s.strings(args[0])...)
		}
		switch n := n.(type) {
		case *ast.IndexExpr: // m["subscriptions"]
			names = append(names, s.strings(n.Index)...)
		case *ast.BinaryExpr: // kind == "ping"
			if isKind(n.X) {
				names = append(names, s.strings(n.Y)...)
			}
		case *ast.SwitchStmt: // switch kind { case "subscribe": }
			for _, clause := range n.Body.List {
				for _, value := range clause.(*ast.CaseClause).List {
					if isKind(n.Tag) {
						names = append(names, s.strings(value)...)
					}
				}
			}
		}
	})
	return names
}

func isKind(e ast.Expr) bool {
	name, ok := e.(*ast.Ident)
	return ok && name.Name == "kind"
}

func TestWebSocketReferenceHasTheNamesOfTheCode(t *testing.T) {
	a, documented := loadAPI(t), map[string]bool{}
	for _, protocol := range []string{"current", "legacy"} {
		for _, messages := range a.get("websocket", protocol).fields() {
			for _, schema := range messages.fields() {
				a.collectNames(schema, documented)
				for _, name := range messageTypes(schema) {
					documented[name] = true
				}
			}
		}
	}
	ws, appender := parseSource(t, wsPackage), parseSource(t, "services/gateway/internal/appender")
	used, literals := namesInCode(ws), map[string]bool{}
	appender.inspect(func(n ast.Node) {
		if spec, ok := n.(*ast.ValueSpec); ok && spec.Names[0].Name == "Fields" {
			used = append(used, appender.strings(spec)...)
		}
	})
	insideDataType := []string{"Decimal", "precision", "scale", "Embedding", "Array", "Enum"}
	for _, name := range used {
		if literals[name] = true; name != "" && !documented[name] && !slices.Contains(insideDataType, name) {
			t.Errorf("the message type or field %q is missing from %s", name, messagesYAML)
		}
	}
	for _, file := range ws.files {
		for _, text := range ws.strings(file) {
			literals[text] = true
		}
	}
	for name := range documented {
		if !literals[name] {
			t.Errorf("%s describes %q, which the code does not use", messagesYAML, name)
		}
	}
}

func TestWebSocketReferenceHasEveryErrorCode(t *testing.T) {
	text, ws, found := readFile(t, "docs/reference/websocket.md"), parseSource(t, wsPackage), 0
	ws.inspect(func(n ast.Node) {
		if spec, ok := n.(*ast.ValueSpec); ok && strings.HasPrefix(spec.Names[0].Name, "code") {
			for _, name := range ws.strings(spec) {
				if found++; !strings.Contains(text, "| "+code(name)) {
					t.Errorf("the table of error codes in docs/reference/websocket.md lacks %s", name)
				}
			}
		}
	})
	if found == 0 {
		t.Error("found no error codes in " + wsPackage)
	}
}

func TestWebSocketReferenceHasEveryCloseCode(t *testing.T) {
	text := readFile(t, "docs/reference/websocket.md")
	closeCodes := regexp.MustCompile(`\bClose\w+ += (\d{4})\b`).FindAllStringSubmatch(readFile(t, wsPackage+"/wsconn/wsconn.go"), -1)
	for _, m := range closeCodes {
		if !strings.Contains(text, "| "+m[1]+" |") {
			t.Errorf("the table of close codes in docs/reference/websocket.md lacks %s", m[0])
		}
	}
	if len(closeCodes) == 0 {
		t.Error("found no close codes in " + wsPackage)
	}
}

// messageChecker validates messages and remembers the schemas that it has used.
type messageChecker struct {
	*api
	seen map[string]bool
}

func (c messageChecker) check(protocol, sender, text string) {
	c.t.Helper()
	message := struct{ Type string }{Type: "subscribe"} // a legacy client may omit this type
	check(c.t, json.Unmarshal([]byte(text), &message))
	for _, schema := range c.get("websocket", protocol, sender).fields() {
		if slices.Contains(messageTypes(schema), message.Type) {
			c.seen[schema.pointer] = true
			if err := c.validate(schema, text); err != nil {
				c.t.Errorf("%v\n%s", err, text)
			}
			return
		}
	}
	c.t.Errorf("%s has no %s %s message like %s", messagesYAML, protocol, sender, text)
}

// checkRecorded validates the server messages that the tests of package ws compare with the code's output.
func (c messageChecker) checkRecorded(protocol, dir string) {
	paths, err := filepath.Glob(filepath.Join(root, wsPackage, "testdata", dir, "*.txt"))
	check(c.t, err)
	for _, path := range paths {
		inOutput := false
		for line := range strings.Lines(readFile(c.t, strings.TrimPrefix(path, root))) {
			inOutput = line == "----\n" || inOutput && line != "\n"
			line = strings.TrimPrefix(strings.TrimPrefix(line, "gzip "), "msgpack ")
			if inOutput && strings.HasPrefix(line, "{") {
				c.check(protocol, "server", line)
			}
		}
	}
}

// converse runs a script on a new connection. A step is a message to send, the type of a message to wait for, or SQL.
func (c messageChecker) converse(s *server, protocol, path string, steps ...string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	conn, _, err := websocket.Dial(ctx, s.url+path, nil)
	check(c.t, err)
	defer func() { _ = conn.CloseNow() }()
	for _, step := range steps {
		switch {
		case strings.HasPrefix(step, "{"):
			c.check(protocol, "client", step)
			check(c.t, conn.Write(ctx, websocket.MessageText, []byte(step)))
		case strings.Contains(step, " "):
			s.sql(step)
		default:
			_, text, err := conn.Read(ctx)
			check(c.t, err)
			if c.check(protocol, "server", string(text)); (response{body: string(text)}).field("type") != step {
				c.t.Fatalf("got %s, want a message of type %s", text, step)
			}
		}
	}
}

func TestTrafficMatchesWebSocketReference(t *testing.T) {
	s := startServer(t)
	c := messageChecker{s.api, map[string]bool{}}
	c.checkRecorded("current", "n")
	c.checkRecorded("legacy", "s")
	s.sql("CREATE USER TABLE notes (id INT PRIMARY KEY, body TEXT); INSERT INTO notes VALUES (1, 'a'), (2, 'b')")
	c.converse(s, "current", "/v1/ws",
		`{"type":"authenticate","method":"jwt","token":"`+s.root+`","protocol":{"serialization":"json","compression":"none"}}`, "auth_success",
		`{"type":"subscribe","subscription":{"id":"a","sql":"SELECT * FROM notes","options":{"batch_size":1,"appends":true}}}`,
		"subscription_ack", "initial_data_batch", `{"type":"next_batch","subscription_id":"a"}`, "initial_data_batch",
		"UPDATE notes SET body = body || '!' WHERE id = 1", "change", `{"type":"ping","positions":true}`, "pong",
		`{"type":"unsubscribe","subscription_id":"a"}`,
		`{"type":"append","id":"1","table":"notes","key":{"id":2},"column":"body","at":1,"text":"c"}`, "appended",
		`{"type":"append","id":"2","table":"notes","key":{"id":9},"column":"body","text":"c"}`, "append_error")
	c.converse(s, "legacy", "/ws?token="+s.root,
		`{"subscriptions":[{"query_id":"a","sql":"SELECT * FROM notes","options":{"last_rows":5}}]}`, "subscribed", "initial_data",
		"UPDATE notes SET body = 'd' WHERE id = 1", "UPDATE", "STORAGE FLUSH TABLE notes", "FLUSH",
		`{"type":"ping","positions":true}`, "pong", `{"type":"unsubscribe","query_ids":["a"]}`, "unsubscribed")
	for _, protocol := range []string{"current", "legacy"} {
		for _, messages := range c.get("websocket", protocol).fields() {
			for _, schema := range messages.fields() {
				if !c.seen[schema.pointer] {
					t.Errorf("no message was validated against %s", schema.pointer)
				}
			}
		}
	}
}

package schema

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/internal/script"
)

func TestRequalify(t *testing.T) {
	for sql, want := range map[string]string{
		"CREATE TABLE chat.rooms (id INT)":                                    "CREATE TABLE x.rooms (id INT)",
		"CREATE TABLE IF NOT EXISTS \"Chat\" . rooms (id INT)":                "CREATE TABLE IF NOT EXISTS x . rooms (id INT)",
		"CREATE INDEX ON chat.rooms (id)":                                     "CREATE INDEX ON x.rooms (id)",
		"ALTER TOPIC chat.t ADD SOURCE chat.chat ON INSERT WHERE chat.id = 1": "ALTER TOPIC x.t ADD SOURCE x.chat ON INSERT WHERE chat.id = 1",
		"CREATE POLICY p ON chat.chat USING (chat.id IN (SELECT chat.id FROM chat.members chat WHERE chat.members.id = chat.id))": "CREATE POLICY p ON x.chat USING (chat.id IN (SELECT chat.id FROM x.members chat WHERE x.members.id = chat.id))",
		"CREATE POLICY p ON chat.a USING (chat.a IS DISTINCT FROM chat.b AND extract(year FROM chat.at) = 1)":                     "CREATE POLICY p ON x.a USING (chat.a IS DISTINCT FROM chat.b AND extract(year FROM chat.at) = 1)",
		"INSERT INTO chat.a SELECT chat.b, 'chat.c' FROM chat.b chat, chat.c JOIN chat.d ON chat.e = 1 -- chat.a":                 "INSERT INTO x.a SELECT chat.b, 'chat.c' FROM x.b chat, x.c JOIN x.d ON chat.e = 1 -- chat.a",
		"UPDATE chat.a SET b = chat.c FROM chat.d WHERE EXISTS (SELECT FROM chat.e)":                                              "UPDATE x.a SET b = chat.c FROM x.d WHERE EXISTS (SELECT FROM x.e)",
		"EXECUTE AS USER 'a' (INSERT INTO chat.a VALUES (1))":                                                                     "EXECUTE AS USER 'a' (INSERT INTO x.a VALUES (1))",
		"CREATE TABLE a (m chat.mood[] CHECK (chat.b <> 'c'::chat.mood), n chat.mood DEFAULT CAST('c' AS chat.mood))":             "CREATE TABLE a (m x.mood[] CHECK (chat.b <> 'c'::x.mood), n x.mood DEFAULT CAST('c' AS x.mood))",
		"DELETE FROM chat.a USING chat.b WHERE chat.c = 1":                                                                        "DELETE FROM x.a USING x.b WHERE chat.c = 1",
	} {
		if got := Requalify(script.Tokens(sql), Is("chat"), "x").All(); got != want {
			t.Errorf("%s\n got %s\nwant %s", sql, got, want)
		}
	}
	if got := normal("EXISTS (SELECT 1 FROM chat.members m WHERE chat.members.id = 1)", "chat"); got != "EXISTS (SELECT 1 FROM members m WHERE members.id = 1)" {
		t.Error(got)
	}
}

package fragment_test

// This file has the tables and the plans of a chat's everyday statements.

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/fragment"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/readtest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/scan"
)

// The positions of the tables in chat.tables, and the ids of their columns.
const (
	messages = iota
	conversations
	people
)

const (
	id uint32 = 1 + iota
	text
	conversation // of a message; the last message of a conversation
	author       // of a message; the time of a conversation's last change
)

const (
	perConversation = 100
	authors         = 50
)

type chat struct {
	*readtest.Node
	tables []*catalog.Table
	// conversations is their number.
	conversations int
}

func chatTable(tableID uint32, name string, indexed ...uint32) *catalog.Table {
	bigint := catalog.Type{Kind: catalog.BigInt}
	t := &catalog.Table{ID: tableID, Name: name, Columns: []catalog.Column{
		{ID: id, Name: "id", Type: bigint, PrimaryKey: true, NotNull: true},
		{ID: text, Name: "text", Type: catalog.Type{Kind: catalog.Text}},
		{ID: conversation, Name: "a", Type: bigint},
		{ID: author, Name: "b", Type: bigint},
	}}
	if len(indexed) > 0 {
		t.Indexes = []catalog.Index{{ID: 10, Name: name + "_index"}}
	}
	for _, column := range indexed {
		t.Indexes[0].Columns = append(t.Indexes[0].Columns, catalog.IndexColumn{ID: column})
	}
	return t
}

// newChat writes so many conversations. If mixed is set, their messages alternate instead of following each other.
func newChat(t testing.TB, count int, mixed bool) *chat {
	c := &chat{conversations: count, tables: []*catalog.Table{
		chatTable(1, "messages", conversation, id), chatTable(2, "conversations", author), chatTable(3, "people")}}
	c.Node = readtest.Open(t, c.tables...)
	rows := make([][][]datum.Datum, len(c.tables))
	add := func(table, key int, text string, a, b int) {
		rows[table] = append(rows[table], []datum.Datum{datum.Int(int64(key)), datum.Text(text), datum.Int(int64(a)), datum.Int(int64(b))})
	}
	last := make([]int, count)
	for i := range count * perConversation {
		in, by := i/perConversation, i%authors
		if mixed {
			in, by = i%count, i/count*7%authors
		}
		last[in] = i
		add(messages, i, strings.Repeat(fmt.Sprintf("%8d", i), 16), in, by)
	}
	for i := range count {
		changed := i
		if mixed {
			changed = i * 7919 % count
		}
		add(conversations, i, fmt.Sprint("title ", i), last[i], changed)
	}
	for i := range authors {
		add(people, i, fmt.Sprint("person ", i), 0, 0)
	}
	for i, table := range c.tables {
		c.Put(table, rows[i]...)
	}
	return c
}

func (c *chat) server(t testing.TB, cfg fragment.Config) *fragment.Server {
	scans, err := scan.NewServer(c, scan.Config{Cold: c.Cold})
	check(t, err)
	cfg.Shards, cfg.Scans, cfg.Cold, cfg.Logger = c, scans, c.Cold, slog.New(slog.DiscardHandler)
	if cfg.Rows = rowcache.New(64 << 20); cfg.CacheBytes == 0 {
		cfg.CacheBytes = 64 << 20
	}
	return fragment.NewServer(cfg)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// builder makes a plan with one parameter.
type builder struct {
	chat *chat
	plan tree.Plan
}

var parameter = &tree.Expr{Op: tree.Param, Type: types.Int8}

// scan reads columns of a table. It returns the operator and an expression for each column.
func (b *builder) scan(table int, columns ...uint32) (*tree.Node, []*tree.Expr) {
	t := b.chat.tables[table]
	n := &tree.Node{Op: tree.TableScan, Scan: &tree.Scan{Table: len(b.plan.Tables), Columns: columns}}
	b.plan.Tables = append(b.plan.Tables, tree.Table{ID: t.ID, SchemaVersion: t.SchemaVersion})
	var values []*tree.Expr
	for _, columnID := range columns {
		column, _ := t.AnyColumn(columnID)
		n.Slots, values = append(n.Slots, tree.Slot(b.plan.Slots)), append(values, tree.NewColumn(tree.Slot(b.plan.Slots), types.OfColumn(column)))
		b.plan.Slots++
	}
	return n, values
}

func where(n *tree.Node, column uint32, value *tree.Expr) *tree.Node {
	n.Scan.Terms = append(n.Scan.Terms, tree.Term{Column: column, Op: tree.Eq, Value: value})
	return n
}

// last limits a scan to the rows with the greatest values in a column.
func last(n *tree.Node, column uint32, rows int64) *tree.Node {
	n.Scan.Order = []tree.ColumnOrder{{Column: column, Descending: true, NullsFirst: true}}
	n.Limit, n.Scan.Exact = tree.NewConst(datum.Int(rows), types.Int8), true
	return &tree.Node{Op: tree.Limit, Inputs: []*tree.Node{n}, Limit: n.Limit}
}

func join(outer, inner *tree.Node) *tree.Node {
	return &tree.Node{Op: tree.InnerJoin, Inputs: []*tree.Node{outer, inner}}
}

// shape builds the root and the output of a plan.
type shape func(b *builder) (*tree.Node, []*tree.Expr)

func byKey(b *builder) (*tree.Node, []*tree.Expr) {
	n, m := b.scan(messages, id, text)
	return where(n, id, parameter), m
}

func newest(b *builder) (*tree.Node, []*tree.Expr) {
	n, m := b.scan(messages, id, text, author)
	return last(where(n, conversation, parameter), id, 50), m
}

func withAuthors(b *builder) (*tree.Node, []*tree.Expr) {
	outer, m := newest(b)
	inner, p := b.scan(people, text)
	return join(outer, where(inner, id, m[2])), []*tree.Expr{m[0], m[1], p[0]}
}

func conversationList(b *builder) (*tree.Node, []*tree.Expr) {
	outer, c := b.scan(conversations, id, text, conversation)
	inner, m := b.scan(messages, text)
	return join(last(outer, author, 20), where(inner, id, c[2])), []*tree.Expr{c[0], c[1], m[0]}
}

func lateralList(b *builder) (*tree.Node, []*tree.Expr) {
	outer, c := b.scan(conversations, id)
	inner, m := b.scan(messages, text)
	return join(last(outer, author, 20), last(where(inner, conversation, c[0]), id, 1)), []*tree.Expr{c[0], m[0]}
}

func byAuthor(b *builder) (*tree.Node, []*tree.Expr) {
	n, m := b.scan(messages, id)
	return where(where(n, conversation, parameter), author, tree.NewConst(datum.Int(7), types.Int8)), m
}

func allMessages(b *builder) (*tree.Node, []*tree.Expr) { return b.scan(messages, id, text) }

func (c *chat) request(t testing.TB, build shape, value int64) *storagev1.PlanRequest {
	b := &builder{chat: c, plan: tree.Plan{Version: tree.Version, Params: 1}}
	b.plan.Root, b.plan.Output = build(b)
	encoded, err := b.plan.Encode()
	check(t, err)
	hash := sha256.Sum256(encoded)
	req := &storagev1.PlanRequest{Identity: &catalogv1.Identity{UserId: readtest.User, Role: catalogv1.Role_ROLE_USER},
		PlanId: hash[:], Plan: encoded, Params: datum.Append(nil, datum.Int(value)),
		Form: &storagev1.RowForm{Format: storagev1.RowFormat_ROW_FORMAT_JSON_ARRAYS}}
	for range b.plan.Tables {
		req.Tables = append(req.Tables, &storagev1.PlanTable{UserId: readtest.User, Policies: true})
	}
	return req
}

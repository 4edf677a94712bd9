// Package schema knows what a namespace has: types, tables, indexes, policies, views and topics. It reads them from a server, writes them as SQL, and finds the statements that make
// one schema of another.
package schema

import (
	"slices"
	"strings"
)

// Schema is what a namespace has. Names are compared without regard to case, as the server does.
type Schema struct {
	Namespace string
	// NoUserDDL means that accounts with the role user cannot create or alter tables in the namespace.
	NoUserDDL bool
	Tables    []Table
	Topics    []Topic
	// Views are in the order in which they were made: each may read those before it.
	Views []View
	// Enums are the namespace's own types. ForeignEnums are types of other namespaces, which the schema does not define.
	Enums, ForeignEnums []Enum
}

// Table is a table with all that belongs to it.
type Table struct {
	Name string
	// Kind is user, shared or stream.
	Kind string
	Options
	Columns  []Column
	Indexes  []Index
	Checks   []Check
	Policies []Policy
	// RowSecurity says that the policies count.
	RowSecurity bool
}

// Options are the clauses behind the columns of a table.
type Options struct {
	Access         string `json:"access_level"`
	Storage        string `json:"storage_id"`
	UserStorage    bool   `json:"use_user_storage"`
	Flush          Flush  `json:"flush_policy"`
	PartitionBy    string `json:"partition_by"`
	Partitions     int    `json:"partitions"`
	TTL            int64  `json:"ttl_seconds"`
	Ephemeral      bool   `json:"ephemeral"`
	MaxBuffer      int64  `json:"max_buffer"`
	MaxStreamBytes int64  `json:"max_stream_size_bytes"`
	Compression    string `json:"compression"`
	// DeletedRetention is in hours; nil leaves it to the server.
	DeletedRetention *int64 `json:"deleted_retention_hours"`
	// PositionIndex is the index on _seq.
	PositionIndex bool `json:"-"`
}

// Flush says when rows move to files; 0 means not for this reason.
type Flush struct {
	Rows    int64 `json:"row_limit"`
	Seconds int64 `json:"interval_seconds"`
}

// Column is a column of a table.
type Column struct {
	Name, Type string
	// Default is SQL; empty when there is none.
	Default string
	NotNull bool
	// Key says that the column is part of the primary key, which has its columns in the order of the table.
	Key bool
}

// Index is an index that somebody has asked for.
type Index struct {
	Name string
	// Columns are SQL, with their directions.
	Columns string
	Unique  bool
	// Declared says that CREATE TABLE has the column as UNIQUE: such an index stays as long as the table, under the server's name for it.
	Declared bool
}

// Check is a CHECK constraint. Condition is SQL.
type Check struct{ Name, Condition string }

// View is a query that has a name. The namespace's own tables have no namespace in it.
type View struct{ Name, Query string }

// Policy is a policy of a SHARED table. The namespace's own tables have no namespace in its conditions.
type Policy struct {
	Name, Command, Using, Check string
	Restrictive                 bool
	Roles                       []string
}

// Topic is a topic with its sources.
type Topic struct {
	Name             string
	Partitions       int
	Seconds, MaxSize int64
	Sources          []Source
	// Grantees may consume all messages, whatever they could SELECT.
	Grantees []string
}

// Source is a table whose changes are messages.
type Source struct {
	Table     string `json:"table"`
	Operation string `json:"op"`
	Payload   string `json:"payload"`
	Where     string `json:"where"`
}

// same compares names.
func same(a, b string) bool { return strings.EqualFold(a, b) }

// find returns the element of that name, or nil.
func find[T any](all []T, name func(*T) string, wanted string) *T {
	i := slices.IndexFunc(all, func(t T) bool { return same(name(&t), wanted) })
	if i < 0 {
		return nil
	}
	return &all[i]
}

func (s Schema) table(name string) *Table {
	return find(s.Tables, func(t *Table) string { return t.Name }, name)
}

func (s Schema) topic(name string) *Topic {
	return find(s.Topics, func(t *Topic) string { return t.Name }, name)
}

func (t *Table) column(name string) *Column {
	return find(t.Columns, func(c *Column) string { return c.Name }, name)
}

func (t *Table) index(name string) *Index {
	return find(t.Indexes, func(i *Index) string { return i.Name }, name)
}

func (t *Table) check(name string) *Check {
	return find(t.Checks, func(c *Check) string { return c.Name }, name)
}

func (s Schema) view(name string) *View {
	return find(s.Views, func(v *View) string { return v.Name }, name)
}

func (t *Table) policy(name string) *Policy {
	return find(t.Policies, func(p *Policy) string { return p.Name }, name)
}

// key has the columns of the primary key.
func (t *Table) key() (key []Column) {
	for _, c := range t.Columns {
		if c.Key {
			key = append(key, c)
		}
	}
	return key
}

// Has reports whether there is a table of that name.
func (s Schema) Has(table string) bool { return s.table(table) != nil }

package sqlfront

import (
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// Statement is one parsed statement. The concrete types below are all there are.
type Statement interface {
	// Text is the statement as the user wrote it, without the separating semicolon.
	Text() string
	// Offset is where Text starts in the request, in bytes.
	Offset() int
	// Command names the kind of statement, e.g. "CREATE TABLE".
	Command() string
	// Params is the highest number of its parameters, 0 without any. What looks like one in a string is none.
	Params() int
	// place is the Source that the statement embeds.
	place() Source
}

// Source is embedded in every statement and says where it stands in the request.
type Source struct {
	text   string
	offset int
	params int
	// request is the whole text. resolution is nil outside a database (names.go).
	request    string
	resolution *resolution
}

func (s Source) place() Source { return s }

// Text is the statement as the user wrote it, without the separating semicolon.
func (s Source) Text() string { return s.text }

// Offset is where Text starts in the request, in bytes.
func (s Source) Offset() int { return s.offset }

// Params is the highest number of the statement's parameters, 0 without any.
func (s Source) Params() int { return s.params }

// CreateNamespace is CREATE NAMESPACE [IF NOT EXISTS] name. Namespace is the name as it was written.
type CreateNamespace struct {
	Source
	Namespace   string
	IfNotExists bool
	// Options is the JSON object of WITH (key = value, …), or empty.
	Options string `json:",omitempty"`
}

// AlterNamespace is ALTER NAMESPACE name SET OPTIONS (key = value, …) and SET DESCRIPTION 'text'.
type AlterNamespace struct {
	Source
	Namespace string
	// Options is a JSON object; null takes an option away.
	Options string
}

func (*AlterNamespace) Command() string { return "ALTER NAMESPACE" }

// DropNamespace is DROP NAMESPACE [IF EXISTS] name [CASCADE].
type DropNamespace struct {
	Source
	Namespace string
	IfExists  bool
	Cascade   bool
	// Empty is DROP SCHEMA without CASCADE, which refuses a namespace that has anything.
	Empty bool `json:",omitempty"`
}

// UseNamespace is USE name, USE NAMESPACE name, SET NAMESPACE name.
type UseNamespace struct {
	Source
	Namespace string
}

// ShowNamespaces is SHOW NAMESPACES.
type ShowNamespaces struct{ Source }

// CreateTable is CREATE [USER|SHARED|STREAM] TABLE in both grammars (spec 1.3 and 1.4).
type CreateTable struct {
	Source
	Table ast.Name
	// Written is the table's own name as it was written.
	Written     string
	IfNotExists bool
	// Kind is 0 when the statement names none: SHARED, unless the caller's role decides otherwise.
	Kind catalog.TableKind
	// Keys are the columns with PrimaryKey, in this order; there may be none.
	Columns []ColumnDefinition
	Options catalog.TableOptions
	// Indexes are the constraints that several columns are UNIQUE together.
	Indexes []IndexDefinition
	// Checks are the CHECK constraints, of columns too.
	Checks []CheckDefinition `json:",omitempty"`
	// PositionIndex says whether the table gets the index on _seq; nil: unless it is a STREAM table.
	PositionIndex *bool
	// Access is 0 when the statement does not say; see SeedGrammar.
	Access catalog.AccessLevel
	// SeedGrammar is set when the statement has no WITH clause: a SHARED table is then open to every
	// authenticated user by default, and private otherwise (spec 5.5).
	SeedGrammar bool
	// PartitionBy is the column of PARTITION BY HASH, and Partitions their number; empty and 0 without the clause.
	PartitionBy string
	Partitions  uint32
}

// CheckDefinition is [CONSTRAINT name] CHECK (condition). Name is as it was written, and empty where there is none.
type CheckDefinition struct {
	Name, Condition string
	// Expression is Condition as it was parsed.
	Expression *Expression `json:"-"`
}

// DropTable is DROP [USER|SHARED|STREAM] TABLE [IF EXISTS] name [CASCADE].
type DropTable struct {
	Source
	Table    ast.Name
	IfExists bool
	// Cascade drops the views that read the table, too.
	Cascade bool `json:",omitempty"`
	// Kind is 0 when the statement names none; else the table must be of this kind.
	Kind catalog.TableKind
}

// AuthType is how a user proves who they are.
type AuthType uint8

// The ways of spec 1.12.
const (
	AuthPassword AuthType = iota + 1
	AuthOAuth
	AuthInternal
)

func (a AuthType) String() string {
	return [...]string{"", "password", "oauth", "internal"}[a]
}

// CreateUser is CREATE USER in both grammars (spec 1.12).
type CreateUser struct {
	Source
	User string
	// Quoted: the name is in double quotes and has capital letters. Former versions folded such names.
	Quoted      bool
	IfNotExists bool
	Auth        AuthType
	// Password belongs to AuthPassword.
	Password string
	// AuthData is JSON {"provider","subject"}; it belongs to AuthOAuth and may be empty.
	AuthData string
	// Role is RoleUser when the statement names none.
	Role        catalog.Role
	Email       string
	Metadata    string
	AllowRemote bool
	// StorageMode and StorageID are empty when not given.
	StorageMode, StorageID string
}

// AlterUser is ALTER USER name SET …; fields that are nil stay as they are.
type AlterUser struct {
	Source
	User                   string
	Quoted                 bool // see CreateUser
	Password               *string
	Role                   *catalog.Role
	Email                  *string
	Metadata               *string
	StorageMode, StorageID *string
}

// DropUser is DROP USER [IF EXISTS] name.
type DropUser struct {
	Source
	User     string
	Quoted   bool // see CreateUser
	IfExists bool
}

// RestoreUser is UPDATE system.users SET deleted_at = NULL WHERE user_id|username = 'name'.
type RestoreUser struct {
	Source
	User string
}

// ShowTables is SHOW TABLES [IN [NAMESPACE] name].
type ShowTables struct {
	Source
	// In is empty when the statement names no namespace.
	In string
}

// ShowUsers is SHOW USERS.
type ShowUsers struct{ Source }

// ShowStorages is SHOW STORAGES.
type ShowStorages struct{ Source }

// Describe is DESCRIBE|DESC [TABLE] name [HISTORY].
type Describe struct {
	Source
	Table   ast.Name
	History bool
}

// ShowStats is SHOW STATS FOR TABLE name.
type ShowStats struct {
	Source
	Table ast.Name
}

// ExecuteAs is EXECUTE AS [USER] name, around one statement.
type ExecuteAs struct {
	Source
	User   string
	Quoted bool // see CreateUser
	// UserParam is the number of the parameter that names the user, or 0. Bind sets User from it.
	UserParam int
	Inner     Statement
}

// SubscribeOptions are the OPTIONS of SUBSCRIBE TO; nil means not given.
type SubscribeOptions struct {
	LastRows  *uint64
	BatchSize *uint64
	FromSeq   *uint64
	// View goes with FromSeq: what the client has seen of a table with policies.
	View *string
}

// Subscribe is SUBSCRIBE TO, in both forms; the table form is given as the SELECT it stands for.
type Subscribe struct {
	Source
	Select  *Select
	Options SubscribeOptions
}

// KillLiveQuery is KILL LIVE QUERY 'id'.
type KillLiveQuery struct {
	Source
	ID string
}

// ShowLiveQueries is SHOW LIVE QUERIES.
type ShowLiveQueries struct{ Source }

// Explain is EXPLAIN [ANALYZE] statement.
type Explain struct {
	Source
	Analyze bool
	Inner   Statement
}

// Select is a SELECT, VALUES or WITH … SELECT.
type Select struct {
	Source
	Tree *ast.Tree
	// Declared: a star shows the columns that were declared, without the system columns.
	Declared bool
}

// Insert is INSERT INTO.
type Insert struct {
	Source
	Table ast.Name
	// Columns is nil when the statement lists none.
	Columns []string
	// Rows are the rows of VALUES; a value may be DEFAULT (see IsDefault). Nil when Select is set.
	// Without VALUES and SELECT (DEFAULT VALUES) there is one row without values.
	Rows [][]*ast.Node
	// Select is the query of INSERT … SELECT.
	Select *Select
	// Alias is what the statement calls the table; empty without one.
	Alias string
	// Conflict is nil without ON CONFLICT.
	Conflict *OnConflict
	// Returning is nil without RETURNING.
	Returning []*ast.Node
	Tree      *ast.Tree
}

// Assignment is one column = value of UPDATE … SET.
type Assignment struct {
	Column string
	// Value may be DEFAULT (see IsDefault).
	Value *ast.Node
}

// OnConflict is ON CONFLICT DO NOTHING or DO UPDATE.
type OnConflict struct {
	// Columns or Constraint are its target, if it names one.
	Columns    []string
	Constraint string
	// Update says DO UPDATE, with Sets and Where; else the row that is there stays as it is.
	Update bool
	Sets   []Assignment
	Where  *ast.Node
}

// Change is what UPDATE and DELETE have in common.
type Change struct {
	Table ast.Name
	// Alias is empty without one.
	Alias string
	// With are the queries before the statement, nil without any. From are the tables of FROM or USING.
	With *pg.WithClause
	From []*ast.Node
	// Where is nil when the statement is about all rows.
	Where     *ast.Node
	Returning []*ast.Node
	Tree      *ast.Tree
}

// Update is UPDATE … SET … FROM … WHERE.
type Update struct {
	Source
	Change
	Sets []Assignment
}

// Delete is DELETE FROM … USING … WHERE.
type Delete struct {
	Source
	Change
}

// Truncate is TRUNCATE of one or several tables.
type Truncate struct {
	Source
	Tables []ast.Name
	Tree   *ast.Tree
}

// Begin is BEGIN or START TRANSACTION. Isolation levels are read and mean nothing here: the gateway sends those of PostgreSQL's clients as settings.
type Begin struct {
	Source
	ReadOnly bool
}

// Savepoint is SAVEPOINT, ROLLBACK TO or RELEASE.
type Savepoint struct {
	Source
	Name string
	// Action is the statement's first word.
	Action string
}

// What Savepoint.Action may be. They name the statement to clients, too.
const (
	SavepointSet     = "SAVEPOINT"
	SavepointBack    = "ROLLBACK TO SAVEPOINT"
	SavepointRelease = "RELEASE"
)

// Commit is COMMIT or END.
type Commit struct{ Source }

// Rollback is ROLLBACK or ABORT.
type Rollback struct{ Source }

// Later is a statement that this version recognizes and does not execute.
type Later struct {
	Source
	// Feature names it, e.g. "MERGE".
	Feature string
}

func (*CreateNamespace) Command() string { return "CREATE NAMESPACE" }
func (*DropNamespace) Command() string   { return "DROP NAMESPACE" }
func (*UseNamespace) Command() string    { return "USE" }
func (*ShowNamespaces) Command() string  { return "SHOW NAMESPACES" }
func (*CreateTable) Command() string     { return "CREATE TABLE" }
func (*DropTable) Command() string       { return "DROP TABLE" }
func (*CreateUser) Command() string      { return "CREATE USER" }
func (*AlterUser) Command() string       { return "ALTER USER" }
func (*DropUser) Command() string        { return "DROP USER" }
func (*RestoreUser) Command() string     { return "RESTORE USER" }
func (*ShowTables) Command() string      { return "SHOW TABLES" }
func (*ShowUsers) Command() string       { return "SHOW USERS" }
func (*ShowStorages) Command() string    { return "SHOW STORAGES" }
func (*Describe) Command() string        { return "DESCRIBE" }
func (*ShowStats) Command() string       { return "SHOW STATS" }

// Command names the inner statement: the outer form changes only the user it runs as.
func (s *ExecuteAs) Command() string     { return s.Inner.Command() }
func (*Subscribe) Command() string       { return "SUBSCRIBE" }
func (*ShowLiveQueries) Command() string { return "SHOW LIVE QUERIES" }
func (*KillLiveQuery) Command() string   { return "KILL LIVE QUERY" }
func (*Explain) Command() string         { return "EXPLAIN" }
func (*Select) Command() string          { return "SELECT" }
func (*Insert) Command() string          { return "INSERT" }
func (*Update) Command() string          { return "UPDATE" }
func (*Delete) Command() string          { return "DELETE" }
func (*Truncate) Command() string        { return "TRUNCATE" }
func (*Begin) Command() string           { return "BEGIN" }
func (s *Savepoint) Command() string     { return s.Action }
func (*Commit) Command() string          { return "COMMIT" }
func (*Rollback) Command() string        { return "ROLLBACK" }
func (s *Later) Command() string         { return s.Feature }

package query

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kalamdb/kalamdb-go/internal/config"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/exec"
)

// Defaults of Config. They suit one node of two cores that runs every role.
const (
	defaultStatementTimeout   = 30 * time.Second  // spec 1.1
	defaultTransactionTimeout = 300 * time.Second // spec 1.11
	defaultSlowStatement      = time.Second
	// defaultRowsMax lets programs read what they ask for, as other databases do: the bytes of a result are what costs memory.
	defaultRowsMax = 1_000_000
	// defaultResultBytesMax keeps an answer well below the largest message between roles (128 MiB).
	defaultResultBytesMax = 64 << 20
	// defaultStatementsMax is more than the cores can work on at a time: most statements wait for the
	// disk. What waits beyond it costs a goroutine and its text.
	defaultStatementsMax        = 256
	defaultStatementsWaitingMax = 4096
	defaultSQLBytesMax          = 1 << 20 // spec 1.1
	defaultEngineMemoryBytes    = 512 << 20
	defaultStatementMemoryBytes = 256 << 20
	defaultEngineThreads        = 2
	defaultEngineConnections    = 16
)

// nodeMax is the highest NodeID. Snowflake ids have 1,024 node numbers: the lower half belongs to
// storage nodes, which fill in DEFAULT SNOWFLAKE_ID(), the upper half to query nodes, which compute
// SNOWFLAKE_ID() in statements. So the two never give out the same id.
const (
	nodeMax      = 511
	queryNodeBit = 512
)

// Config of the query role. The zero value works.
type Config struct {
	// Addr is where the role serves; Seeds are storage nodes, one of which must answer; Live is the live node
	// while the catalog names none. Empty means "query", "storage" and "live", the names inside one
	// process.
	Addr  string   `toml:"-"`
	Seeds []string `toml:"-"`
	Live  string   `toml:"-"`
	// NodeID tells nodes apart, 0 to 511.
	NodeID uint16 `toml:"-"`

	StatementTimeout     config.Duration `toml:"statement_timeout" doc:"maximum duration of one statement"`
	TransactionTimeout   config.Duration `toml:"transaction_timeout" doc:"maximum duration of a transaction, from BEGIN to COMMIT"`
	SlowStatement        config.Duration `toml:"slow_statement" doc:"statements that take at least this long are logged, without their values and with a suggested index"`
	RowsMax              uint64          `toml:"rows_max" doc:"maximum number of rows that one statement returns unless it is streamed; a longer result is marked as truncated"`
	ResultBytesMax       int             `toml:"result_bytes_max" doc:"maximum bytes that one request returns unless it is streamed; a larger result is an error"`
	StatementsMax        int             `toml:"statements_max" doc:"maximum number of requests that run concurrently"`
	StatementsWaitingMax int             `toml:"statements_waiting_max" doc:"maximum number of queued requests; further requests are rejected"`
	StalledResultsMax    int             `toml:"stalled_results_max" doc:"maximum number of streamed results that wait for slow clients without counting against statements_max; further ones count against it"`
	SQLBytesMax          int             `toml:"sql_bytes_max" doc:"maximum bytes of SQL text in one request"`
	Engine               string          `toml:"engine" doc:"engine that runs queries: auto, or for diagnosis rows (the row executor only) or duckdb (DuckDB for every part of a plan that it can compute)"`
	StatementMemoryBytes int64           `toml:"statement_memory_bytes" doc:"memory that one statement may use on a query node for sorting, hashing and computed values; one account may use twice as much, and all accounts four times as much"`
	EngineMemoryBytes    int64           `toml:"engine_memory_bytes" doc:"memory limit of the query engine"`
	EngineThreads        int             `toml:"engine_threads" doc:"number of threads of the query engine"`
	EngineConnections    int             `toml:"engine_connections" doc:"maximum number of statements that the query engine runs concurrently"`
	PasswordCost         int             `toml:"password_cost" doc:"bcrypt cost of passwords that are set with SQL; the all-in-one server uses auth.bcrypt_cost instead"`
	RefusedPasswords     string          `toml:"refused_passwords_file" doc:"file of forbidden passwords, one per line; if empty, about 30 common passwords are forbidden"`

	// Settings are shown by system.settings, secrets masked.
	Settings []config.Key `toml:"-"`
	// Now is the clock; nil means time.Now.
	Now func() time.Time `toml:"-"`
	// Logger is used for faults; nil means slog.Default.
	Logger *slog.Logger `toml:"-"`
	// Metrics is where metrics are registered; nil means nowhere.
	Metrics prometheus.Registerer `toml:"-"`
}

// Usual implements config.Section.
func (c Config) Usual() any {
	c, _ = c.withDefaults() // what makes no sense is refused when the role starts
	return c
}

// withDefaults fills in what is zero and refuses what makes no sense.
func (c Config) withDefaults() (Config, error) {
	c.Addr = cmp.Or(c.Addr, "query")
	if len(c.Seeds) == 0 {
		c.Seeds = []string{"storage"}
	}
	c.Live = cmp.Or(c.Live, "live")
	c.StatementTimeout = cmp.Or(c.StatementTimeout, config.Duration(defaultStatementTimeout))
	c.TransactionTimeout = cmp.Or(c.TransactionTimeout, config.Duration(defaultTransactionTimeout))
	c.SlowStatement = cmp.Or(c.SlowStatement, config.Duration(defaultSlowStatement))
	c.RowsMax = cmp.Or(c.RowsMax, defaultRowsMax)
	c.ResultBytesMax = cmp.Or(c.ResultBytesMax, defaultResultBytesMax)
	c.StatementsMax = cmp.Or(c.StatementsMax, defaultStatementsMax)
	c.StatementsWaitingMax = cmp.Or(c.StatementsWaitingMax, defaultStatementsWaitingMax)
	c.SQLBytesMax = cmp.Or(c.SQLBytesMax, defaultSQLBytesMax)
	c.EngineMemoryBytes = cmp.Or(c.EngineMemoryBytes, defaultEngineMemoryBytes)
	c.Engine = cmp.Or(c.Engine, string(exec.ForceNone))
	c.StatementMemoryBytes = cmp.Or(c.StatementMemoryBytes, defaultStatementMemoryBytes)
	c.EngineThreads = cmp.Or(c.EngineThreads, defaultEngineThreads)
	c.EngineConnections = cmp.Or(c.EngineConnections, defaultEngineConnections)
	c.StalledResultsMax = cmp.Or(c.StalledResultsMax, c.StatementsMax)
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.NodeID > nodeMax {
		return c, dberr.New(dberr.InvalidArgument, "node number %d is above %d", c.NodeID, nodeMax)
	}
	if !slices.Contains([]exec.Force{exec.ForceNone, exec.ForceRows, exec.ForceDuckDB}, exec.Force(c.Engine)) {
		return c, dberr.New(dberr.InvalidArgument, "query.engine is %q; it must be auto, rows or duckdb", c.Engine)
	}
	if c.StatementMemoryBytes < 0 || c.StatementTimeout < 0 || c.TransactionTimeout < 0 || c.ResultBytesMax < 0 || c.StatementsMax < 0 || c.StatementsWaitingMax < 0 || c.SQLBytesMax < 0 ||
		c.StalledResultsMax < 0 {
		return c, dberr.New(dberr.InvalidArgument, "the limits of the query role may not be negative")
	}
	return c, nil
}

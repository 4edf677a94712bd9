package storage

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kalamdb/kalamdb-go/internal/config"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/keyring"
	"github.com/kalamdb/kalamdb-go/internal/machine"
	"github.com/kalamdb/kalamdb-go/internal/membership"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftgroup"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftlog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/segment"
)

// Defaults of Config. They suit one node of two cores that runs every role.
const (
	defaultShards        = 8
	defaultRemoteCache   = 4 << 30
	defaultFlushCheck    = time.Second
	defaultFlushWorkers  = 2
	defaultForget        = time.Hour
	defaultHotBytes      = 8 << 30
	defaultUserRetention = 30 * 24 * time.Hour
	defaultAuditRetained = 90 * 24 * time.Hour
	defaultAuditRecords  = 500_000
	defaultRetention     = 24 * time.Hour
	defaultPruneInterval = 10 * time.Minute
	defaultStreamBytes   = 256 << 20
	defaultPlanCache     = 64 << 20
	defaultRowCache      = 64 << 20
	defaultRole          = "storage"
	defaultReplication   = 3
	defaultExpect        = 1
	defaultOfflineAfter  = 3 * time.Second
	defaultReplaceAfter  = 5 * time.Minute
	defaultHeartbeat     = time.Second
	defaultVisibility    = time.Minute
)

// Each of the two caches takes a sixteenth of the memory that the program may use, and at least cacheBytesMin: a read of history that finds its rows
// there takes 0.85 ms instead of 2.1.
const (
	cacheShare    = 16
	cacheBytesMin = 64 << 20
)

// A memtable of the hot store takes a 128th of that memory, within these bounds. An import is a tenth faster with 128 MB than with 64, and two million rows a sixth.
const (
	memTableShare      = 128
	memTableBytesLeast = 64 << 20
	memTableBytesMost  = 128 << 20
)

// A statement may use a sixteenth of that memory, within these bounds. One account gets twice as much, and all accounts
// together twice that, so that no single account can exhaust the node's share.
const (
	statementShare      = 16
	statementBytesLeast = 64 << 20
	statementBytesMost  = 512 << 20
)

// nodeMax is the highest NodeID: the upper half of the snowflake node numbers belongs to query nodes.
const nodeMax = 511

// memTableBytesMin and memTableBytesMax bound the sizes of memtables: Pebble's own limit is 4 GB.
const (
	memTableBytesMin = 64 << 10
	memTableBytesMax = 1 << 30
)

// memTablesMax is how many memtables may wait to be flushed before writers wait for the disk.
const memTablesMax = 4

// Config of the storage role. The zero value works.
type Config struct {
	// Dir holds everything the role stores. Empty means "data".
	Dir string `toml:"-"`
	// FS is the file system; nil means the real one. On another one the catalog, whose library needs
	// real files, lives in a temporary directory and is rebuilt from its log by each start.
	FS vfs.FS `toml:"-"`
	// Addr is where the role serves, RaftAddr where Raft does. Empty means "storage" and Addr + "/raft",
	// the names inside one process.
	Addr     string `toml:"-"`
	RaftAddr string `toml:"-"`
	// AdvertiseAddr and RaftAdvertiseAddr are where other nodes reach Addr and RaftAddr. Empty means the same.
	AdvertiseAddr     string `toml:"-"`
	RaftAdvertiseAddr string `toml:"-"`
	// NodeID tells nodes apart, 0 to 511; it is part of every _seq and SNOWFLAKE_ID(). 0 is for a node that
	// makes its own cluster.
	NodeID uint16 `toml:"-"`

	// Role is how the node registers: "storage", or "allinone" when the process has every role. Empty means storage.
	Role string `toml:"-"`
	// Version is the program's, for people.
	Version string `toml:"-"`
	// Join lists addresses of storage nodes. Empty means that a new node makes its own cluster at once.
	Join []string `toml:"-"`
	// BootstrapExpect is how many new nodes, this one included, make a cluster when none of Join belongs to one.
	// With others in Join it is at least 2: a node alone may have lost its disk.
	BootstrapExpect int `toml:"-"`
	// ReplicationFactor is that of a cluster this node makes: replicas of a group, 1 to 7.
	ReplicationFactor uint32 `toml:"-"`
	// Zone is what may fail together: replicas of a group are spread over zones.
	Zone string `toml:"-"`
	// OfflineAfter without a heartbeat a node is Offline; ReplaceAfter that, its replicas are placed elsewhere.
	OfflineAfter config.Duration `toml:"-"`
	ReplaceAfter config.Duration `toml:"-"`
	// HeartbeatInterval is how often nodes report.
	HeartbeatInterval config.Duration `toml:"-"`

	// Master wraps the cluster key, as a key management service does; nil means the key in MasterKey.
	Master keyring.Master `toml:"-"`

	MasterKey             string          `toml:"master_key" env:"KALAMDB_MASTER_KEY" secret:"true" doc:"key that protects the encryption key of stored secrets and backups: 32 bytes in base64, the same on all storage nodes"`
	MasterKeyFile         string          `toml:"master_key_file" env:"KALAMDB_MASTER_KEY_FILE" fileof:"master_key" doc:"file that contains storage.master_key"`
	PreviousMasterKey     string          `toml:"previous_master_key" env:"KALAMDB_PREVIOUS_MASTER_KEY" secret:"true" doc:"the old master key, needed while you rotate the key"`
	PreviousMasterKeyFile string          `toml:"previous_master_key_file" env:"KALAMDB_PREVIOUS_MASTER_KEY_FILE" fileof:"previous_master_key" doc:"file that contains storage.previous_master_key"`
	BackupPaths           []string        `toml:"backup_paths" doc:"directories allowed for backups, the same on all storage nodes; relative backup paths resolve in the first; if empty, backups in the data directory"`
	Shards                uint32          `toml:"shards" doc:"number of shards, 1 to 1024; it cannot be changed after the cluster is created"`
	CacheBytes            int64           `toml:"cache_bytes" doc:"size of the hot store's block cache; 0 means 1/16 of the machine's memory, at least 64 MiB"`
	MemTableBytes         uint64          `toml:"memtable_bytes" doc:"size of each of the hot store's up to four memtables, 64 KiB to 1 GiB; 0 means 1/128 of the machine's memory, between 64 and 128 MiB"`
	LogMemTableBytes      uint64          `toml:"log_memtable_bytes" doc:"size of each memtable of the Raft log, 64 KiB to 1 GiB; a restart replays up to four"`
	SegmentRows           int             `toml:"segment_rows" doc:"maximum number of rows in a segment that a flush writes, 1 to 65536"`
	SegmentCacheBytes     int64           `toml:"segment_cache_bytes" doc:"size of the cache of decoded segment data; 0 means 1/16 of the machine's memory, at least 64 MiB"`
	RemoteCacheBytes      int64           `toml:"remote_cache_bytes" doc:"size of the local disk cache for files in external storages (CREATE STORAGE)"`
	EndpointsAllowed      []string        `toml:"endpoints_allowed" doc:"hosts and networks allowed for external storages (host, host:port, *.domain, 10.0.0.0/8); if empty, any public address; private addresses must be listed"`
	PathsAllowed          []string        `toml:"paths_allowed" doc:"directories allowed for storages of type filesystem; if empty, any except system directories"`
	FlushCheckInterval    config.Duration `toml:"flush_check_interval" doc:"interval between checks for partitions that are due for a flush"`
	HotBytesMax           int64           `toml:"hot_bytes_max" doc:"disk size of the hot store above which tables are flushed regardless of their flush policies; a negative value means no limit"`
	FlushWorkers          int             `toml:"flush_workers" doc:"number of partitions that a node flushes concurrently"`
	ForgetInterval        config.Duration `toml:"forget_interval" doc:"interval between checks for deleted rows whose retention has ended"`
	ChangeLogRetention    config.Duration `toml:"change_log_retention" doc:"how long the change log keeps changes for subscriptions that resume"`
	PruneInterval         config.Duration `toml:"prune_interval" doc:"interval at which old changes are removed from the change log"`
	TopicVisibility       config.Duration `toml:"topic_visibility_timeout" env:"KALAMDB_TOPIC_VISIBILITY_TIMEOUT_SECS=s,KALAMDB_VISIBILITY_TIMEOUT_SECS=s" doc:"time that a consumer has to acknowledge a topic message before it is delivered again"`
	StreamMemoryBytes     int64           `toml:"stream_memory_bytes" doc:"memory limit for all STREAM tables on the node"`
	StatementMemoryBytes  int64           `toml:"statement_memory_bytes" doc:"memory that one statement may use on a storage node for sorting, hashing and results; 0 means 1/16 of the machine's memory, between 64 and 512 MiB"`
	AccountMemoryBytes    int64           `toml:"account_memory_bytes" doc:"memory that the running statements of one account may use on a storage node; 0 means twice storage.statement_memory_bytes"`
	StatementsMemoryBytes int64           `toml:"statements_memory_bytes" doc:"memory that all running statements may use on a storage node; 0 means twice storage.account_memory_bytes"`
	PlanCacheBytes        int64           `toml:"plan_cache_bytes" doc:"size of the cache of compiled query plans on a storage node"`
	RowCacheBytes         int64           `toml:"row_cache_bytes" doc:"size of the cache of rows and index ranges that queries have recently read; a negative value or less than 2 MiB disables it"`
	UserRetention         string          `toml:"user_retention" doc:"how long a dropped user can be restored before the user's data is erased; a duration of 0s or more"`
	AuditRetention        config.Duration `toml:"audit_retention" doc:"how long audit log records are kept"`
	AuditRecordsMax       uint64          `toml:"audit_records_max" doc:"maximum number of records in each of the two audit logs (admin and access); a record takes about 400 bytes"`
	HeartbeatTimeout      config.Duration `toml:"heartbeat_timeout" doc:"how long a replica waits for its leader before it starts an election"`
	SnapshotInterval      config.Duration `toml:"snapshot_interval" doc:"interval at which a Raft group checks whether to truncate its log"`
	SnapshotThreshold     uint64          `toml:"snapshot_threshold" doc:"number of new entries after which a Raft log is truncated"`
	SnapshotBytes         int64           `toml:"snapshot_bytes" doc:"bytes of new entries after which a Raft log is truncated"`
	TrailingLogs          uint64          `toml:"trailing_logs" doc:"number of entries that are kept when a Raft log is truncated"`

	// Now is the clock; nil means time.Now. Steady is one that does not jump, for how long ago something was heard; nil
	// means Now, as the values of time.Now carry a steady reading too. Rand makes UUIDs and ULIDs; nil means crypto/rand.
	Now    func() time.Time `toml:"-"`
	Steady func() time.Time `toml:"-"`
	Rand   io.Reader        `toml:"-"`
	// Metrics registers the role's metrics; nil means none.
	Metrics prometheus.Registerer `toml:"-"`
	Logger  *slog.Logger          `toml:"-"`

	// userRetention is UserRetention as withDefaults has read it, master and previous are the master keys.
	userRetention    time.Duration
	master, previous keyring.Master
}

// InCluster adds a node's place in its cluster, as its prepared settings have it.
func (c Config) InCluster(m *membership.Config) Config {
	c.Role, c.NodeID, c.Zone = defaultRole, m.NodeID, m.Zone
	c.Addr, c.AdvertiseAddr = m.ListenAddr, m.AdvertiseAddr
	c.RaftAddr, c.RaftAdvertiseAddr = m.RaftListenAddr, m.RaftAdvertiseAddr
	c.Join, c.BootstrapExpect, c.ReplicationFactor = m.Join, m.BootstrapExpect, m.ReplicationFactor
	c.OfflineAfter, c.ReplaceAfter, c.HeartbeatInterval = m.OfflineAfter, m.ReplaceAfter, m.HeartbeatInterval
	return c
}

// Usual implements config.Section.
func (c Config) Usual() any {
	c, _ = c.withDefaults() // what makes no sense is refused when the role starts
	raft := c.raftSettings().Usual()
	c.HeartbeatTimeout, c.SnapshotInterval = config.Duration(raft.HeartbeatTimeout), config.Duration(raft.SnapshotInterval)
	c.SnapshotThreshold, c.SnapshotBytes, c.TrailingLogs = raft.SnapshotThreshold, raft.SnapshotBytes, raft.TrailingLogs
	c.UserRetention = cmp.Or(c.UserRetention, defaultUserRetention.String())
	return c
}

func (c Config) withDefaults() (Config, error) {
	c.Dir, c.Addr = cmp.Or(c.Dir, "data"), cmp.Or(c.Addr, "storage")
	c.RaftAddr = cmp.Or(c.RaftAddr, c.Addr+"/raft")
	c.AdvertiseAddr, c.RaftAdvertiseAddr = cmp.Or(c.AdvertiseAddr, c.Addr), cmp.Or(c.RaftAdvertiseAddr, c.RaftAddr)
	c.Role, c.BootstrapExpect = cmp.Or(c.Role, defaultRole), cmp.Or(c.BootstrapExpect, defaultExpect)
	c.ReplicationFactor = cmp.Or(c.ReplicationFactor, defaultReplication)
	c.OfflineAfter = cmp.Or(c.OfflineAfter, config.Duration(defaultOfflineAfter))
	c.ReplaceAfter = cmp.Or(c.ReplaceAfter, config.Duration(defaultReplaceAfter))
	c.HeartbeatInterval = cmp.Or(c.HeartbeatInterval, config.Duration(defaultHeartbeat))
	c.Shards = cmp.Or(c.Shards, defaultShards)
	c.CacheBytes = cmp.Or(c.CacheBytes, max(machine.Memory()/cacheShare, cacheBytesMin))
	c.MemTableBytes, c.LogMemTableBytes = cmp.Or(c.MemTableBytes, uint64(min(max(machine.Memory()/memTableShare, memTableBytesLeast), memTableBytesMost))), cmp.Or(c.LogMemTableBytes, raftlog.DefaultMemTableBytes)
	c.SegmentCacheBytes = cmp.Or(c.SegmentCacheBytes, max(machine.Memory()/cacheShare, cacheBytesMin))
	c.SegmentRows, c.RemoteCacheBytes = cmp.Or(c.SegmentRows, segment.RowsMax), cmp.Or(c.RemoteCacheBytes, defaultRemoteCache)
	c.FlushCheckInterval = cmp.Or(c.FlushCheckInterval, config.Duration(defaultFlushCheck))
	c.HotBytesMax, c.FlushWorkers = cmp.Or(c.HotBytesMax, defaultHotBytes), cmp.Or(c.FlushWorkers, defaultFlushWorkers)
	c.ForgetInterval, c.ChangeLogRetention = cmp.Or(c.ForgetInterval, config.Duration(defaultForget)), cmp.Or(c.ChangeLogRetention, config.Duration(defaultRetention))
	c.PruneInterval, c.AuditRetention = cmp.Or(c.PruneInterval, config.Duration(defaultPruneInterval)), cmp.Or(c.AuditRetention, config.Duration(defaultAuditRetained))
	c.StreamMemoryBytes, c.AuditRecordsMax = cmp.Or(c.StreamMemoryBytes, defaultStreamBytes), cmp.Or(c.AuditRecordsMax, defaultAuditRecords)
	c.TopicVisibility = cmp.Or(c.TopicVisibility, config.Duration(defaultVisibility))
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Steady == nil {
		c.Steady = c.Now
	}
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Shards > shardmap.Slots {
		return c, dberr.New(dberr.InvalidArgument, "shards = %d: at most %d are possible", c.Shards, shardmap.Slots)
	}
	if err := errors.Join(c.limitStatements(), checkMemTable("memtable_bytes", c.MemTableBytes), checkMemTable("log_memtable_bytes", c.LogMemTableBytes)); err != nil {
		return c, err
	}
	c.userRetention = defaultUserRetention
	if c.UserRetention != "" {
		var err error
		if c.userRetention, err = time.ParseDuration(c.UserRetention); err != nil || c.userRetention < 0 {
			return c, dberr.New(dberr.InvalidArgument, "storage.user_retention = %q: it must be a duration of at least 0s, such as 720h", c.UserRetention)
		}
	}
	if err := c.checkRanges(); err != nil {
		return c, err
	}
	err := c.readMasterKeys()
	return c, err
}

// checkRanges refuses settings whose values are impossible.
func (c *Config) checkRanges() error {
	if c.FlushWorkers < 1 || c.FlushCheckInterval < 0 || c.ForgetInterval < 0 || c.SegmentCacheBytes < 0 {
		return dberr.New(dberr.InvalidArgument, "storage.flush_workers = %d, flush_check_interval = %s, forget_interval = %s, segment_cache_bytes = %d: none may be negative",
			c.FlushWorkers, time.Duration(c.FlushCheckInterval), time.Duration(c.ForgetInterval), c.SegmentCacheBytes)
	}
	if c.RemoteCacheBytes < 0 || c.AuditRetention < 0 || c.TopicVisibility < 0 {
		return dberr.New(dberr.InvalidArgument, "storage.remote_cache_bytes = %d, audit_retention = %s, topic_visibility_timeout = %s: none may be negative", c.RemoteCacheBytes,
			time.Duration(c.AuditRetention), time.Duration(c.TopicVisibility))
	}
	if c.SegmentRows < 1 || c.SegmentRows > segment.RowsMax {
		return dberr.New(dberr.InvalidArgument, "storage.segment_rows = %d: it must be 1 to %d", c.SegmentRows, segment.RowsMax)
	}
	if c.NodeID > nodeMax {
		return dberr.New(dberr.InvalidArgument, "node id %d is above %d", c.NodeID, nodeMax)
	}
	if len(c.Join) > 0 && c.NodeID == 0 {
		return dberr.New(dberr.InvalidArgument, "a storage node that joins others (cluster.join) needs a node id of its own, 1 to %d (cluster.node_id)", nodeMax)
	}
	for _, p := range c.BackupPaths {
		if !filepath.IsAbs(p) {
			return dberr.New(dberr.InvalidArgument, "storage.backup_paths: %q is not absolute", p)
		}
	}
	return nil
}

func (c *Config) readMasterKeys() (err error) {
	if c.master, err = masterKey(c.Master, c.MasterKey, "master_key"); err == nil {
		c.previous, err = masterKey(nil, c.PreviousMasterKey, "previous_master_key")
	}
	return err
}

// masterKey is the one given, or the one that a setting has; nil when there is none.
func masterKey(given keyring.Master, text, setting string) (keyring.Master, error) {
	if given != nil || text == "" {
		return given, nil
	}
	m, err := keyring.Local(text)
	if err != nil {
		return nil, dberr.New(dberr.InvalidArgument, "storage.%s: %w", setting, err)
	}
	return m, nil
}

// limitStatements applies the defaults of the memory that query plans may use.
func (c *Config) limitStatements() error {
	c.StatementMemoryBytes = cmp.Or(c.StatementMemoryBytes, min(max(machine.Memory()/statementShare, statementBytesLeast), statementBytesMost))
	c.AccountMemoryBytes = cmp.Or(c.AccountMemoryBytes, 2*c.StatementMemoryBytes)
	c.StatementsMemoryBytes = cmp.Or(c.StatementsMemoryBytes, 2*c.AccountMemoryBytes)
	c.PlanCacheBytes, c.RowCacheBytes = cmp.Or(c.PlanCacheBytes, defaultPlanCache), cmp.Or(c.RowCacheBytes, defaultRowCache)
	if min(c.StatementMemoryBytes, c.AccountMemoryBytes, c.StatementsMemoryBytes, c.PlanCacheBytes) < 0 {
		return dberr.New(dberr.InvalidArgument, "storage.statement_memory_bytes = %d, account_memory_bytes = %d, statements_memory_bytes = %d, plan_cache_bytes = %d: none may be negative",
			c.StatementMemoryBytes, c.AccountMemoryBytes, c.StatementsMemoryBytes, c.PlanCacheBytes)
	}
	return nil
}

func checkMemTable(setting string, bytes uint64) error {
	if bytes < memTableBytesMin || bytes > memTableBytesMax {
		return dberr.New(dberr.InvalidArgument, "storage.%s = %d: it must be %d to %d", setting, bytes, memTableBytesMin, memTableBytesMax)
	}
	return nil
}

func (c *Config) raftSettings() raftgroup.Settings {
	return raftgroup.Settings{HeartbeatTimeout: time.Duration(c.HeartbeatTimeout), SnapshotInterval: time.Duration(c.SnapshotInterval),
		SnapshotThreshold: c.SnapshotThreshold, SnapshotBytes: c.SnapshotBytes, TrailingLogs: c.TrailingLogs}
}

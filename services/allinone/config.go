package allinone

import (
	"cmp"
	"io"
	"path/filepath"

	"github.com/kalamdb/kalamdb-go/internal/config"
	"github.com/kalamdb/kalamdb-go/internal/host"
	"github.com/kalamdb/kalamdb-go/internal/membership"
	"github.com/kalamdb/kalamdb-go/internal/telemetry"
	"github.com/kalamdb/kalamdb-go/services/gateway"
	"github.com/kalamdb/kalamdb-go/services/live"
	"github.com/kalamdb/kalamdb-go/services/query"
	"github.com/kalamdb/kalamdb-go/services/storage"
)

// Config is the whole server's configuration. Each section is the settings of one role or concern; see
// internal/config for how files, variables and flags name the keys.
type Config struct {
	Server    Server            `toml:"server"`
	Cluster   Cluster           `toml:"cluster"`
	Storage   Storage           `toml:"storage"`
	Query     query.Config      `toml:"query"`
	Live      live.Config       `toml:"live"`
	RateLimit gateway.RateLimit `toml:"rate_limit"`
	Security  gateway.Security  `toml:"security"`
	Auth      Auth              `toml:"auth"`
	WebSocket gateway.WebSocket `toml:"websocket"`
	Logging   host.Logging      `toml:"logging"`
}

// Sections are all of them: a file for this program holds nothing else.
var Sections = []string{"server", "cluster", "storage", "query", "live", "rate_limit", "security", "auth", "websocket", "logging"}

// Server adds the number of the node.
type Server struct {
	host.Server
	NodeID uint16 `toml:"node_id" doc:"alias of cluster.node_id for a single server"`
}

// Storage adds the place of the data to the storage role's settings.
type Storage struct {
	DataPath string `toml:"data_path" env:"KALAMDB_DATA_DIR" doc:"directory in which the server stores all its data"`
	storage.Config
}

// Auth adds root's first password to the gateway's settings.
type Auth struct {
	gateway.Auth
	InitialDatabase  string `toml:"initial_database" env:"KALAMDB_INITIAL_DATABASE" doc:"database that is created at the first start, as by CREATE DATABASE"`
	RootAllowRemote  bool   `toml:"root_allow_remote" doc:"let root log in from other machines; applies only when root is created"`
	RootPasswordFile string `toml:"root_password_file" env:"KALAMDB_ROOT_PASSWORD_FILE" fileof:"root_password" doc:"file that contains auth.root_password"`
	RootPassword     string `toml:"root_password" env:"KALAMDB_ROOT_PASSWORD" secret:"true" doc:"initial password of root; if empty, the server generates one"`
}

// Defaults are the settings of a server that nobody configured.
func Defaults() Config {
	g := gateway.Defaults()
	return Config{
		Server:    Server{Server: host.DefaultServer()},
		Storage:   Storage{DataPath: "./data"},
		RateLimit: g.RateLimit, Security: g.Security, WebSocket: g.WebSocket,
		Auth:    Auth{Auth: g.Auth},
		Logging: host.DefaultLogging(),
	}
}

// roles expands the configuration into one for each role.
func (c *Config) roles(version string, tel *telemetry.Telemetry) (storage.Config, live.Config, query.Config, gateway.Config) {
	s, l, q := c.Storage.Config, c.Live, c.Query
	s.Dir, s.NodeID, s.Role, s.Version = c.Storage.DataPath, cmp.Or(c.Cluster.NodeID, c.Server.NodeID), "allinone", version
	q.NodeID, q.PasswordCost, q.Settings = s.NodeID, c.Auth.BcryptCost, config.Keys(c)
	g := gateway.Config{RateLimit: c.RateLimit, Security: c.Security, Auth: c.Auth.Auth, WebSocket: c.WebSocket,
		Listen: gateway.ListenAt(&c.Server.Server), DrainDelay: c.Server.DrainDelay, Version: version}
	g.Listen.OpsAddr = gateway.NoListener // the process serves operations, for all roles
	s.Logger, l.Logger, q.Logger, g.Logger = tel.Logger, tel.Logger, tel.Logger, tel.Logger
	s.Metrics, l.Metrics, q.Metrics, g.Metrics = tel.Registry, tel.Registry, tel.Registry, tel.Registry
	return s, l, q, g
}

// root says how the user root is made.
func (c *Config) root(out io.Writer) membership.RootConfig {
	return membership.RootConfig{AllowRemote: c.Auth.RootAllowRemote, Password: c.Auth.RootPassword, Cost: c.Auth.BcryptCost, Out: out,
		Database: c.Auth.InitialDatabase, File: filepath.Join(c.Storage.DataPath, RootPasswordFile)}
}

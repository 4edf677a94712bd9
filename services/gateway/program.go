package gateway

import (
	"context"
	"fmt"
	"os"

	"github.com/kalamdb/kalamdb-go/internal/host"
	"github.com/kalamdb/kalamdb-go/internal/membership"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	"github.com/kalamdb/kalamdb-go/internal/telemetry"
)

// settings are the sections a gateway reads.
type settings struct {
	version string

	Server    host.Server       `toml:"server"`
	Cluster   membership.Config `toml:"cluster"`
	RateLimit RateLimit         `toml:"rate_limit"`
	Security  Security          `toml:"security"`
	Auth      authSettings      `toml:"auth"`
	WebSocket WebSocket         `toml:"websocket"`
	Logging   host.Logging      `toml:"logging"`
}

// authSettings adds root's first password.
type authSettings struct {
	Auth
	RootPassword     string `toml:"root_password" env:"KALAMDB_ROOT_PASSWORD" secret:"true" doc:"initial password of root; if empty, the server generates one"`
	RootPasswordFile string `toml:"root_password_file" env:"KALAMDB_ROOT_PASSWORD_FILE" fileof:"root_password" doc:"file that contains auth.root_password"`
	InitialDatabase  string `toml:"initial_database" env:"KALAMDB_INITIAL_DATABASE" doc:"database that is created at the first start, as by CREATE DATABASE"`
	RootAllowRemote  bool   `toml:"root_allow_remote" doc:"let root log in from other machines; applies only when root is created"`
	RootPasswordOut  string `toml:"root_password_out" doc:"file to which kalamdb-gateway writes a generated root password, readable only by its owner"`
}

// Program is a gateway as a process of its own.
func Program(version string) host.Program {
	g := Defaults()
	s := &settings{version: version, Server: host.DefaultServer(), Cluster: membership.Defaults(), Logging: host.DefaultLogging(),
		RateLimit: g.RateLimit, Security: g.Security, WebSocket: g.WebSocket, Auth: authSettings{Auth: g.Auth, RootPasswordOut: "root-password"}}
	return host.Program{Name: "kalamdb-gateway", Version: s.version, Settings: s, Server: &s.Server, Logging: &s.Logging,
		Own: []string{"cluster", "rate_limit", "security", "auth", "websocket", "logging"}, Roles: s.roles, OwnOperations: true}
}

func (s *settings) roles(_ context.Context, tel *telemetry.Telemetry) ([]host.Role, error) {
	if err := s.Cluster.Prepare("gateway"); err != nil {
		return nil, err
	}
	s.Cluster.ReachedBy(s.Server)
	network, err := s.Cluster.Network("gateway")
	if err != nil {
		return nil, err
	}
	membership.RegisterMetrics(tel.Registry, network)
	var node *Gateway
	load := func() uint64 { return node.Load() }
	m := membership.NewMember(&s.Cluster, network, "gateway", s.version, load, tel.Logger)
	role := host.NewLazy("gateway", func() (host.Role, error) {
		c := Config{RateLimit: s.RateLimit, Security: s.Security, Auth: s.Auth.Auth, WebSocket: s.WebSocket,
			Listen: ListenAt(&s.Server), Seeds: s.Cluster.Join, ServerID: m.ServerID(), Version: s.version, DrainDelay: s.Server.DrainDelay,
			Logger: tel.Logger, Metrics: tel.Registry}
		node = New(c, network, rpcnet.TCP{})
		return &greeting{node, s.version}, nil
	})
	root := membership.NewRoot(membership.RootConfig{AllowRemote: s.Auth.RootAllowRemote, Password: s.Auth.RootPassword, File: s.Auth.RootPasswordOut,
		Cost: s.Auth.BcryptCost, Out: os.Stdout, Database: s.Auth.InitialDatabase}, m.Catalog())
	return []host.Role{m.Enter(), root, role, m.Announce()}, nil
}

// greeting tells where clients may connect.
type greeting struct {
	*Gateway
	version string
}

// Greeting is printed when the gateway serves.
func (g *greeting) Greeting() string {
	return fmt.Sprintf("KalamDB %s is ready: %s.", g.version, g.Addresses())
}

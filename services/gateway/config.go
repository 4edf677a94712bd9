package gateway

import (
	"cmp"
	"crypto/rand"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kalamdb/kalamdb-go/internal/authn"
	"github.com/kalamdb/kalamdb-go/internal/config"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/host"
)

// Where the role listens when the settings do not say: this machine only.
const (
	defaultHTTPAddr = "127.0.0.1:8080"
	defaultGRPCAddr = "127.0.0.1:8081"
	defaultOpsAddr  = "127.0.0.1:8082"
	// DefaultPGPort is the usual port of PostgreSQL's protocol.
	DefaultPGPort = "8083"
	// NoListener as an address switches a listener off.
	NoListener = "none"
)

// Listen says where the role serves clients.
type Listen struct {
	HTTPAddr string `toml:"http_addr" env:"KALAMDB_HTTP_ADDR" doc:"address of HTTP and WebSocket"`
	GRPCAddr string `toml:"grpc_addr" env:"KALAMDB_GRPC_ADDR" doc:"address of gRPC and Arrow Flight SQL, or none"`
	// PGAddr is where PostgreSQL's protocol is served; empty means nowhere. On DefaultPGPort the gateway does without it when another program has the
	// port: servers that were told of their other ports only stand beside each other on many machines.
	PGAddr string `toml:"-"`
	// PGSocket is a folder in which PostgreSQL's protocol is served by a Unix socket as well, named by the port of PGAddr; empty means none.
	PGSocket string `toml:"-"`
	// TLSCertFile and TLSKeyFile are what clients are shown, on all ports but that of operations; empty means no TLS.
	TLSCertFile string `toml:"-"`
	TLSKeyFile  string `toml:"-"`
	// ACMENames are the names for which such a certificate comes by itself from the authority at ACMEDirectory, which may write to ACMEContact. Empty means that
	// none is asked.
	ACMENames     []string `toml:"-"`
	ACMEDirectory string   `toml:"-"`
	ACMEContact   string   `toml:"-"`
	OpsAddr       string   `toml:"ops_addr" env:"KALAMDB_OPS_ADDR" doc:"address of metrics, readiness and pprof, or none"`
	PublicOrigin  string   `toml:"public_origin" doc:"what clients reach the server as, e.g. https://db.example"`
}

// ListenAt is what the settings of a program say.
func ListenAt(s *host.Server) Listen {
	return Listen{HTTPAddr: s.HTTPAddr(), GRPCAddr: s.GRPCAddr(), PGAddr: s.PGAddr(), PGSocket: s.PGSocket, OpsAddr: s.OpsAddr(),
		TLSCertFile: s.TLSCertFile, TLSKeyFile: s.TLSKeyFile, ACMENames: s.ACMENames, ACMEDirectory: s.ACMEDirectory, ACMEContact: s.ACMEContact,
		PublicOrigin: s.PublicOrigin}
}

// RateLimit are the limits of spec 3.8 and 5.6. Zero switches a limit off, except for messages,
// subscriptions and body bytes, where it means the usual value. Defaults has the usual values of all.
type RateLimit struct {
	QueriesPerSec           int             `toml:"max_queries_per_sec" doc:"maximum SQL requests per second for one user; 0 means no limit"`
	ServiceQueriesPerSec    int             `toml:"max_service_queries_per_sec" doc:"maximum SQL requests per second for one account with the role service, dba or system; never lower than the limit for users; 0 means no limit"`
	MessagesPerSec          int             `toml:"max_messages_per_sec" doc:"maximum messages per second on one WebSocket"`
	SubscriptionsMax        int             `toml:"max_subscriptions_per_user" doc:"maximum open subscriptions of one user on one gateway"`
	ServiceSubscriptionsMax int             `toml:"max_subscriptions_per_service" doc:"maximum open subscriptions of one account with the role service, dba or system; never lower than the limit for users"`
	PGConnectionsMax        int             `toml:"max_pg_connections_per_user" doc:"maximum PostgreSQL connections of one user"`
	ServicePGConnectionsMax int             `toml:"max_pg_connections_per_service" doc:"maximum PostgreSQL connections of one account with the role service, dba or system; never lower than the limit for users"`
	PGSessionBytesMax       int             `toml:"max_pg_session_bytes" doc:"memory of one gateway for the cursors, unsent results and prepared statements of PostgreSQL connections; one account can use half of it, and one connection a quarter"`
	LoginsPerIPPerSec       int             `toml:"max_auth_requests_per_ip_per_sec" env:"KALAMDB_RATE_LIMIT_AUTH_REQUESTS_PER_IP_PER_SEC" doc:"maximum login attempts per second from one IP address; 0 means no limit"`
	SignUpsPerIPPerHour     int             `toml:"max_signups_per_ip_per_hour" doc:"maximum self sign-ups per hour from one IP address; 0 means no limit"`
	SignUpsPerHour          int             `toml:"max_signups_per_hour" doc:"maximum self sign-ups per hour on one gateway; 0 means no limit"`
	ConnectionsPerIP        int             `toml:"max_connections_per_ip" doc:"maximum open connections from one IP address; 0 means no limit"`
	RequestsPerIPPerSec     int             `toml:"max_requests_per_ip_per_sec" doc:"maximum requests per second from one IP address; 0 means no limit"`
	BodyBytesMax            int64           `toml:"request_body_limit_bytes" doc:"maximum size of an HTTP request body"`
	BanFor                  config.Duration `toml:"ban_duration" doc:"how long an IP address that keeps exceeding the limits is blocked; 0s disables blocking"`
}

// What accounts and addresses may do when the settings do not say. Honest clients stay below: the limits keep one that runs wild from
// taking the server from all others.
const (
	// defaultQueriesPerSec is what a script reaches that sends one statement after the other, say to import a user's history.
	defaultQueriesPerSec = 1000
	// defaultServiceQueriesPerSec is more than a node of two cores answers: a product's backend is the server's only client.
	defaultServiceQueriesPerSec = 10_000
	// defaultMessagesPerSec: a client that comes back opens all subscriptions of its socket (100) at once and asks each for a batch.
	defaultMessagesPerSec = 250
	// defaultSubscriptionsMax is some ten on one screen, in several tabs, on several devices.
	defaultSubscriptionsMax = 200
	// defaultServiceSubscriptionsMax is a tenth of what a live node serves.
	defaultServiceSubscriptionsMax = 10_000
	// defaultPGConnectionsMax is a user's tools and scripts, each with a pool, defaultServicePGConnectionsMax a backend of many processes.
	defaultPGConnectionsMax        = 200
	defaultServicePGConnectionsMax = 10_000
	// defaultPGSessionBytesMax lets one connection keep two results of the largest size (query.result_bytes_max).
	defaultPGSessionBytesMax = 512 << 20
	// defaultConnectionsPerIP and defaultRequestsPerIPPerSec are an office or a backend behind one address: all people of the one, all users of the other.
	defaultConnectionsPerIP    = 5000
	defaultRequestsPerIPPerSec = 10_000
	// defaultSignUpsPerIPPerHour allows for a household and a few names that are taken. defaultSignUpsPerHour keeps
	// password hashing below a tenth of one core when sign-ups come from many addresses.
	defaultSignUpsPerIPPerHour = 10
	defaultSignUpsPerHour      = 1000
)

// Security are the settings that decide who may speak to the server.
type Security struct {
	CORSOrigins     []string `toml:"cors_allowed_origins" doc:"web origins that can call the API from a browser; if empty, a server that listens only on loopback allows localhost pages"`
	TrustedProxies  []string `toml:"trusted_proxy_ranges" env:"KALAMDB_TRUSTED_PROXY_RANGES" doc:"IP addresses and CIDR ranges of reverse proxies whose forwarded client addresses are trusted"`
	StrictWSOrigin  bool     `toml:"strict_ws_origin_check" doc:"reject WebSocket clients that send no Origin header"`
	MessageBytesMax int      `toml:"max_grpc_message_size" doc:"maximum size of a gRPC request message, in bytes"`
}

// Auth are the settings of accounts and tokens.
type Auth struct {
	JWTSecret        string          `toml:"jwt_secret" env:"KALAMDB_JWT_SECRET" secret:"true" doc:"key that signs tokens, the same on all gateways; at least 32 bytes unless the server listens only on loopback; if empty, a single server generates one"`
	JWTSecretFile    string          `toml:"jwt_secret_file" env:"KALAMDB_JWT_SECRET_FILE" fileof:"jwt_secret" doc:"file that contains auth.jwt_secret"`
	JWTLifetime      config.Duration `toml:"jwt_expiry" env:"KALAMDB_JWT_EXPIRY_HOURS=h" doc:"lifetime of access tokens; refresh tokens last seven times as long"`
	BcryptCost       int             `toml:"bcrypt_cost" doc:"bcrypt cost of new password hashes"`
	MaxFailures      int             `toml:"max_failed_logins" doc:"number of failed logins after which an account is locked; a negative value disables locking"`
	LockFor          config.Duration `toml:"lock_duration" doc:"how long an account stays locked after too many failed logins"`
	AllowRemoteSetup bool            `toml:"allow_remote_setup" env:"KALAMDB_ALLOW_REMOTE_SETUP" doc:"allow POST /v1/api/auth/setup from other machines"`
	AllowSignUp      bool            `toml:"allow_signup" doc:"let anyone create an account with the role user at /v1/api/auth/signup"`
	CookieSecure     bool            `toml:"cookie_secure" env:"KALAMDB_COOKIE_SECURE" doc:"mark the login cookies as Secure, so that browsers send them only over HTTPS"`
	OIDC             []string        `toml:"oidc" doc:"login providers, each as \"name issuer audience [type=kind] [device_client=id]\", \"google client-id\", \"github client-id\" or \"azure tenant-id application-id\""`
	OIDCSecrets      []string        `toml:"oidc_secrets" secret:"true" doc:"client secrets of the providers, each after the provider's name, as in \"google GOCSPX-…\""`
	OIDCSecretsFile  string          `toml:"oidc_secrets_file" fileof:"oidc_secrets" doc:"file that contains auth.oidc_secrets, one per line"`
	LoginRedirects   []string        `toml:"login_redirects" doc:"URLs to which a browser can be redirected after a provider login"`
	CreateAccounts   bool            `toml:"auto_create_users_from_provider" doc:"create an account with the role user at a person's first provider login"`
	RotateRefresh    bool            `toml:"rotate_refresh_tokens" doc:"make the refresh tokens of password logins single-use, like those of provider logins; enable it unless clients of the first release log in"`
	DisableBasic     bool            `toml:"disable_basic" doc:"reject Basic authentication on HTTP, WebSocket and gRPC; the login route still accepts passwords"`
}

// WebSocket are the timeouts of sockets.
type WebSocket struct {
	ClientTimeout config.Duration `toml:"client_timeout" env:"KALAMDB_WEBSOCKET_CLIENT_TIMEOUT_SECS=s" doc:"how long a WebSocket client can be silent before it is disconnected"`
	AuthTimeout   config.Duration `toml:"auth_timeout" env:"KALAMDB_WEBSOCKET_AUTH_TIMEOUT_SECS=s" doc:"time that a new WebSocket client has to authenticate"`
	SocketsMax    int             `toml:"sockets_max" doc:"maximum open WebSockets on one gateway"`
	DrainTime     config.Duration `toml:"drain_time" doc:"period over which a stopping gateway closes its WebSockets and subscriptions"`
}

// Config of the gateway role. The zero value serves this machine on the usual ports without rate limits;
// Defaults adds those.
type Config struct {
	Listen    Listen    `toml:"listen"`
	RateLimit RateLimit `toml:"rate_limit"`
	Security  Security  `toml:"security"`
	Auth      Auth      `toml:"auth"`
	WebSocket WebSocket `toml:"websocket"`

	// Seeds are storage nodes, one of which must answer; Query and Live are the nodes of these roles while the
	// catalog names none. Empty means "storage", "query" and "live", the names inside one process.
	Seeds []string `toml:"-"`
	Query string   `toml:"-"`
	Live  string   `toml:"-"`
	// ServerID is this process in the catalog's list of nodes; empty when it belongs to no cluster.
	ServerID string `toml:"-"`
	// DrainDelay is how long the gateway goes on serving after it has said that it is not ready any more: load
	// balancers need a while to notice.
	DrainDelay config.Duration `toml:"-"`
	// Version and BuildDate are shown by /health.
	Version   string `toml:"-"`
	BuildDate string `toml:"-"`

	Now    func() time.Time `toml:"-"`
	Logger *slog.Logger     `toml:"-"`
	// Metrics is where metrics are registered, and what /metrics shows; nil means a registry of its own.
	Metrics *prometheus.Registry `toml:"-"`
}

// Defaults are the settings of a server that meets strangers.
func Defaults() Config {
	return Config{
		Listen: Listen{HTTPAddr: defaultHTTPAddr, GRPCAddr: defaultGRPCAddr, OpsAddr: defaultOpsAddr},
		RateLimit: RateLimit{QueriesPerSec: defaultQueriesPerSec, ServiceQueriesPerSec: defaultServiceQueriesPerSec, MessagesPerSec: defaultMessagesPerSec,
			SubscriptionsMax: defaultSubscriptionsMax, ServiceSubscriptionsMax: defaultServiceSubscriptionsMax,
			PGConnectionsMax: defaultPGConnectionsMax, ServicePGConnectionsMax: defaultServicePGConnectionsMax, LoginsPerIPPerSec: 20,
			PGSessionBytesMax:   defaultPGSessionBytesMax,
			SignUpsPerIPPerHour: defaultSignUpsPerIPPerHour, SignUpsPerHour: defaultSignUpsPerHour,
			ConnectionsPerIP: defaultConnectionsPerIP, RequestsPerIPPerSec: defaultRequestsPerIPPerSec, BodyBytesMax: 10 << 20, BanFor: config.Duration(300 * time.Second)},
		Security: Security{MessageBytesMax: defaultMessageBytes},
		Auth: Auth{JWTLifetime: config.Duration(24 * time.Hour), BcryptCost: authn.PasswordCost, MaxFailures: 5,
			LockFor: config.Duration(15 * time.Minute), LoginRedirects: []string{"http://127.0.0.1:8787/callback"}},
		WebSocket: WebSocket{ClientTimeout: config.Duration(10 * time.Second), AuthTimeout: config.Duration(3 * time.Second),
			SocketsMax: 50_000},
	}
}

// defaultMessageBytes is the largest command the storage role logs.
const defaultMessageBytes = 64 << 20

func (c Config) withDefaults() (Config, error) {
	c.Listen.HTTPAddr = cmp.Or(c.Listen.HTTPAddr, defaultHTTPAddr)
	c.Listen.GRPCAddr = cmp.Or(c.Listen.GRPCAddr, defaultGRPCAddr)
	c.Listen.OpsAddr = cmp.Or(c.Listen.OpsAddr, defaultOpsAddr)
	c.Query = cmp.Or(c.Query, "query")
	c.Live = cmp.Or(c.Live, "live")
	if c.Security.MessageBytesMax == 0 {
		c.Security.MessageBytesMax = defaultMessageBytes
	}
	c.RateLimit = c.RateLimit.withDefaults()
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	if len(c.Seeds) > 0 && c.Auth.JWTSecret == "" {
		return c, dberr.New(dberr.InvalidArgument,
			"auth.jwt_secret is not set: gateways of a cluster need the same one, as each must accept the tokens of the others")
	}
	if len(c.Seeds) == 0 {
		c.Seeds = []string{"storage"}
	}
	if c.Auth.JWTSecret == "" && local(c.Listen.HTTPAddr) && local(c.Listen.GRPCAddr) {
		c.Auth.JWTSecret = rand.Text() + rand.Text() // tokens then end with the process
	}
	return c, c.validate()
}

// withDefaults sees to it that a service may do what a user may: files written before services had limits of their own raise theirs too.
func (r RateLimit) withDefaults() RateLimit {
	r.SubscriptionsMax, r.ServiceSubscriptionsMax = slots(r.SubscriptionsMax, defaultSubscriptionsMax, r.ServiceSubscriptionsMax, defaultServiceSubscriptionsMax)
	r.PGConnectionsMax, r.ServicePGConnectionsMax = slots(r.PGConnectionsMax, defaultPGConnectionsMax, r.ServicePGConnectionsMax, defaultServicePGConnectionsMax)
	if r.PGSessionBytesMax <= 0 {
		r.PGSessionBytesMax = defaultPGSessionBytesMax
	}
	if r.QueriesPerSec == 0 {
		r.ServiceQueriesPerSec = 0
	} else if r.ServiceQueriesPerSec > 0 {
		r.ServiceQueriesPerSec = max(r.ServiceQueriesPerSec, r.QueriesPerSec)
	}
	return r
}

// slots are what a user and a service may have open: zero is the usual number, a negative one no limit.
func slots(user, usualUser, service, usualService int) (ofUser, ofService int) {
	user, service = cmp.Or(user, usualUser), cmp.Or(service, usualService)
	if user < 0 {
		return user, user
	}
	if service > 0 {
		service = max(service, user)
	}
	return user, service
}

func (c Config) validate() error {
	for _, addr := range []string{c.Listen.HTTPAddr, c.Listen.GRPCAddr} { // PostgreSQL's protocol takes no tokens
		if !local(addr) && len(c.Auth.JWTSecret) < authn.SecretBytesMin {
			return dberr.New(dberr.InvalidArgument,
				"auth.jwt_secret must have at least %d bytes (it has %d) to serve %s, which other machines can reach",
				authn.SecretBytesMin, len(c.Auth.JWTSecret), addr)
		}
	}
	r := c.RateLimit
	if r.QueriesPerSec < 0 || r.ServiceQueriesPerSec < 0 || r.LoginsPerIPPerSec < 0 || r.SignUpsPerIPPerHour < 0 || r.SignUpsPerHour < 0 ||
		r.ConnectionsPerIP < 0 || r.RequestsPerIPPerSec < 0 || r.BodyBytesMax < 0 || r.BanFor < 0 {
		return dberr.New(dberr.InvalidArgument, "the settings of rate_limit may not be negative")
	}
	if c.DrainDelay < 0 || c.WebSocket.DrainTime < 0 {
		return dberr.New(dberr.InvalidArgument, "the times of draining may not be negative")
	}
	return nil
}

// local reports whether only this machine can reach an address. Names without a port are listeners
// inside the process.
func local(addr string) bool {
	if addr == NoListener {
		return true
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil || strings.EqualFold(host, "localhost") {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}

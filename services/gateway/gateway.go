// Package gateway is the gateway role: the only one that clients reach. It authenticates, admits and
// routes; rows pass through as bytes. It keeps no state but caches, open streams and counters.
package gateway

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	pb "github.com/apache/arrow-go/v18/arrow/flight/gen/flight"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/kalamdb/kalamdb-go/internal/audit"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/pause"
	"github.com/kalamdb/kalamdb-go/internal/router"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	"github.com/kalamdb/kalamdb-go/internal/telemetry"
	clusterv1 "github.com/kalamdb/kalamdb-go/proto/cluster/v1"
	kalamv1 "github.com/kalamdb/kalamdb-go/proto/kalam/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/acmecert"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/appender"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/auth"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/clusterhealth"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/edge"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/export"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/flightsql"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/grpcapi"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/limit"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/liveclient"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/pgwire"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/provider"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/querypool"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/rest"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/signin"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/ws"
)

// Gateway is the role. Make it with New, then Start.
type Gateway struct {
	cfg             Config
	inside, outside rpcnet.Network
	proxies         edge.Proxies
	metrics         *metrics
	certificate     certificate           // nil: no TLS
	ordered         *acmecert.Certificate // the same, if it comes by itself

	router  *router.Router
	pool    *querypool.Pool
	query   grpc.ClientConnInterface // the pool behind auth's guard
	auth    *auth.Service
	signIn  *signin.Flow
	audit   *audit.Log
	guard   *limit.Guard
	perUser *limit.Statements
	live    *liveclient.Client
	appends *appender.Joiner
	sockets *ws.Handler
	calls   *grpcapi.Follower
	api     *grpcapi.Server
	rest    *rest.API
	flights *flightsql.Server

	http, ops *edge.Server
	grpc      *rpcnet.Server
	pg        *pgwire.Server // nil when it is not served
	ready     atomic.Bool
	readiness readiness
	loaded    atomic.Pointer[liveclient.Client] // live, for those who ask while the role starts
	failed    chan struct{}
	watched   chan struct{} // closed when the goroutine behind failed has ended
}

// drainMax bounds Stop when its context does not: clients that will not finish are cut.
const drainMax = 15 * time.Second

// New makes the role. Other roles are reached on the inside network, clients come by the outside one.
func New(cfg Config, inside, outside rpcnet.Network) *Gateway {
	g := &Gateway{cfg: cfg, inside: inside, outside: outside, failed: make(chan struct{})}
	g.readiness.g = g
	return g
}

// Name is the role's name.
func (g *Gateway) Name() string { return "gateway" }

// Start returns when the role serves. A storage node must be up: accounts come from there.
func (g *Gateway) Start(ctx context.Context) error {
	if err := g.start(ctx); err != nil {
		return errors.Join(err, g.Stop(context.WithoutCancel(ctx)))
	}
	return nil
}

func (g *Gateway) start(ctx context.Context) (err error) {
	if g.cfg, err = g.cfg.withDefaults(); err != nil {
		return err
	}
	if g.proxies, err = edge.ParseProxies(g.cfg.Security.TrustedProxies); err != nil {
		return err
	}
	if g.metrics, err = newMetrics(g.cfg.Metrics); err != nil {
		return err
	}
	if err := g.readCertificate(); err != nil {
		return err
	}
	if err := g.identify(ctx); err != nil {
		return err
	}
	if err := g.build(ctx); err != nil {
		return err
	}
	if g.ordered != nil {
		g.ordered.Load(ctx, g.router.View())
	}
	if err := g.listen(ctx); err != nil {
		return err
	}
	g.serve()
	if g.ordered != nil {
		g.ordered.Start(ctx) // its authority connects to the server
	}
	return nil
}

// shortLifetime is the token lifetime below which the gateway warns: the unit is probably wrong.
const shortLifetime = 10 * time.Second

// identify starts what knows accounts.
func (g *Gateway) identify(ctx context.Context) error {
	a := g.cfg.Auth
	if life := time.Duration(a.JWTLifetime); life != 0 && life < shortLifetime {
		g.cfg.Logger.WarnContext(ctx, "auth.jwt_expiry is so short that tokens may expire before they are used; 24h is usual", "jwt_expiry", life)
	}
	way := router.New(router.Config{Network: g.inside, Seeds: g.cfg.Seeds, Logger: g.cfg.Logger})
	providers, err := provider.New(a.OIDC, a.OIDCSecrets, g.cfg.Now)
	if err != nil {
		return err
	}
	if err := providers.RegisterMetrics(g.cfg.Metrics); err != nil {
		return err
	}
	g.audit = audit.New(audit.Config{Catalog: way.View().Client(), Reads: way.View().Reads, Logger: g.cfg.Logger, Now: g.cfg.Now})
	service, err := auth.New(auth.Config{Providers: providers, CreateAccounts: a.CreateAccounts, RotateRefresh: a.RotateRefresh,
		Secret: []byte(a.JWTSecret), AccessLifetime: time.Duration(a.JWTLifetime),
		BcryptCost: a.BcryptCost, MaxFailures: a.MaxFailures, LockFor: time.Duration(a.LockFor),
		AllowRemoteSetup: a.AllowRemoteSetup, DetachName: g.detachName,
		AdmitLogin: func(client netip.Addr) error { return g.guard.Login(client) }, // made before anybody is served
		Audit:      g.audit, Logger: g.cfg.Logger, Now: g.cfg.Now}, way.View())
	if err != nil {
		return err
	}
	if err := way.Start(ctx); err != nil {
		return err
	}
	g.router = way
	g.pool = querypool.New(querypool.Config{Nodes: way, Catalog: way.View().State, Addr: g.cfg.Query, Now: g.cfg.Now})
	g.query = service.Guard(g.pool)
	service.Start(ctx)
	g.audit.Start(ctx)
	g.auth = service
	g.signIn, err = signin.New(signin.Config{Auth: service, Providers: providers, Redirects: a.LoginRedirects, Secret: []byte(a.JWTSecret), Now: g.cfg.Now})
	return err
}

// detachName has the query role free the name of an erased account.
func (g *Gateway) detachName(ctx context.Context, user string) error {
	_, err := queryv1.NewQueryServiceClient(g.query).DetachName(ctx, &queryv1.DetachNameRequest{UserId: user})
	return err
}

// build makes the protocols.
func (g *Gateway) build(ctx context.Context) error {
	r := g.cfg.RateLimit
	g.guard = limit.NewGuard(limit.GuardConfig{RequestsPerSecond: r.RequestsPerIPPerSec, LoginsPerSecond: r.LoginsPerIPPerSec,
		Connections: r.ConnectionsPerIP, Ban: time.Duration(r.BanFor), Now: g.cfg.Now, Logger: g.cfg.Logger})
	g.perUser = limit.NewStatements(r.QueriesPerSec, r.ServiceQueriesPerSec, g.cfg.Now)
	g.live = liveclient.New(liveclient.Config{Nodes: g.router, Addr: g.cfg.Live, Planner: queryv1.NewQueryServiceClient(g.query), Secret: []byte(g.cfg.Auth.JWTSecret),
		Logger: g.cfg.Logger, Now: g.cfg.Now})
	if err := g.live.Start(ctx); err != nil {
		return err
	}
	g.loaded.Store(g.live)
	if err := observeNodes(g.cfg.Metrics, g.live, g.pool); err != nil {
		return err
	}
	g.appends = appender.NewJoiner(queryv1.NewQueryServiceClient(g.query), func() appender.Tables { return g.router.View().State() })
	slots := limit.NewSlots("subscriptions per user (rate_limit.max_subscriptions_per_user)", r.SubscriptionsMax).
		OfServices("subscriptions per service account (rate_limit.max_subscriptions_per_service)", r.ServiceSubscriptionsMax)
	g.sockets = ws.New(ws.Config{AuthTimeout: time.Duration(g.cfg.WebSocket.AuthTimeout),
		ClientTimeout: time.Duration(g.cfg.WebSocket.ClientTimeout), MessagesPerSecond: r.MessagesPerSec,
		SocketsMax:     g.cfg.WebSocket.SocketsMax,
		AllowedOrigins: g.cfg.Security.CORSOrigins, LocalPage: g.localPages(), StrictOrigin: g.cfg.Security.StrictWSOrigin, DisableBasic: g.cfg.Auth.DisableBasic, ClusterID: g.router.View().State().ClusterID,
		DrainTime:  time.Duration(g.cfg.WebSocket.DrainTime),
		RemoteAddr: func(r *http.Request) netip.Addr { return edge.Client(r.Context()) },
		Logger:     g.cfg.Logger, Registerer: g.cfg.Metrics, Now: g.cfg.Now},
		ws.Deps{Auth: socketAuth{g.auth}, Planner: queryv1.NewQueryServiceClient(g.query), Live: g.live, Subscriptions: slots, Appends: g.appends})
	g.calls = &grpcapi.Follower{Auth: g.auth, Query: queryv1.NewQueryServiceClient(g.query), Live: g.live, Subscriptions: slots}
	g.api = grpcapi.New(grpcapi.Config{Auth: g.auth, Query: g.query, Follower: g.calls, Catalog: g.router.View(), PerUser: g.perUser, Logger: g.cfg.Logger})
	g.flights = flightsql.New(flightsql.Config{Auth: g.auth, Query: g.query, Follower: g.calls, Guard: g.guard, PerUser: g.perUser,
		Secret: []byte(g.cfg.Auth.JWTSecret), Logger: g.cfg.Logger, Now: g.cfg.Now})
	return g.sockets.Start(ctx)
}

// listen takes the addresses; nothing is served yet.
func (g *Gateway) listen(ctx context.Context) error {
	if addr := g.cfg.Listen.OpsAddr; addr != NoListener {
		l, err := g.outside.Listen(addr)
		if err != nil {
			return dberr.New(dberr.Unavailable, "listen for operations: %w", err)
		}
		g.ops = edge.NewServer(l, nil, telemetry.Operations(g.cfg.Metrics, g.Ready), g.cfg.Logger)
	}
	if err := errors.Join(g.listenGRPC(), g.listenPG(ctx)); err != nil {
		return err
	}
	l, err := g.outside.Listen(g.cfg.Listen.HTTPAddr)
	if err != nil {
		return dberr.New(dberr.Unavailable, "listen for HTTP: %w", err)
	}
	g.http = edge.NewServer(g.guard.Listener(l, g.proxies.Trusts), g.listenerTLS(), g.handler(), g.cfg.Logger)
	return nil
}

// handler routes HTTP requests. Everything passes the guard first.
func (g *Gateway) handler() http.Handler {
	g.rest = rest.New(rest.Config{Auth: g.auth, Accounts: g.registrar(), SignIn: g.signIn, Query: queryv1.NewQueryServiceClient(g.query), Guard: g.guard, PerUser: g.perUser, Appends: g.appends,
		BodyBytesMax: g.cfg.RateLimit.BodyBytesMax, DisableBasic: g.cfg.Auth.DisableBasic, CookieSecure: g.cfg.Auth.CookieSecure,
		PublicOrigin: g.cfg.Listen.PublicOrigin, Version: g.cfg.Version, BuildDate: g.cfg.BuildDate, Logger: g.cfg.Logger,
		Now: g.cfg.Now, Observe: g.metrics.observeHTTP, Audit: g.audit,
		Export: export.New(export.Config{Query: flight.NewFlightServiceClient(g.query), Tables: g.tables, Now: g.cfg.Now}),
		Cluster: &rest.Cluster{Client: clusterv1.NewClusterServiceClient(g.router.Catalog()), ID: g.router.View().State().ClusterID, GRPCPort: g.grpcPort(),
			Self: clusterhealth.Self{ServerID: g.cfg.ServerID, Version: g.cfg.Version, BuildDate: g.cfg.BuildDate}}})
	mux := http.NewServeMux()
	mux.Handle("/v1/ws", g.sockets)
	mux.Handle("/ws", g.sockets)
	mux.Handle("/", edge.CORS{Origins: g.cfg.Security.CORSOrigins, Local: g.localPages(), Logger: g.cfg.Logger}.Wrap(g.rest))
	return edge.Recover(g.cfg.Logger, edge.Guard(edge.Identify(g.proxies, g.guard, rest.Refuse, mux)))
}

// registrar creates the accounts of backends' users, and of people who sign up.
func (g *Gateway) registrar() *auth.Registrar {
	r := g.cfg.RateLimit
	return &auth.Registrar{Auth: g.auth, Query: queryv1.NewQueryServiceClient(g.query), SelfSignUp: g.cfg.Auth.AllowSignUp,
		PerAddress: limit.NewHourlyRate("sign-ups from one address (rate_limit.max_signups_per_ip_per_hour)", r.SignUpsPerIPPerHour, g.cfg.Now),
		Total:      limit.NewHourlyRate("sign-ups (rate_limit.max_signups_per_hour)", r.SignUpsPerHour, g.cfg.Now)}
}

// localPages finds requests of this machine's own pages, when only this machine is served.
func (g *Gateway) localPages() func(*http.Request) bool {
	if !local(g.cfg.Listen.HTTPAddr) {
		return nil
	}
	return edge.FromLocalPage
}

// tables are those there are.
func (g *Gateway) tables() []*catalog.Table {
	return slices.Collect(maps.Values(g.router.View().State().Tables))
}

const (
	// grpcStreamsMax bounds the calls one connection has at once: connections are shared, and a
	// subscription is a call.
	grpcStreamsMax = 4096
	// grpcHeaderBytesMax is far above a token.
	grpcHeaderBytesMax = 16 << 10
	grpcSetupTimeout   = 5 * time.Second
	// grpcPing finds dead clients; grpcPingMin is how often clients may ask for a sign of life.
	grpcPing    = 30 * time.Second
	grpcPingMin = 10 * time.Second
)

func (g *Gateway) listenGRPC() error {
	if g.cfg.Listen.GRPCAddr == NoListener {
		return nil
	}
	door := &grpcapi.Door{Auth: g.auth, Guard: g.guard, Proxies: g.proxies, DisableBasic: g.cfg.Auth.DisableBasic,
		Open:   map[string]bool{flightsql.HandshakeMethod: true},
		Logger: g.cfg.Logger, Observe: g.metrics.observeGRPC}
	server, err := rpcnet.NewServer(g.outside, g.cfg.Listen.GRPCAddr, rpcnet.ServerOptions{Logger: g.cfg.Logger,
		Unary: []grpc.UnaryServerInterceptor{door.Unary}, Stream: []grpc.StreamServerInterceptor{g.reportClusterID, door.Stream},
		GRPC: []grpc.ServerOption{
			grpc.Creds(g.guard.Credentials(g.grpcCredentials(), g.proxies.Trusts)),
			grpc.MaxRecvMsgSize(g.cfg.Security.MessageBytesMax), grpc.MaxConcurrentStreams(grpcStreamsMax),
			grpc.MaxHeaderListSize(grpcHeaderBytesMax), grpc.ConnectionTimeout(grpcSetupTimeout),
			grpc.KeepaliveParams(keepalive.ServerParameters{Time: grpcPing}),
			grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: grpcPingMin, PermitWithoutStream: true}),
		}})
	if err != nil {
		return dberr.New(dberr.Unavailable, "listen for gRPC: %w", err)
	}
	grpcapi.Register(server.Registrar(), &kalamv1.KalamService_ServiceDesc, g.api)
	grpcapi.Register(server.Registrar(), &pb.FlightService_ServiceDesc, g.flights)
	g.grpc = server
	return nil
}

func (g *Gateway) serve() {
	if g.ops != nil {
		g.ops.Serve()
	}
	if g.grpc != nil {
		g.grpc.Serve()
	}
	if g.pg != nil {
		g.pg.Serve()
	}
	g.http.Serve()
	g.watched = make(chan struct{})
	go func() { // ends when the HTTP server does, at the latest in Stop
		defer close(g.watched)
		<-g.http.Done()
		if g.http.Err() != nil {
			g.ready.Store(false)
		}
		close(g.failed)
	}()
	g.ready.Store(true)
}

// Failed is closed when the role no longer serves; Err says why.
func (g *Gateway) Failed() <-chan struct{} { return g.failed }

// Err is valid once Failed is closed; nil after Stop.
func (g *Gateway) Err() error { return g.http.Err() }

// HTTPAddr is where HTTP and WebSocket are served.
func (g *Gateway) HTTPAddr() net.Addr { return g.http.Addr() }

// GRPCAddr is where gRPC and Flight SQL are served, nil when they are not.
func (g *Gateway) GRPCAddr() net.Addr {
	if g.grpc == nil {
		return nil
	}
	return g.grpc.Addr()
}

// OpsAddr is where metrics and readiness are served, nil when they are not.
func (g *Gateway) OpsAddr() net.Addr {
	if g.ops == nil {
		return nil
	}
	return g.ops.Addr()
}

// Addresses names where clients reach the role, for people.
func (g *Gateway) Addresses() string {
	text := fmt.Sprintf("HTTP and WebSocket on %s, gRPC and Flight SQL on %s", g.HTTPAddr(), g.GRPCAddr())
	if g.pg != nil {
		text += ", PostgreSQL's protocol"
		for i, a := range g.pg.Addrs() {
			text += []string{" on ", " and "}[min(i, 1)] + a.String()
		}
	}
	if g.certificate != nil {
		text += ", all with TLS"
	}
	return text
}

// Load is the number of subscriptions, for the node's reports. It may be called at any time.
func (g *Gateway) Load() uint64 {
	if g == nil || g.loaded.Load() == nil {
		return 0
	}
	_, open, _ := g.loaded.Load().Stats()
	return uint64(open)
}

// Stop leaves the load balancers and gives them the drain delay to notice, closes WebSockets with 1001 and
// subscriptions resumably, lets requests finish until ctx ends, and cuts the rest.
func (g *Gateway) Stop(ctx context.Context) error {
	delay := time.Duration(g.cfg.DrainDelay)
	if !g.ready.Swap(false) {
		delay = 0 // nobody was sent here
	}
	if end, ok := ctx.Deadline(); ok {
		delay = min(delay, time.Until(end)/2)
	}
	_ = pause.For(ctx, delay) // what follows is bounded by ctx
	if g.ordered != nil {
		g.ordered.Stop()
	}
	ctx, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	var hangingUp sync.WaitGroup
	var pgErr error
	if g.pg != nil {
		hangingUp.Go(func() { pgErr = g.pg.Stop(ctx) })
	}
	hangingUp.Go(func() { g.stopGRPC(ctx) }) // first: whose subscription ends comes back on a new connection, to another gateway
	errs := g.endSubscriptions(ctx)
	errs = append(errs, g.stopListeners(ctx)...)
	if g.appends != nil {
		g.appends.Stop(ctx) // a part that was taken is written
	}
	hangingUp.Wait()
	errs = append(errs, pgErr)
	if g.auth != nil {
		g.auth.Stop()
		g.audit.Stop(ctx)
	}
	if g.router != nil {
		g.router.Stop()
	}
	return errors.Join(errs...)
}

// endSubscriptions ends those of all protocols side by side, spread over the drain time.
func (g *Gateway) endSubscriptions(ctx context.Context) (errs []error) {
	var draining sync.WaitGroup
	if g.calls != nil {
		draining.Go(func() { g.calls.Drain(ctx, time.Duration(g.cfg.WebSocket.DrainTime)) })
	}
	if g.sockets != nil {
		errs = append(errs, g.sockets.Stop(ctx))
	}
	draining.Wait()
	if g.live != nil {
		errs = append(errs, g.live.Stop(ctx)) // ends those that were under way to another live node
	}
	return errs
}

// stopGRPC returns when no call runs any more.
func (g *Gateway) stopGRPC(ctx context.Context) {
	if g.grpc != nil {
		g.api.EndSessions()
		g.grpc.Stop(ctx)
		g.api.Wait()
		g.flights.Wait()
	}
}

func (g *Gateway) stopListeners(ctx context.Context) (errs []error) {
	if g.http != nil {
		g.rest.EndPolls()
		errs = append(errs, g.http.Stop(ctx))
	}
	if g.watched != nil {
		<-g.watched
	}
	if g.ops != nil {
		errs = append(errs, g.ops.Stop(ctx))
	}
	return errs
}

// socketAuth gives WebSockets sessions that end when the account changes.
type socketAuth struct{ auth *auth.Service }

func (a socketAuth) Bearer(ctx context.Context, token string, remote netip.Addr) (ws.Session, error) {
	return a.hold(a.auth.Bearer(ctx, token, remote))
}

func (a socketAuth) Basic(ctx context.Context, user, password string, remote netip.Addr) (ws.Session, error) {
	return a.hold(a.auth.Basic(ctx, user, password, remote))
}

func (a socketAuth) hold(sess auth.Session, err error) (ws.Session, error) {
	if err != nil {
		return ws.Session{}, err
	}
	w := a.auth.Watch(sess)
	return ws.Session{Identity: sess.Identity, ExpiresAt: sess.ExpiresAt, Done: w.Done(),
		Confirm: func(ctx context.Context) { a.auth.Confirm(ctx, w) }, Release: func() { a.auth.Release(w) }}, nil
}

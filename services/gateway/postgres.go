package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"syscall"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/limit"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/pgdoor"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/pgwire"
)

// listenPG takes the addresses of PostgreSQL's protocol.
func (g *Gateway) listenPG(ctx context.Context) error {
	if g.cfg.Listen.PGAddr == "" {
		return nil
	}
	listeners, err := g.listenersPG(ctx)
	if err != nil || len(listeners) == 0 {
		return err
	}
	var certificate func() *tls.Certificate
	if g.certificate != nil {
		certificate = g.certificate.Current
	}
	r := g.cfg.RateLimit
	connections := limit.NewSlots("connections of one user by PostgreSQL's protocol (rate_limit.max_pg_connections_per_user)", r.PGConnectionsMax).
		OfServices("connections of one service account by PostgreSQL's protocol (rate_limit.max_pg_connections_per_service)", r.ServicePGConnectionsMax)
	g.pg = pgwire.New(pgwire.Config{Auth: g.auth, Query: g.query, Follower: g.calls, Catalog: g.router.View(), Guard: g.guard, PerUser: g.perUser, Connections: connections,
		Certificate: certificate, MessageBytesMax: g.cfg.Security.MessageBytesMax, SessionBytesMax: r.PGSessionBytesMax,
		Logger: g.cfg.Logger, Observe: g.metrics.observePG}, listeners...)
	return g.metrics.countPG(g.pg.Connections)
}

// listenersPG opens the port, unless Listen.PGAddr says that the gateway does without it, and the Unix socket.
func (g *Gateway) listenersPG(ctx context.Context) (listeners []net.Listener, err error) {
	addr := g.cfg.Listen.PGAddr
	_, port, _ := net.SplitHostPort(addr)
	l, err := g.outside.Listen(addr)
	switch {
	case errors.Is(err, syscall.EADDRINUSE) && port == DefaultPGPort:
		g.cfg.Logger.Warn("PostgreSQL's protocol is not served: another program has its port; choose another with server.pg_port", "address", addr)
		return nil, nil
	case err != nil:
		return nil, dberr.New(dberr.Unavailable, "listen for PostgreSQL's protocol (server.pg_port): %w", err)
	}
	listeners = append(listeners, g.guard.Listener(l, g.proxies.Trusts))
	if g.cfg.Listen.PGSocket == "" {
		return listeners, nil
	}
	_, port, _ = net.SplitHostPort(l.Addr().String()) // 0 was any
	socket, err := pgdoor.ListenUnix(ctx, g.cfg.Listen.PGSocket, port)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return append(listeners, socket), nil
}

// PGAddr is where PostgreSQL's protocol is served, nil when it is not.
func (g *Gateway) PGAddr() net.Addr {
	if g.pg == nil {
		return nil
	}
	return g.pg.Addrs()[0]
}

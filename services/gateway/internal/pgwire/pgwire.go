// Package pgwire serves PostgreSQL's protocol, version 3: psql, drivers and tools log in with the accounts of the other protocols, and each user
// finds their own rows.
//
// The way of a statement: conn.go reads messages; simple.go and extended.go make a portal of them (a statement with its parameters); run.go hands the
// portal to the query role, to a transaction when one is open, and writes the rows as they come (rows.go, cell.go). The codecs of messages are pgproto3's.
//
// The package reads no SQL. The query role says what a text is (prepare.go), and computes the effect of SET, BEGIN, DECLARE and the like (session.go).
//
// It is one package because all files work on the state of one connection.
package pgwire

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"google.golang.org/grpc"

	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rawsocket"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/auth"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/edge"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/grpcapi"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/limit"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/pgdoor"
)

// Config holds what the server stands on.
type Config struct {
	Auth  *auth.Service
	Query grpc.ClientConnInterface
	// Follower runs subscriptions.
	Follower *grpcapi.Follower
	// Catalog knows how many gateways there are.
	Catalog *catalogview.View
	Guard   *limit.Guard
	PerUser *limit.Statements
	// Connections are those that accounts may have open.
	Connections *limit.Slots
	// Certificate is what clients are shown; nil when there is no TLS.
	Certificate func() *tls.Certificate
	// MessageBytesMax bounds a client's message.
	MessageBytesMax int
	// SessionBytesMax bounds what all connections keep in memory; see memory.go.
	SessionBytesMax int
	Logger          *slog.Logger
	// Observe is told of every statement that ended.
	Observe func(command string, err error, took time.Duration)
}

// Server serves its listeners. Make it with New, then Serve.
type Server struct {
	cfg       Config
	door      *pgdoor.Door
	listeners []net.Listener
	query     queryv1.QueryServiceClient
	sessions  queryv1.SessionServiceClient
	flights   flight.FlightServiceClient

	// ctx ends when the connections are to be cut.
	ctx context.Context //nolint:containedctx // the server's life
	cut context.CancelFunc
	// running are the goroutines: those that accept, and one for each connection.
	running sync.WaitGroup

	advisory advisoryLocks
	memory   memoryBudget

	mu       sync.Mutex // guards what follows
	stopping bool
	conns    map[uint32]*conn // by the number that cancel requests name
}

// New makes a server for listeners, at least one.
func New(cfg Config, listeners ...net.Listener) *Server {
	s := &Server{cfg: cfg, listeners: listeners, query: queryv1.NewQueryServiceClient(cfg.Query), flights: flight.NewFlightServiceClient(cfg.Query),
		sessions: queryv1.NewSessionServiceClient(cfg.Query), conns: map[uint32]*conn{}, advisory: advisoryLocks{held: map[string]*advisoryLock{}},
		memory: memoryBudget{most: cfg.SessionBytesMax, accounts: map[string]int{}}}
	s.ctx, s.cut = context.WithCancel(context.Background())
	s.door = &pgdoor.Door{Auth: cfg.Auth, Guard: cfg.Guard, Connections: cfg.Connections, Certificate: cfg.Certificate, Cancel: s.cancel, Logger: cfg.Logger}
	return s
}

// Addrs are where it listens.
func (s *Server) Addrs() (all []net.Addr) {
	for _, l := range s.listeners {
		all = append(all, l.Addr())
	}
	return all
}

// Connections is the number of those that are open.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// acceptPause is how long the server waits when it cannot accept, say for lack of file handles.
const acceptPause = 50 * time.Millisecond

// Serve accepts connections in the background until Stop.
func (s *Server) Serve() {
	for _, l := range s.listeners {
		s.running.Go(func() { s.accept(l) })
	}
}

func (s *Server) accept(l net.Listener) {
	for {
		nc, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			s.cfg.Logger.Warn("a PostgreSQL connection was not accepted", "error", err)
			select {
			case <-time.After(acceptPause):
			case <-s.ctx.Done():
			}
			continue
		}
		s.running.Go(func() { s.serve(nc) })
	}
}

func (s *Server) serve(nc net.Conn) {
	c := newConn(s, rawsocket.New(nc), limit.AddrOf(nc.RemoteAddr()))
	defer func() { _ = nc.Close() }()
	if !s.enter(c) {
		return
	}
	defer s.leave(c)
	defer c.close()
	defer func() { // a fault ends this connection alone, as it does for the other protocols
		if p := recover(); p != nil {
			_ = edge.Fault(s.ctx, s.cfg.Logger, "PostgreSQL", p) // its end is all that the client hears
		}
	}()
	c.serve()
}

// enter gives a connection its number.
func (s *Server) enter(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.stopping {
		var random [8]byte
		_, _ = rand.Read(random[:]) // never fails
		c.number, c.secret = binary.BigEndian.Uint32(random[:4])>>1, random[4:]
		if _, taken := s.conns[c.number]; !taken && c.number != 0 {
			s.conns[c.number] = c
			return true
		}
	}
	return false
}

func (s *Server) leave(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c.number)
}

// cancel ends the statement that a connection runs, for a client that knows its secret.
func (s *Server) cancel(number uint32, secret []byte) {
	s.mu.Lock()
	c := s.conns[number]
	s.mu.Unlock()
	if c != nil {
		c.cancelStatement(secret)
	}
}

// Stop accepts no more, lets statements and open transactions finish until ctx ends, and cuts the rest.
func (s *Server) Stop(ctx context.Context) error {
	var err error
	for _, l := range s.listeners {
		err = errors.Join(err, l.Close())
	}
	s.mu.Lock()
	s.stopping = true
	for _, c := range s.conns {
		c.stop()
	}
	s.mu.Unlock()
	ended := make(chan struct{})
	go func() { // ends with the connections, which are cut below at the latest
		s.running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-ctx.Done():
	}
	s.cut()
	<-ended
	if err != nil && !errors.Is(err, net.ErrClosed) {
		return dberr.New(dberr.Internal, "stop listening for PostgreSQL's protocol: %w", err)
	}
	return nil
}

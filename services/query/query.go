// Package query is the query role: it parses, binds, plans and executes SQL. It keeps no state but
// caches; rows are read from and written to the storage role.
package query

import (
	"context"
	"errors"
	"time"

	flightv1 "github.com/apache/arrow-go/v18/arrow/flight/gen/flight"

	"github.com/kalamdb/kalamdb-go/internal/audit"
	"github.com/kalamdb/kalamdb-go/internal/authn"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	"github.com/kalamdb/kalamdb-go/internal/router"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	"github.com/kalamdb/kalamdb-go/internal/snowflake"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	clusterv1 "github.com/kalamdb/kalamdb-go/proto/cluster/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/account"
	"github.com/kalamdb/kalamdb-go/services/query/internal/admission"
	"github.com/kalamdb/kalamdb-go/services/query/internal/clusteradmin"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ddl"
	"github.com/kalamdb/kalamdb-go/services/query/internal/dml"
	"github.com/kalamdb/kalamdb-go/services/query/internal/engine"
	"github.com/kalamdb/kalamdb-go/services/query/internal/exec"
	"github.com/kalamdb/kalamdb-go/services/query/internal/fleet"
	"github.com/kalamdb/kalamdb-go/services/query/internal/listing"
	"github.com/kalamdb/kalamdb-go/services/query/internal/maintenance"
	"github.com/kalamdb/kalamdb-go/services/query/internal/pgcatalog"
	"github.com/kalamdb/kalamdb-go/services/query/internal/rowpolicy"
	"github.com/kalamdb/kalamdb-go/services/query/internal/session"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/statement"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storageclient"
	"github.com/kalamdb/kalamdb-go/services/query/internal/subscriptionplan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
	"github.com/kalamdb/kalamdb-go/services/query/internal/topics"
)

// callers are the roles that may call: a statement carries the identity that a gateway has verified.
var callers = []string{"gateway"}

// open are the methods for other roles: live nodes read the system tables that are subscribed to, and can run no statement.
var open = map[string][]string{queryv1.QueryService_ReadSystemTable_FullMethodName: {"live"}}

// Query is the role. Make it with New, then Start.
type Query struct {
	cfg     Config
	network rpcnet.Network
	started time.Time

	router        *router.Router
	view          *catalogview.View
	engine        *engine.Engine
	long          *longwork.Queue // has the turns of statements that take long
	gate          *admission.Gate
	metrics       *metrics
	tables        *systemtable.Tables
	executor      *statement.Executor
	sessions      *session.Service
	subscriptions *subscriptionplan.Planner
	streams       *dml.RowStreams
	topics        *topics.Topics
	audit         *audit.Log
	refused       authn.PasswordList
	server        *rpcnet.Server
}

// New makes the role on a network.
func New(cfg Config, network rpcnet.Network) *Query { return &Query{cfg: cfg, network: network} }

// Name is the role's name.
func (q *Query) Name() string { return "query" }

// Start returns when the role serves. The storage role must be up: the first copy of the catalog comes
// from there.
func (q *Query) Start(ctx context.Context) error {
	err := q.start(ctx)
	if err != nil {
		return errors.Join(err, q.Stop(ctx))
	}
	return nil
}

func (q *Query) start(ctx context.Context) (err error) {
	if q.cfg, err = q.cfg.withDefaults(); err != nil {
		return err
	}
	q.started = q.cfg.Now()
	q.router = router.New(router.Config{Network: q.network, Seeds: q.cfg.Seeds, Logger: q.cfg.Logger})
	if err := q.router.Start(ctx); err != nil {
		return err
	}
	q.view = q.router.View()
	if err := q.build(); err != nil {
		return err
	}
	q.audit.Start(ctx)
	return q.serve()
}

// build makes the parts, innermost first.
func (q *Query) build() error {
	ids, err := snowflake.New(snowflake.IDEpoch, queryNodeBit|q.cfg.NodeID, q.cfg.Now)
	if err != nil {
		return err
	}
	nextID := func() int64 { return int64(ids.Next()) }
	q.long = longwork.New()
	q.engine, err = engine.New(engine.Config{MemoryBytes: q.cfg.EngineMemoryBytes, Threads: q.cfg.EngineThreads,
		Connections: q.cfg.EngineConnections, StatementTimeout: time.Duration(q.cfg.StatementTimeout),
		Long: q.long, Logger: q.cfg.Logger})
	if err != nil {
		return err
	}
	if q.cfg.RefusedPasswords != "" {
		if q.refused, err = authn.ReadPasswordList(q.cfg.RefusedPasswords); err != nil {
			return err
		}
	}
	q.gate = admission.New(q.cfg.StatementsMax, q.cfg.StatementsWaitingMax, q.cfg.StalledResultsMax)
	if q.metrics, err = newMetrics(q.cfg.Metrics, q.gate, q.long); err != nil {
		return err
	}
	q.audit = audit.New(audit.Config{Catalog: q.view.Client(), Reads: q.view.Reads, Logger: q.cfg.Logger, Now: q.cfg.Now})
	p := &parts{client: storageclient.New(q.router), storage: fleet.New(q.router, q.cfg.Seeds[0], "storage"), live: fleet.New(q.router, q.cfg.Live, "live"), nextID: nextID}
	limit := q.cfg.StatementMemoryBytes
	p.memory = budget.NewPool(budget.Limits{Statement: limit, Account: 2 * limit, Server: 4 * limit})
	policies, err := rowpolicy.New(q.view, p.client)
	if err != nil {
		return err
	}
	if q.topics, err = topics.New(q.view, q.router.Shard, p.storage, policies, q.cfg.Now); err != nil {
		return err
	}
	q.executor, q.tables, err = q.executorOn(q.view, p)
	if err != nil {
		return err
	}
	q.subscriptions = q.executor.Subscriptions
	q.streams = &dml.RowStreams{Catalog: q.view, Storage: p.client, Policies: q.executor.Runner.Policies, Long: q.long, Audit: q.audit}
	q.sessions, err = session.New(session.Config{Catalog: q.view, Limits: q.executor.Limits.Parse, Describe: (&service{q: q}).Describe})
	return err
}

// parts are what all executors share.
type parts struct {
	client        *storageclient.Client
	storage, live *fleet.Nodes
	nextID        func() int64
	memory        *budget.Pool
}

// executorOn makes what runs statements, over this role's copy of the catalog or over what an open transaction has made of it.
func (q *Query) executorOn(view *catalogview.View, p *parts) (*statement.Executor, *systemtable.Tables, error) {
	pg := &pgcatalog.Catalog{View: view, NextID: p.nextID, Size: func(ctx context.Context, id catalog.Identity, t *catalog.Table) (int64, error) {
		stats, err := listing.Stored(ctx, p.storage, id, t)
		return listing.Bytes(id, t, stats), err
	}}
	tables := systemtable.New(systemtable.Config{Catalog: view, Users: view.Client(), Storage: p.storage, Live: p.live, Manifests: p.client.ListManifests,
		Cluster: clusterv1.NewClusterServiceClient(q.router.Catalog()), Own: q.own, NodeID: uint32(q.cfg.NodeID),
		Settings: q.cfg.Settings, Audit: q.audit, More: pg.Tables()})
	runner, err := exec.New(exec.Config{Catalog: view, Systems: tables, Engine: q.engine, Storage: p.client, Session: pg.Functions, Logger: q.cfg.Logger, Audit: q.audit,
		Memory: p.memory, Long: q.long, Force: exec.Force(q.cfg.Engine), EngineConnections: q.cfg.EngineConnections})
	if err != nil {
		return nil, nil, err
	}
	limits := statement.Limits{Parse: sqlfront.Limits{TextBytes: q.cfg.SQLBytesMax}, RowsMax: q.cfg.RowsMax,
		ResultBytesMax: q.cfg.ResultBytesMax, Timeout: time.Duration(q.cfg.StatementTimeout),
		TransactionTimeout: time.Duration(q.cfg.TransactionTimeout), Slow: time.Duration(q.cfg.SlowStatement)}
	executor, err := statement.New(statement.Config{Limits: limits, Gate: q.gate, Catalog: view, Live: p.live,
		Runner: runner, DDL: &ddl.DDL{Catalog: view, Now: q.cfg.Now},
		Accounts:      &account.Accounts{Catalog: view, Now: q.cfg.Now, PasswordCost: q.cfg.PasswordCost, Refused: q.refused},
		Listings:      &listing.Listings{Catalog: view, Storage: p.storage, Live: p.live, Tables: tables, Runner: runner, DescribeBackup: p.client.DescribeBackup},
		Writer:        &dml.Writer{Catalog: view, Storage: p.client, Runner: runner, NextID: p.nextID, Now: q.cfg.Now, Long: q.long},
		Cluster:       &clusteradmin.Admin{Router: q.router},
		Topics:        q.topics,
		Jobs:          &maintenance.Jobs{Catalog: view, CheckRestoreUser: p.client.CheckRestoreUser, Now: q.cfg.Now},
		Subscriptions: &subscriptionplan.Planner{Catalog: view, Systems: tables, Rules: runner.Policies, Limits: limits.Parse}, Now: q.cfg.Now, Observe: q.metrics.observe, Logger: q.cfg.Logger, Audit: q.audit,
		Within: func(view *catalogview.View) (*statement.Executor, error) {
			within, _, err := q.executorOn(view, p)
			return within, err
		}})
	return executor, tables, err
}

func (q *Query) serve() error {
	server, err := rpcnet.NewServer(q.network, q.cfg.Addr, rpcnet.ServerOptions{Logger: q.cfg.Logger, Roles: callers, Methods: open})
	if err != nil {
		return err
	}
	q.server = server
	queryv1.RegisterQueryServiceServer(server.Registrar(), &service{q: q})
	queryv1.RegisterSessionServiceServer(server.Registrar(), q.sessions)
	flightv1.RegisterFlightServiceServer(server.Registrar(), &flightService{q: q})
	server.Serve()
	return nil
}

// Stop refuses new requests, lets running ones finish until ctx ends, and frees everything.
func (q *Query) Stop(ctx context.Context) error {
	var errs []error
	if q.topics != nil {
		q.topics.End()
	}
	if q.server != nil {
		q.server.Stop(ctx)
		q.streams.Wait()
	}
	q.audit.Stop(ctx)
	if q.router != nil {
		q.router.Stop()
	}
	if q.engine != nil {
		errs = append(errs, q.engine.Close(ctx))
	}
	if err := errors.Join(errs...); err != nil {
		return dberr.New(dberr.CodeOf(err), "stop the query role: %w", err)
	}
	return nil
}

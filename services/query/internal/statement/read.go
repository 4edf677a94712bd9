package statement

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/access"
	"github.com/kalamdb/kalamdb-go/services/query/internal/dml"
	"github.com/kalamdb/kalamdb-go/services/query/internal/exec"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
	"github.com/kalamdb/kalamdb-go/services/query/internal/systemtable"
	"github.com/kalamdb/kalamdb-go/services/query/internal/transaction"
)

func (c *call) env() plan.Env {
	return plan.Env{Identity: c.id, Namespace: c.namespace, Params: c.params, NowUS: c.now.UnixMicro(),
		Consistency: c.consistency, MaxStalenessMS: c.maxStalenessMS, Transaction: c.staged(), Settings: c.settings, Declared: c.declared, Lease: c.lease}
}

// output is how the rows of RETURNING are wanted. A caller that sends any statement with a form expects them as Arrow.
func (c *call) output() dml.Output {
	out := dml.Output{BytesLeft: *c.bytesLeft, TooLarge: errResultBytes}
	if c.form.GetFormat() == storagev1.RowFormat_ROW_FORMAT_POSTGRES && !c.anyStatement {
		out.Postgres = c.form
	}
	return out
}

// fits refuses a result that is larger than the rest of the request's budget.
func (c *call) fits(bytes int) error {
	if bytes > *c.bytesLeft {
		return errResultBytes
	}
	return nil
}

// staged is the transaction that the statement belongs to; nil when it stands alone.
func (c *call) staged() *transaction.Transaction {
	if c.transaction == nil {
		return nil
	}
	return c.transaction.Transaction
}

func (e *Executor) selectRows(ctx context.Context, c *call, s *sqlfront.Select) (*queryv1.StatementResult, error) {
	if result, err := e.short(ctx, c, s); result != nil || err != nil {
		return result, err
	}
	var result *queryv1.StatementResult
	left := *c.bytesLeft
	err := e.Runner.SelectWhole(ctx, c.env(), s, func(rows exec.Rows) (err error) {
		*c.bytesLeft = left
		result, err = collect(ctx, c, rows)
		return err
	})
	if err != nil {
		return nil, err
	}
	if c.transaction != nil {
		c.transaction.selects = true
	}
	return result, nil
}

var explainColumns = []catalog.Column{{ID: 1, Name: "plan", Type: catalog.Type{Kind: catalog.Text}}}

// explain shows the plan of a statement.
func (e *Executor) explain(ctx context.Context, c *call, s *sqlfront.Explain) (*systemtable.Stream, error) {
	if err := access.Can(c.id.Role, access.Explain); err != nil {
		return nil, err
	}
	subscription, subscribes := s.Inner.(*sqlfront.Subscribe)
	if s.Analyze && subscribes {
		return nil, dberr.New(dberr.Unsupported, "EXPLAIN ANALYZE of SUBSCRIBE TO is not supported; use EXPLAIN")
	}
	if s.Analyze {
		return e.explainAnalyze(ctx, c, s)
	}
	if subscribes {
		return e.explainSubscription(ctx, c, subscription)
	}
	lines, err := e.planLines(ctx, c, s.Inner)
	if err != nil {
		return nil, err
	}
	return explained(lines)
}

func (e *Executor) planLines(ctx context.Context, c *call, s sqlfront.Statement) ([]string, error) {
	env := c.env()
	switch s := s.(type) {
	case *sqlfront.Select:
		return e.Runner.Explain(ctx, env, s)
	case *sqlfront.Insert, *sqlfront.Update, *sqlfront.Delete:
		return e.Writer.Explain(ctx, &env, s)
	}
	return nil, dberr.New(dberr.Unsupported, "EXPLAIN of %s is not supported", s.Command())
}

// explained shows a plan, line by line.
func explained(lines []string) (*systemtable.Stream, error) {
	rows := make([][]datum.Datum, len(lines))
	for i, line := range lines {
		rows[i] = []datum.Datum{datum.Text(line)}
	}
	return systemtable.OneShot(explainColumns, rows)
}

// subscriptionOptions are the OPTIONS as clients see them.
type subscriptionOptions struct {
	LastRows  *uint64 `json:"last_rows,omitempty"`
	BatchSize *uint64 `json:"batch_size,omitempty"`
	From      *uint64 `json:"from,omitempty"`
	View      *string `json:"view,omitempty"`
}

// subscribe answers SUBSCRIBE TO over a request: it checks the subscription and describes the one to
// open by WebSocket (spec 1.17).
func (e *Executor) subscribe(ctx context.Context, c *call, s *sqlfront.Subscribe) (*queryv1.StatementResult, error) {
	if _, err := e.Subscriptions.Bind(ctx, c.id, c.namespace, s.Select, s.Text()); err != nil {
		return nil, err
	}
	var id [4]byte
	if _, err := rand.Read(id[:]); err != nil {
		return nil, dberr.New(dberr.Internal, "make a subscription id: %w", err)
	}
	described, err := json.Marshal(struct {
		ID      string              `json:"id"`
		SQL     string              `json:"sql"`
		Options subscriptionOptions `json:"options"`
	}{"sub-" + hex.EncodeToString(id[:]), s.Select.Text(), subscriptionOptions{s.Options.LastRows, s.Options.BatchSize, s.Options.FromSeq, s.Options.View}})
	if err != nil {
		return nil, dberr.New(dberr.Internal, "describe a subscription: %w", err)
	}
	return &queryv1.StatementResult{SubscriptionJson: string(described),
		Message: "WebSocket connection required for live query subscription"}, nil
}

package statement

// Parameters that name an account or hold its options are bound when a request begins, so that privilege checks and
// audit records see the real name.

import (
	"context"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// bound returns the request with the parameters of its account statements filled in. p itself is shared.
func (p *parsed) bound(text string, params []datum.Datum) (*parsed, error) {
	if !slices.ContainsFunc(p.statements, sqlfront.Bindable) {
		return p, nil
	}
	out := &parsed{statements: slices.Clone(p.statements)}
	for i, s := range p.statements {
		if !sqlfront.Bindable(s) {
			continue
		}
		var err error
		if out.statements[i], err = sqlfront.Bind(s, text, params); err != nil {
			return nil, numbered(err, i, len(p.statements))
		}
	}
	return out, nil
}

// prepareUnbound describes a statement whose account is not known yet. Privileges on the account are checked when
// the statement runs. The inner statement of EXECUTE AS USER is described as the caller, for whom it has the same
// columns.
func (e *Executor) prepareUnbound(ctx context.Context, t *queryv1.StatementTicket, s sqlfront.Statement) (*Prepared, error) {
	out := &Prepared{Command: s.Command(), Schema: arrow.NewSchema(nil, nil)}
	if as, ok := s.(*sqlfront.ExecuteAs); ok {
		// Blanks replace the prefix, so that errors keep their line and column.
		prefix := strings.Map(func(r rune) rune {
			if r == '\n' {
				return r
			}
			return ' '
		}, t.GetSql()[:as.Inner.Offset()])
		inner := proto.CloneOf(t)
		inner.Sql = prefix + as.Inner.Text()
		var err error
		if out, err = e.Prepare(ctx, inner); err != nil {
			return nil, err
		}
	}
	out.Params = append(out.Params, make([]catalog.Type, s.Params()-len(out.Params))...)
	return out, nil
}

package pgwire

// SQL text arrives by Parse, Query or PREPARE. The query role says what it is, and the connection keeps that description,
// so that Bind and Execute need no further call to decide how the statement runs.

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// statementsMax bounds the prepared statements of one connection.
const statementsMax = 10_000

// prepared is a statement and what is known of it.
type prepared struct {
	text    string
	command string
	// params are the types of the parameters, as the client declared them, else as the statement uses them.
	params []uint32
	// inferred are types for parameters that get none in any other way.
	inferred []uint32
	// columns are those of its rows; nil for a statement without any. streams says that they come as a stream, and are not part of a write's answer.
	columns *arrow.Schema
	streams bool
	// shape lets the query role check that the columns are still these.
	shape *queryv1.ResultShape
	// copy is set for COPY.
	copy *queryv1.CopyPlan
	// follows: it is SUBSCRIBE TO.
	follows bool
	// session, transactionScoped and readsSettings: see queryv1.PrepareResponse.
	session, transactionScoped, readsSettings bool
	// execute is set for EXECUTE. The other fields then describe the statement that it names.
	execute *queryv1.ExecutePrepared
	// form is how the client wanted its rows last, and shown the description of rows in that form.
	form  *storagev1.RowForm
	shown []byte
	// long is how many more times it is streamed without trying whether it is a short read.
	long int
}

// empty says that the text holds no statement.
func (p *prepared) empty() bool { return p.command == "" }

// classify asks the query role what a text is. req says how the text came, and declared are the types of parameters that the client names.
func (c *conn) classify(ctx context.Context, req *queryv1.PrepareRequest, text string, declared []uint32) (*queryv1.PrepareResponse, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	req.Statement = &queryv1.StatementTicket{Identity: c.identity, Sql: text, Namespace: c.session.GetNamespace(), DeclaredColumns: true, Params: samples(declared)}
	req.State = c.session.GetState()
	if c.tx != nil {
		req.Failed, req.Defines = c.tx.failed, c.tx.defines && !c.tx.failed
	}
	resp, err := c.server.sessions.Prepare(ctx, req)
	if err != nil || resp.GetDescribeSql() == "" {
		return resp, cause(ctx, err)
	}
	settings, err := c.settingsFor(ctx, resp.GetReadsSettings())
	if err != nil {
		return nil, err
	}
	resp.Described, err = c.tx.describe(ctx, &queryv1.StatementTicket{Identity: c.identity, Sql: resp.GetDescribeSql(), Namespace: c.session.GetNamespace(),
		DeclaredColumns: true, Params: samples(declared), Settings: settings})
	return resp, err
}

// prepare describes a text of one statement.
func (c *conn) prepare(ctx context.Context, text string, declared []uint32) (*prepared, error) {
	resp, err := c.classify(ctx, &queryv1.PrepareRequest{}, text, declared)
	if err != nil {
		return nil, err
	}
	return c.preparedOf(text, resp)
}

func (c *conn) preparedOf(text string, resp *queryv1.PrepareResponse) (p *prepared, err error) {
	d := resp.GetDescribed()
	if d.GetSubscription() {
		return &prepared{text: text, command: "SUBSCRIBE", follows: true}, nil
	}
	p = &prepared{text: text, command: cmp.Or(resp.GetCommand(), d.GetCommand()), copy: d.GetCopy(), params: paramTypes(resp), inferred: d.GetInferredOids(),
		session: resp.GetSession(), transactionScoped: resp.GetTransactionScoped(), readsSettings: resp.GetReadsSettings()}
	switch result := resp.GetResult().(type) {
	case *queryv1.PrepareResponse_Execute:
		target, err := c.executed(result.Execute.GetName())
		if err != nil {
			return nil, err
		}
		p.execute, p.command, p.columns = result.Execute, target.command, target.columns
		p.streams, p.session, p.transactionScoped = target.streams, target.session, target.transactionScoped
	case *queryv1.PrepareResponse_Cursor:
		if at := c.cursors[result.Cursor]; at != nil { // FETCH reports a missing cursor when it runs.
			p.columns = at.columns
		}
	case *queryv1.PrepareResponse_Columns:
		p.columns = sessionColumns(result.Columns.GetColumns())
	default:
		if p.columns, err = schemaOf(d.GetSchemaIpc()); err != nil {
			return nil, err
		}
		if p.shape, p.streams = d.GetShape(), p.columns != nil; !p.streams {
			p.columns, err = schemaOf(d.GetReturningIpc())
		}
	}
	return p, err
}

func paramTypes(resp *queryv1.PrepareResponse) []uint32 {
	n, types := resp.GetDescribed().GetParams(), resp.GetDescribed().GetParamTypes()
	if resp.GetSession() {
		n = resp.GetParams()
	}
	oids := make([]uint32, n)
	for i := range oids {
		if i < len(types) {
			oids[i] = oidOf(catalog.TypeFromProto(types[i]))
		}
		oids[i] = cmp.Or(oids[i], resp.GetParamOids()[uint32(i)])
	}
	return oids
}

func sessionColumns(columns []*queryv1.SessionColumn) *arrow.Schema {
	if len(columns) == 0 {
		return nil
	}
	fields := make([]arrow.Field, len(columns))
	for i, column := range columns {
		if fields[i] = (arrow.Field{Name: column.GetName(), Type: arrow.BinaryTypes.String}); column.GetBoolean() {
			fields[i].Type = arrow.FixedWidthTypes.Boolean
		}
	}
	return arrow.NewSchema(fields, nil)
}

// schemaOf reads a schema; nil when it has no columns.
func schemaOf(stream []byte) (*arrow.Schema, error) {
	if len(stream) == 0 {
		return nil, nil
	}
	r, err := ipc.NewReader(bytes.NewReader(stream))
	if err != nil {
		return nil, dberr.New(dberr.Internal, "read the schema of a result: %w", err)
	}
	defer r.Release()
	if r.Schema().NumFields() == 0 {
		return nil, nil
	}
	return r.Schema(), nil
}

// define prepares a statement under a name. The types that Parse has declared override those that the statement
// implies. The types that PREPARE suggests only fill in the gaps.
func (c *conn) define(ctx context.Context, name, text string, declared, suggested []uint32) error {
	if name != "" && c.statements[name] != nil {
		return dberr.New(dberr.AlreadyExists, "prepared statement \"%s\" already exists", name).With(fieldState, "42P05")
	}
	if c.dropStatement(name); len(c.statements) >= statementsMax {
		return dberr.New(dberr.LimitExceeded, "the connection has %d prepared statements, which is the limit: DEALLOCATE some", statementsMax)
	}
	p, err := c.prepare(ctx, text, declared)
	if err != nil {
		return err
	}
	for i := range p.params {
		if i < len(declared) {
			p.params[i] = cmp.Or(declared[i], p.params[i])
		}
		if i < len(suggested) {
			p.params[i] = cmp.Or(p.params[i], suggested[i])
		}
		if i < len(p.inferred) {
			p.params[i] = cmp.Or(p.params[i], p.inferred[i])
		}
	}
	if name != "" {
		if err := c.reserve(len(name) + len(text)); err != nil {
			return err
		}
	}
	c.statements[name] = p
	return nil
}

func (c *conn) dropStatement(name string) {
	if p := c.statements[name]; p != nil {
		if delete(c.statements, name); name != "" {
			c.release(len(name) + len(p.text))
		}
	}
}

// deallocate drops a prepared statement, or all of them if name is empty.
func (c *conn) deallocate(name string) error {
	if name == "" {
		for name := range c.statements {
			c.dropStatement(name)
		}
		return nil
	}
	if c.statements[name] == nil {
		return noStatement(name)
	}
	c.dropStatement(name)
	return nil
}

// executed returns the statement that EXECUTE names.
func (c *conn) executed(name string) (*prepared, error) {
	switch target := c.statements[name]; {
	case target == nil:
		return nil, noStatement(name)
	case target.execute != nil:
		return nil, dberr.New(dberr.Unsupported, "prepared statement \"%s\" is an EXECUTE itself: execute the statement that it names", name)
	default:
		return target, nil
	}
}

// resolve turns the portal of an EXECUTE into that of the statement that it names.
func (c *conn) resolve(ctx context.Context, p *portal) error {
	target, err := c.executed(p.execute.GetName())
	if err != nil {
		return err
	}
	if !sameColumns(p.columns, target.columns) {
		return errResultType
	}
	var values []*queryv1.Param
	if sql := p.execute.GetArgumentsSql(); sql != "" {
		if values, err = c.evaluate(ctx, &queryv1.SessionQuery{Sql: sql, ReadsSettings: p.readsSettings}); err != nil {
			return withoutPosition(err)
		}
	}
	if len(values) != len(target.params) {
		return dberr.New(dberr.InvalidSQL, "wrong number of parameters for prepared statement \"%s\": expected %d parameters but got %d",
			p.execute.GetName(), len(target.params), len(values))
	}
	for i, v := range values {
		if v != null {
			if values[i], err = textParam(v.GetText(), target.params[i]); err != nil {
				return err
			}
		}
	}
	p.prepared, p.values = target, values
	return nil
}

// formOf is how rows are wanted: mostly as the time before.
func (p *prepared) formOf(codes []int16) *storagev1.RowForm {
	same := p.form != nil && len(p.form.GetCodes()) == len(codes)
	for i := 0; same && i < len(codes); i++ {
		same = p.form.GetCodes()[i] == int32(codes[i])
	}
	if same {
		return p.form
	}
	form := &storagev1.RowForm{Format: storagev1.RowFormat_ROW_FORMAT_POSTGRES, Codes: make([]int32, len(codes))}
	for i, code := range codes {
		form.Codes[i] = int32(code)
	}
	p.form, p.shown = form, nil
	return form
}

// description is the message that describes rows in a form.
func (p *prepared) description(form *storagev1.RowForm) ([]byte, error) {
	if form != p.form || p.shown == nil {
		encoded, err := described(p.columns, form.GetCodes()).Encode(nil)
		if err != nil || form != p.form {
			return encoded, err
		}
		p.shown = encoded
	}
	return p.shown, nil
}

// sameColumns reports whether a client would be told the same of two results. Nil is a result without columns.
func sameColumns(a, b *arrow.Schema) bool {
	if a == b || a == nil || b == nil {
		return a == b
	}
	return slices.EqualFunc(described(a, nil).Fields, described(b, nil).Fields, func(x, y pgproto3.FieldDescription) bool {
		return bytes.Equal(x.Name, y.Name) && x.DataTypeOID == y.DataTypeOID && x.TypeModifier == y.TypeModifier
	})
}

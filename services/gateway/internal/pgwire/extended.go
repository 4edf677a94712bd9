package pgwire

import (
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// portalsMax bounds the portals of one connection, and also its cursors.
const portalsMax = 1_000

// extended answers a message of the extended protocol.
func (c *conn) extended(msg pgproto3.FrontendMessage) error {
	switch m := msg.(type) {
	case *pgproto3.Parse:
		return c.parse(m)
	case *pgproto3.Bind:
		return c.bind(m)
	case *pgproto3.Describe:
		return c.describe(m)
	case *pgproto3.Execute:
		return c.execute(m)
	case *pgproto3.Close:
		if m.ObjectType == 'S' {
			c.dropStatement(m.Name)
		} else {
			c.dropPortal(m.Name)
		}
		c.send(&pgproto3.CloseComplete{})
		return nil
	case *pgproto3.FunctionCall:
		return dberr.New(dberr.Unsupported, "function calls by OID are not supported; use SELECT")
	}
	return protocolError("unexpected message %T", msg)
}

func (c *conn) parse(m *pgproto3.Parse) error {
	ctx := c.begin()
	defer c.done()
	if err := c.admit(ctx); err != nil {
		return err
	}
	if err := c.define(ctx, m.Name, m.Query, m.ParameterOIDs, nil); err != nil {
		return located(err, m.Query, 0)
	}
	c.send(&pgproto3.ParseComplete{})
	return nil
}

// portal is a statement with its parameters, ready to be run, or run in part.
type portal struct {
	*prepared
	values []*queryv1.Param
	form   *storagev1.RowForm
	// rows is open once the client has taken a part of them.
	rows *rows
	// done says that all rows were taken.
	done bool
	// firstStep is that of a session statement, if it came with the statement's description.
	firstStep *queryv1.StepResponse
	// reserved is what the connection is charged for it, beside its rows.
	reserved int
}

func (c *conn) bind(m *pgproto3.Bind) error {
	p := c.statements[m.PreparedStatement]
	if p == nil {
		return noStatement(m.PreparedStatement)
	}
	if m.DestinationPortal != "" && c.portals[m.DestinationPortal] != nil {
		return dberr.New(dberr.AlreadyExists, "portal \"%s\" already exists", m.DestinationPortal).With(fieldState, "42P03")
	}
	if len(c.portals) >= portalsMax {
		return dberr.New(dberr.LimitExceeded, "the connection has %d open portals, which is the limit: close some", portalsMax)
	}
	values, err := bound(m, p.params)
	if err != nil {
		return err
	}
	c.dropPortal(m.DestinationPortal)
	made := &portal{prepared: p, values: values, form: p.formOf(m.ResultFormatCodes)}
	if m.DestinationPortal != "" { // It keeps its statement, also after that is dropped.
		if err := c.keep(made, len(m.DestinationPortal)+len(p.text)); err != nil {
			return err
		}
	}
	c.portals[m.DestinationPortal] = made
	c.send(&pgproto3.BindComplete{})
	return nil
}

// portal finds one by its name. Cursors are portals, too.
func (c *conn) portal(name string) *portal {
	if at := c.cursors[name]; at != nil {
		return at.portal
	}
	return c.portals[name]
}

func (c *conn) dropPortal(name string) {
	if p := c.portals[name]; p != nil {
		c.closePortal(p)
		delete(c.portals, name)
	}
}

func (c *conn) closePortal(p *portal) {
	p.rows.close()
	c.release(p.reserved)
	p.rows, p.reserved = nil, 0
}

// dropPortals ends the streams of those that have rows left, which hold a place in the query role.
func (c *conn) dropPortals() {
	for name := range c.portals {
		c.dropPortal(name)
	}
}

func (c *conn) describe(m *pgproto3.Describe) error {
	var p *prepared
	var form *storagev1.RowForm
	if m.ObjectType == 'S' {
		if p = c.statements[m.Name]; p == nil {
			return noStatement(m.Name)
		}
		c.send(&pgproto3.ParameterDescription{ParameterOIDs: p.params})
	} else {
		portal := c.portal(m.Name)
		if portal == nil {
			return noPortal(m.Name)
		}
		p, form = portal.prepared, portal.form
	}
	if p.columns == nil {
		c.send(&pgproto3.NoData{})
		return nil
	}
	rows, err := p.description(form)
	c.out = append(c.out, rows...)
	return err
}

func noStatement(name string) error {
	return dberr.New(dberr.NotFound, "prepared statement \"%s\" does not exist", name).With(fieldState, "26000")
}

func noPortal(name string) error {
	return dberr.New(dberr.NotFound, "portal \"%s\" does not exist", name).With(fieldState, "34000")
}

func (c *conn) execute(m *pgproto3.Execute) error {
	p := c.portal(m.Portal)
	if p == nil {
		return noPortal(m.Portal)
	}
	ctx := c.begin()
	defer c.done()
	if err := c.admit(ctx); err != nil {
		return err
	}
	if c.waits(p) {
		c.held = &deferred{portal: p, most: int(m.MaxRows)}
		return nil
	}
	return located(c.joined(ctx, p, int(m.MaxRows)), p.text, 0)
}

package pgwire

import (
	"errors"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/pgdoor"
)

// start logs a client in; false when the connection ends with it.
func (c *conn) start() bool {
	var err error
	c.admitted, err = c.server.door.Admit(c.server.ctx, c.socket, c.client)
	c.net, c.in, c.sess = c.admitted.Conn, c.admitted.In, c.admitted.Session
	if errors.Is(err, pgdoor.ErrSilent) || hasLeft(err) {
		return false
	}
	if err == nil {
		err = c.greet(c.admitted.Parameters)
	}
	if err != nil {
		c.fatal(err)
		return false
	}
	return c.ready()
}

// greet starts the session with the client's parameters, and tells the client its settings.
func (c *conn) greet(parameters map[string]string) error {
	for name, value := range parameters {
		if err := errors.Join(checkText(name), checkText(value)); err != nil {
			return err
		}
	}
	c.identity = catalog.IdentityToProto(c.sess.Identity)
	ctx := c.begin()
	defer c.done()
	resp, err := c.step(ctx, &queryv1.StepRequest{Step: &queryv1.StepRequest_Start{Start: &queryv1.SessionStart{Parameters: parameters, ProcessId: c.number}}})
	if err != nil {
		return err
	}
	c.session = resp.GetSession()
	c.send(&pgproto3.AuthenticationOk{})
	c.warn(resp.GetWarnings())
	c.tell()
	c.send(&pgproto3.BackendKeyData{ProcessID: c.number, SecretKey: c.secret})
	c.admitted.SetMaxBodyLen(c.server.cfg.MessageBytesMax)
	return nil
}

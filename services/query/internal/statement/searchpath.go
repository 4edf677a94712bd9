package statement

// A request in a database of CREATE DATABASE is parsed for its search path. The catalog decides what the path means, so
// this file also parses a statement again when an earlier one, or another node, has changed the meaning of its names.

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/searchpath"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// awaitDatabase waits for the database of a search path, which another node may just have created.
func (e *Executor) awaitDatabase(ctx context.Context, requested string) {
	if searchpath.IsList(requested) {
		_ = e.Catalog.CatchUp(ctx, func() error { // the request reports a database that is still missing
			_, err := searchpath.Of(e.Catalog.State(), requested)
			return err
		})
	}
}

// parseIn parses a text with the names of a path.
func (e *Executor) parseIn(path searchpath.Path, text string) (*parsed, error) {
	names := path.Names()
	if names == nil {
		return e.texts.parse(text)
	}
	key := path.Key() + "\x00" + text
	if p, ok := e.resolvedTexts.texts.Get(key); ok {
		if !slices.ContainsFunc(p.statements, func(s sqlfront.Statement) bool { return !sqlfront.Resolved(s, names) }) {
			return p, nil
		}
		e.resolvedTexts.texts.Remove(key)
	}
	statements, err := sqlfront.ParseIn(text, e.Limits.Parse, names)
	if err != nil {
		return nil, err
	}
	p := &parsed{statements: statements}
	if len(text) <= cachedTextBytesMax && !secret(statements) {
		e.resolvedTexts.add(key, p)
	}
	return p, nil
}

// resolve brings the call's path and one of its statements up to date. It returns s itself if its names are the same.
func (e *Executor) resolve(ctx context.Context, c *call, s sqlfront.Statement) (_ sqlfront.Statement, err error) {
	if c.namespace != c.path.Current && !slices.Contains(c.path.Namespaces, c.namespace) { // USE has changed it
		c.requested = c.namespace
	} else if c.path.Database == "" && e.Catalog.State().DatabaseOf(c.namespace) == "" && len(c.parsed.statements) == 1 {
		return s, nil
	}
	if c.path, err = searchpath.Of(e.Catalog.State(), c.requested); err != nil {
		return s, err
	}
	c.namespace = c.path.Current
	i := slices.Index(c.parsed.statements, s)
	if i < 0 || sqlfront.Resolved(c.unbound[i], c.path.Names()) {
		return s, nil
	}
	again, err := sqlfront.Resolve(c.unbound[i], c.path.Names())
	if err != nil {
		return s, err
	}
	one := &parsed{statements: []sqlfront.Statement{again}}
	if one, err = one.bound(c.text, c.params); err != nil {
		return s, err
	}
	// The cached statements and their prepared forms are shared with other requests.
	c.parsed, c.unbound = &parsed{statements: slices.Clone(c.parsed.statements)}, slices.Clone(c.unbound)
	c.parsed.statements[i], c.unbound[i] = one.statements[0], again
	return one.statements[0], e.check(ctx, *c, one.statements[0])
}

// inPath gives pg_catalog the search path of a call.
func (c *call) inPath(ctx context.Context) context.Context {
	if c.path.Database == "" {
		return ctx
	}
	return searchpath.NewContext(ctx, c.requested)
}

// executeInPath is execute. A table that was missing has made this node catch up with the catalog, which may now have
// the table in a later schema of the path, or know that the namespace is a database.
func (e *Executor) executeInPath(ctx context.Context, c *call, s sqlfront.Statement) (*queryv1.StatementResult, error) {
	result, err := e.execute(c.inPath(ctx), c, s)
	if err != nil && (dberr.Is(err, dberr.TableNotFound) || dberr.Is(err, dberr.NamespaceNotFound)) {
		if again, refused := e.resolve(ctx, c, s); refused != nil {
			return nil, refused
		} else if again != s {
			result, err = e.execute(c.inPath(ctx), c, again)
		}
	}
	return result, c.path.Explain(err)
}

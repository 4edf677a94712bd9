package session

import (
	"context"
	"slices"
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// SQL text arrives from a gateway that cannot read it. Prepare tells it how many statements the text has, how each one
// runs, and which parameters and columns it has.

// Prepare classifies and describes a text.
func (s *Service) Prepare(ctx context.Context, req *queryv1.PrepareRequest) (*queryv1.PrepareResponse, error) {
	sql := req.GetStatement().GetSql()
	parts, err := outline(sql)
	if err != nil {
		if released, _ := s.parse(sql); released != nil { // The lexer refuses SET search_path = $user.
			parts, err = outline(respell(sql))
		}
	}
	switch {
	case err != nil:
		return nil, err
	case len(parts) == 0:
		return &queryv1.PrepareResponse{}, nil
	case len(parts) > 1 && req.GetScript():
		return s.script(sql, parts, req.GetState().GetTransaction() != nil), nil
	case len(parts) > 1:
		return nil, dberr.New(dberr.InvalidSQL, "cannot insert multiple commands into a prepared statement").With(dberr.FieldStatements, strconv.Itoa(len(parts)))
	}
	part := &parts[0]
	resp := &queryv1.PrepareResponse{ReadsSettings: slices.ContainsFunc(part.Calls, readsSettings)}
	if candidate(part) {
		parsed, err := s.parse(sql)
		if err != nil {
			return nil, err
		}
		if parsed != nil {
			return resp, s.prepareSession(ctx, req, parsed, resp)
		}
	}
	if command := plainWrites[part.First]; command != "" && req.GetScript() && !part.Params && !mayReturn(sql) {
		// It runs at once, has no columns to describe, and its execution reports the same errors.
		resp.Described = &queryv1.DescribeResponse{Command: command}
		return resp, nil
	}
	if part.Params && part.Brackets {
		resp.ParamOids = s.arrayParams(sql)
	}
	return resp, s.describe(ctx, req, sql, resp)
}

// plainWrites are the commands of the statements that return rows only with RETURNING, by their first words.
var plainWrites = map[string]string{"insert": "INSERT", "update": "UPDATE", "delete": "DELETE"}

// mayReturn reports whether a text has the word RETURNING, if only in a string.
func mayReturn(sql string) bool { return strings.Contains(strings.ToLower(sql), "returning") }

func outline(sql string) ([]sqlfront.Part, error) {
	return sqlfront.Outline(sql, func(name string) bool { return functions[name] != nil || readsSettings(name) })
}

func (s *Service) prepareSession(ctx context.Context, req *queryv1.PrepareRequest, parsed *statement, resp *queryv1.PrepareResponse) (err error) {
	resp.Command, resp.Session, resp.TransactionScoped = parsed.command, parsed.run != nil, parsed.transactionScoped
	resp.Params, resp.ParamOids = uint32(parsed.params), parsed.paramOIDs
	switch {
	case parsed.execute != nil:
		resp.Result = &queryv1.PrepareResponse_Execute{Execute: parsed.execute}
	case parsed.cursor != "":
		resp.Result = &queryv1.PrepareResponse_Cursor{Cursor: parsed.cursor}
	case !parsed.returnsQuery:
		resp.Result = &queryv1.PrepareResponse_Columns{Columns: &queryv1.SessionColumns{Columns: parsed.columns}}
	}
	if parsed.query != "" {
		if err := s.describe(ctx, req, parsed.query, resp); err != nil {
			return err
		}
	}
	if t := req.GetStatement(); req.GetRun() && parsed.run != nil && parsed.params == 0 {
		resp.Step, err = s.Step(ctx, &queryv1.StepRequest{Identity: t.GetIdentity(), State: req.GetState(), Failed: req.GetFailed(),
			Step: &queryv1.StepRequest_Sql{Sql: t.GetSql()}})
	}
	return err
}

// describe describes an ordinary statement, or leaves that to a transaction that has run DDL.
func (s *Service) describe(ctx context.Context, req *queryv1.PrepareRequest, sql string, resp *queryv1.PrepareResponse) (err error) {
	if req.GetDefines() {
		resp.DescribeSql = sql
		return nil
	}
	t := req.GetStatement()
	if sql != t.GetSql() || resp.GetReadsSettings() {
		t = proto.CloneOf(t)
		t.Sql = sql
	}
	if resp.GetReadsSettings() {
		t.Settings = (&step{id: catalog.IdentityFromProto(t.GetIdentity()), state: req.GetState()}).allSettings()
	}
	version := s.cfg.Catalog.State().Version
	resp.Described, err = s.cfg.Describe(ctx, &queryv1.DescribeRequest{Statement: t, Preparing: true})
	if shape := resp.GetDescribed().GetShape(); shape != nil && !req.GetScript() {
		s.verified.Add(keyOf(t.GetIdentity(), t.GetNamespace(), shape), version)
	}
	return err
}

// script lists the statements of a text. They can be one request, which the query role can retry as a whole, unless
// one of them needs the gateway, or a transaction begins or ends among them that is not complete in the text.
func (s *Service) script(sql string, parts []sqlfront.Part, inTransaction bool) *queryv1.PrepareResponse {
	resp := &queryv1.PrepareResponse{Together: true}
	open := false
	for i := range parts {
		part := &parts[i]
		resp.Parts = append(resp.Parts, &queryv1.ScriptPart{Start: uint32(part.Start), End: uint32(part.End)})
		resp.ReadsSettings = resp.GetReadsSettings() || slices.ContainsFunc(part.Calls, readsSettings)
		if part.First == "copy" || part.First == "subscribe" {
			resp.Together = false
		}
		if !resp.GetTogether() || !candidate(part) {
			continue
		}
		switch parsed, err := s.parse(sql[part.Start:part.End]); {
		case err == nil && parsed == nil:
		case err == nil && !inTransaction && (parsed.begins && !open || parsed.ends && open):
			open = parsed.begins
		default: // An error is reported when that statement's turn comes.
			resp.Together = false
		}
	}
	resp.Together = resp.GetTogether() && !open
	return resp
}

// arrayParams finds the parameters that a statement casts to arrays. Statements read them as text, so their description
// has no type for them, but drivers such as asyncpg send no value without one.
func (s *Service) arrayParams(sql string) map[uint32]uint32 {
	statements, err := sqlfront.Parse(sql, s.cfg.Limits)
	if err != nil || sqlfront.TreeOf(statements[0]) == nil { // Describing it reports the error.
		return nil
	}
	oids := castParams(sqlfront.TreeOf(statements[0]).Stmt)
	for i, oid := range oids {
		if catalog.ElementOID(oid) == 0 {
			delete(oids, i)
		}
	}
	return oids
}

// castParams returns the types that parameters are cast to, by their index.
func castParams(root *pg.Node) map[uint32]uint32 {
	oids := map[uint32]uint32{}
	ast.Walk(root, func(m proto.Message) bool {
		if cast, ok := m.(*pg.TypeCast); ok && cast.GetArg().GetParamRef().GetNumber() > 0 {
			oids[uint32(cast.GetArg().GetParamRef().GetNumber()-1)] = typeOID(cast.GetTypeName())
		}
		return true
	})
	return oids
}

// typeOID is PostgreSQL's OID of a type, or 0 if it has none here.
func typeOID(t *pg.TypeName) (oid uint32) {
	names := ast.Names(t.GetNames())
	if len(names) == 0 {
		return 0
	}
	if name := names[len(names)-1]; name == "oid" {
		oid = catalog.OIDOID
	} else if known, err := catalog.ParseType(name, nil); err == nil {
		oid = known.OID()
	}
	if len(t.GetArrayBounds()) > 0 {
		return catalog.ResultArrayOID(oid)
	}
	return oid
}

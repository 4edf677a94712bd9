package session

// SET, RESET, SHOW and DISCARD.

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

func setStatement(n *pg.VariableSetStmt) (*statement, error) {
	name, local := strings.ToLower(n.GetName()), n.GetIsLocal()
	out := &statement{command: "SET", transactionScoped: local || settings[name].ofTransaction}
	var change func(*step) error
	switch n.GetKind() {
	case pg.VariableSetKind_VAR_SET_MULTI:
		return modesStatement(n)
	case pg.VariableSetKind_VAR_RESET_ALL:
		out.command, change = "RESET", (*step).resetAll
	case pg.VariableSetKind_VAR_RESET:
		out.command = "RESET"
		fallthrough
	case pg.VariableSetKind_VAR_SET_DEFAULT:
		change = func(s *step) error { return s.reset(name, local) }
	case pg.VariableSetKind_VAR_SET_CURRENT:
		change = func(s *step) error { return s.set(name, s.show(name), local) }
	default:
		values := make([]string, len(n.GetArgs()))
		for i, arg := range n.GetArgs() {
			if cast := arg.GetTypeCast(); cast != nil { // SET TIME ZONE INTERVAL '+00:00'
				arg = cast.GetArg()
			}
			if arg.GetAConst() == nil {
				return nil, dberr.New(dberr.InvalidSQL, "SET takes constants only: use set_config(name, value, is_local) with a parameter")
			}
			values[i] = constantText(arg.GetAConst())
		}
		change = func(s *step) error { return s.set(name, s.joinValues(name, values), local) }
	}
	out.run = func(s *step) error {
		if local && s.state.GetTransaction() == nil {
			s.warn("25P01", "SET LOCAL can only be used in transaction blocks")
			if name != "role" && name != "session_authorization" { // Those only check that the account stays.
				return nil
			}
		}
		return change(s)
	}
	return out, nil
}

func constantText(c *pg.A_Const) string {
	switch v := c.GetVal().(type) {
	case *pg.A_Const_Ival:
		return strconv.Itoa(int(v.Ival.GetIval()))
	case *pg.A_Const_Fval:
		return v.Fval.GetFval()
	case *pg.A_Const_Boolval:
		return strconv.FormatBool(v.Boolval.GetBoolval())
	case *pg.A_Const_Bsval:
		return v.Bsval.GetBsval()
	}
	return c.GetSval().GetSval()
}

func unknownSetting(name string) error {
	return dberr.New(dberr.NotFound, "unrecognized configuration parameter \"%s\"", name)
}

// declared returns the declaration of a setting. Names with a dot are the client's own, and take any value.
func declared(name string) (setting, error) {
	if known, ok := settings[name]; ok {
		return known, nil
	}
	if strings.Contains(name, ".") {
		return setting{read: readAny}, nil
	}
	return setting{}, unknownSetting(name)
}

// set checks a value and changes a setting.
func (s *step) set(name, value string, local bool) error {
	known, err := declared(name)
	if err != nil {
		return err
	}
	isDefault := strings.EqualFold(value, "default") // Released versions accept it in quotes too.
	if known.read == nil && !isDefault {
		return s.keep(name, value)
	}
	if known.read == nil {
		return nil
	}
	if value, err = known.read(value); err != nil {
		if isDefault {
			return s.reset(name, local)
		}
		return dberr.New(dberr.CodeOf(err), "%s: %w", name, err)
	}
	switch {
	case known.ofTransaction:
		return s.setMode(name, value)
	case name == searchPath:
		if value, err = s.readSearchPath(value); err != nil {
			return err
		}
	}
	s.record(name, &value, local)
	return nil
}

// keep accepts only the present value of a setting that cannot be changed.
func (s *step) keep(name, value string) error {
	present := s.show(name)
	if name == "role" || name == "session_authorization" {
		// A pool shares the connection, so what one client did as another account would be open to the next client.
		if value == s.id.UserID || value == catalog.FoldName(s.id.UserID) || strings.EqualFold(value, "none") {
			return nil
		}
		return dberr.New(dberr.PermissionDenied, "a connection keeps the account it has logged in with, '%s': "+
			"use EXECUTE AS USER 'name' (statement) to run a statement as another user, if the account has that privilege", s.id.UserID)
	}
	if asSwitch, err := readSwitch(value); strings.EqualFold(value, present) || err == nil && asSwitch == present {
		return nil
	}
	code := dberr.Unsupported
	if name == "is_superuser" {
		code = dberr.PermissionDenied
	}
	return dberr.New(code, "%s is %s here and cannot be changed", name, present)
}

// reset returns a setting to the value that the client connected with.
func (s *step) reset(name string, local bool) error {
	known, err := declared(name)
	switch {
	case err != nil || known.read == nil:
		return err
	case known.ofTransaction:
		return s.setMode(name, s.show(defaultPrefix+name))
	}
	s.record(name, nil, local)
	return nil
}

func (s *step) resetAll() error {
	names := slices.DeleteFunc(s.changedNames(), func(name string) bool { return settings[name].ofTransaction })
	t := s.edit().GetTransaction()
	if t == nil {
		s.state.Values = nil
		return nil
	}
	t.Changes = dropChanges(t.GetChanges(), undoable(t), func(c *queryv1.SettingChange) bool { return !settings[c.GetName()].ofTransaction })
	for _, name := range names {
		t.Changes = append(t.Changes, &queryv1.SettingChange{Name: name})
	}
	return nil
}

func showStatement(name string) *statement {
	if name = strings.ToLower(name); name == "all" {
		return &statement{command: "SHOW", columns: textColumns("name", "setting", "description"), run: func(s *step) error {
			for _, name := range slices.Sorted(maps.Keys(settings)) {
				s.addRow(text(shownName(name)), text(s.show(name)), text(""))
			}
			return nil
		}}
	}
	return &statement{command: "SHOW", columns: textColumns(shownName(name)), run: func(s *step) error {
		value, ok := s.lookup(name)
		if !ok {
			return unknownSetting(name)
		}
		s.addRow(text(value))
		return nil
	}}
}

func textColumns(names ...string) []*queryv1.SessionColumn {
	out := make([]*queryv1.SessionColumn, len(names))
	for i, name := range names {
		out[i] = &queryv1.SessionColumn{Name: name}
	}
	return out
}

// discardStatement is DISCARD. A session has no plans, sequences or temporary tables of its own to drop.
func discardStatement(target pg.DiscardMode) *statement {
	command := strings.Replace(target.String(), "_", " ", 1)
	if target != pg.DiscardMode_DISCARD_ALL {
		return &statement{command: command, run: nothing}
	}
	return &statement{command: command, run: func(s *step) error {
		if s.state.GetTransaction() != nil {
			return dberr.New(dberr.InvalidOperation, "DISCARD ALL cannot run inside a transaction block").With(dberr.FieldState, "25001")
		}
		s.resp.Action = &queryv1.StepResponse_Discard{Discard: true}
		return s.resetAll()
	}}
}

package sqlfront

import (
	"cmp"
	"encoding/json"
	"maps"
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// spellAsSchema gives CREATE and DROP NAMESPACE the grammar of CREATE and DROP SCHEMA.
func (d *translator) spellAsSchema() {
	if d.wordAt(1) == "namespace" {
		d.spelled[1] = "SCHEMA"
	}
}

func (d *translator) createNamespace() (Statement, error) {
	s, end := &CreateNamespace{Source: d.source()}, len(d.tokens)
	d.spellAsSchema()
	d.pos = 2
	d.ifNotExists()
	at := d.pos
	if d.pos++; d.accept("with") {
		end = at + 1
		options := map[string]any{}
		err := d.namespaceOptions(options)
		if err != nil {
			return nil, err
		}
		maps.DeleteFunc(options, func(_ string, value any) bool { return value == nil })
		if s.Options, err = optionsJSON(options); err != nil {
			return nil, err
		}
		if _, err := d.end(s); err != nil {
			return nil, err
		}
	}
	stmt, err := d.parse("", 0, end)
	if err != nil {
		return nil, err
	}
	s.IfNotExists = stmt.GetCreateSchemaStmt().GetIfNotExists()
	s.Namespace, err = d.declared("namespace", stmt.GetCreateSchemaStmt().GetSchemaname(), at, func(name string) error {
		namespace, err := d.schemaNamespace(name)
		return cmp.Or(err, catalog.CheckWrittenName("namespace", name), checkNamespaceName(namespace))
	})
	if err == nil {
		s.Namespace, err = d.schemaNamespace(s.Namespace)
	}
	return s, err
}

// alterNamespace reads what follows ALTER NAMESPACE.
func (r *reader) alterNamespace() (Statement, error) {
	s := &AlterNamespace{Source: r.source()}
	var err error
	if s.Namespace, err = r.identifier("the name of a namespace"); err != nil {
		return nil, err
	}
	if err := r.expect("set"); err != nil {
		return nil, err
	}
	options := map[string]any{}
	if r.accept("description") {
		if options["description"], err = r.text("the description"); err != nil {
			return nil, err
		}
	} else {
		r.accept("options")
		if err := r.namespaceOptions(options); err != nil {
			return nil, err
		}
	}
	if s.Options, err = optionsJSON(options); err != nil {
		return nil, err
	}
	return r.end(s)
}

func optionsJSON(options map[string]any) (string, error) {
	raw, err := json.Marshal(options) // in order of the keys
	if err != nil {
		return "", dberr.New(dberr.Internal, "write options: %w", err)
	}
	return string(raw), nil
}

// namespaceOptions reads (key = value, …). Only user_ddl has an effect; other options are stored and shown.
func (r *reader) namespaceOptions(options map[string]any) error {
	if err := r.expectPunct("("); err != nil {
		return err
	}
	for {
		key, err := r.nameOrText("the name of an option")
		if err != nil {
			return err
		}
		if _, twice := options[key]; twice {
			return r.fail(dberr.InvalidSQL, -1, "option %s is given twice", key)
		}
		if err := r.expectPunct("="); err != nil {
			return err
		}
		d, err := r.literal()
		if err != nil {
			return err
		}
		if catalog.SameName(key, catalog.OptionUserDDL) {
			if key = catalog.OptionUserDDL; d.Kind() != datum.KindBool && !d.IsNull() {
				return r.fail(dberr.InvalidSQL, -1, "option %s takes true or false, without quotes", key)
			}
		}
		switch d.Kind() {
		case datum.KindNull:
			options[key] = nil
		case datum.KindBool:
			options[key] = d.AsBool()
		case datum.KindText:
			options[key] = d.AsText()
		default:
			options[key] = json.Number(datum.FormatText(d, catalog.Type{Kind: catalog.Double}))
		}
		if r.acceptPunct(")") {
			return nil
		}
		if err := r.expectPunct(","); err != nil {
			return err
		}
	}
}

// literal reads a constant.
func (r *reader) literal() (datum.Datum, error) {
	switch {
	case r.accept("true"):
		return datum.Bool(true), nil
	case r.accept("false"):
		return datum.Bool(false), nil
	case r.accept("null"):
		return datum.Null, nil
	case r.at(0).kind == tokString:
		s, err := r.text("an option")
		return datum.Text(s), err
	}
	sign := ""
	if r.acceptPunct("-") {
		sign = "-"
	} else {
		r.acceptPunct("+")
	}
	if r.at(0).kind != tokNumber {
		return datum.Null, r.unexpected("a literal")
	}
	digits := sign + r.raw(r.at(0))
	r.pos++
	if v, err := strconv.ParseInt(digits, 10, 64); err == nil {
		return datum.Int(v), nil
	}
	if d, err := datum.ParseDecimal(digits); err == nil {
		return d, nil
	}
	d, err := datum.ParseText(catalog.Type{Kind: catalog.Double}, digits)
	if err != nil {
		return datum.Null, r.fail(dberr.InvalidSQL, -1, "%w", err)
	}
	return d, nil
}

// use reads USE [NAMESPACE] name and SET NAMESPACE name. USE namespace is the namespace of that name.
func (r *reader) use() (Statement, error) {
	s := &UseNamespace{Source: r.source()}
	r.pos++
	if r.word(0) == "namespace" && r.pos+1 < len(r.tokens) {
		r.pos++
	}
	var err error
	if s.Namespace, err = r.identifier("the name of a namespace"); err != nil {
		return nil, err
	}
	return r.end(s)
}

func (r *reader) show() (Statement, error) {
	src := r.source()
	switch {
	case r.accept("show", "namespaces"):
		return r.end(&ShowNamespaces{Source: src})
	case r.accept("show", "users"):
		return r.end(&ShowUsers{Source: src})
	case r.accept("show", "storages"):
		return r.end(&ShowStorages{Source: src})
	case r.accept("show", "topics"):
		return r.end(&ShowTopics{Source: src})
	case r.accept("show", "jobs"):
		return r.end(&ShowJobs{Source: src})
	case r.accept("show", "live", "queries"):
		return r.end(&ShowLiveQueries{Source: src})
	case r.accept("show", "manifest"):
		return r.end(&ShowManifest{Source: src})
	case r.accept("show", "export"):
		return r.end(&Export{Source: src, Show: true})
	case r.accept("show", "receipt"):
		return r.showReceipt()
	case r.accept("show", "backup"):
		return r.showBackup(src, false)
	case r.accept("show", "backups"):
		return r.showBackup(src, true)
	case r.accept("show", "tables"):
		return r.showTables(&ShowTables{Source: src})
	case r.accept("show", "indexes"), r.accept("show", "index"):
		return r.showIndexes(&ShowIndexes{Source: src})
	case r.accept("show", "policies"):
		return r.showPolicies(src)
	case r.accept("show", "stats"):
		if err := r.expect("for", "table"); err != nil {
			return nil, err
		}
		table, err := r.name("the name of a table")
		if err != nil {
			return nil, err
		}
		return r.end(&ShowStats{Source: src, Table: table})
	case r.accept("show", "columns", "from"), r.accept("show", "columns", "in"):
		table, err := r.name("the name of a table")
		if err != nil {
			return nil, err
		}
		return r.end(&Describe{Source: src, Table: table})
	}
	return r.other()
}

func (r *reader) showTables(s *ShowTables) (Statement, error) {
	if r.accept("in") || r.accept("from") {
		var err error
		if s.In, err = r.inNamespace(); err != nil {
			return nil, err
		}
	}
	return r.end(s)
}

// describe reads DESCRIBE|DESC [TABLE] name [HISTORY].
func (r *reader) describe() (Statement, error) {
	s := &Describe{Source: r.source()}
	r.pos++
	if r.word(0) == "table" {
		r.pos++
	}
	var err error
	if s.Table, err = r.name("the name of a table"); err != nil {
		return nil, err
	}
	s.History = r.accept("history")
	return r.end(s)
}

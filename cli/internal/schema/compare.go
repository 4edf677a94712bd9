package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/script"
)

// Change is a statement that makes a part of one schema of another.
type Change struct {
	SQL string
	// Loses says which rows or values are lost; empty: none.
	Loses string
	// Assumes states a guess about the author's intent that the reader should confirm; empty: none.
	Assumes string
	// Note is for people who read the statement.
	Note string
}

// comparison collects the changes between two schemas.
type comparison struct {
	from, to Schema
	// remade are tables that are dropped and made anew, as ALTER TABLE cannot change what differs; with the reason.
	remade map[string]string
	// altered are tables that stay and change.
	altered map[string]bool
	// last are those that look at the rows there are, which may refuse them or take long: everything else is one transaction before them.
	changes, last []Change
	// trials only read. They run first.
	trials []Change
	// drops remove columns. They run after last has succeeded.
	drops []Change
	// renamed has the renamed columns of each table. from has their new names.
	renamed map[string][]rename
}

func (c *comparison) add(format string, args ...any) *Change {
	c.changes = append(c.changes, Change{SQL: fmt.Sprintf(format, args...)})
	return &c.changes[len(c.changes)-1]
}

func (c *comparison) addLast(format string, args ...any) *Change {
	c.last = append(c.last, Change{SQL: fmt.Sprintf(format, args...)})
	return &c.last[len(c.last)-1]
}

// Compare returns the statements that make the schema to of from: first goes what stands in the way, then come types, tables, columns, indexes, policies, topics and views.
func Compare(from, to Schema) []Change {
	from.Tables = slices.Clone(from.Tables)
	enums := compareEnums(&from, to)
	c := &comparison{from: from, to: to, remade: map[string]string{}, altered: map[string]bool{}, renamed: map[string][]rename{}}
	for _, t := range to.Tables {
		old := from.table(t.Name)
		if old == nil {
			continue
		}
		if t.Kind != stream { // which cannot be altered
			c.renamed[strings.ToLower(t.Name)] = renamedColumns(old, &t)
			*old = old.withRenames(c.renamed[strings.ToLower(t.Name)])
		}
		if reason := remakes(old, &t); reason != "" {
			c.remade[strings.ToLower(t.Name)] = reason
		}
	}
	if from.NoUserDDL != to.NoUserDDL {
		c.add("ALTER NAMESPACE %s SET (user_ddl = %t)", quote(to.Namespace), !to.NoUserDDL)
	}
	c.dropTopics()
	c.dropPolicies()
	c.dropTables()
	c.dropChecksOf(enums.renamed)
	c.changes = append(c.changes, enums.changes...)
	c.createTables()
	for _, t := range to.Tables {
		if old := c.stays(t.Name); old != nil {
			before := len(c.changes) + len(c.last) + len(c.drops)
			c.alter(old, &t)
			c.altered[strings.ToLower(t.Name)] = len(c.changes)+len(c.last)+len(c.drops) > before
		}
	}
	c.createPolicies()
	c.createTopics()
	dropped, made := c.views()
	return slices.Concat(c.trials, dropped, c.changes, made, c.last, c.drops, enums.drops)
}

// stays returns the table as it is before, if it is there before and after and is not made anew.
func (c *comparison) stays(name string) *Table {
	if c.remade[strings.ToLower(name)] != "" || c.to.table(name) == nil {
		return nil
	}
	return c.from.table(name)
}

// source finds the like of a source.
func (t *Topic) source(s Source) bool {
	return t != nil && slices.ContainsFunc(t.Sources, func(o Source) bool {
		return same(o.Table, s.Table) && o.Operation == s.Operation && o.Payload == s.Payload && sameSQL(o.Where, s.Where)
	})
}

func (c *comparison) dropTopics() {
	for _, t := range c.from.Topics {
		now := c.to.topic(t.Name)
		if now == nil || now.Partitions != t.Partitions {
			c.add("DROP TOPIC %s", quote(t.Name)).Loses = "the messages of the topic " + t.Name
			continue
		}
		for _, s := range t.Sources {
			if c.stays(s.Table) != nil && (!now.source(s) || c.usesChangedColumn(s.Where, s.Table)) { // a table that is dropped takes its sources with it
				c.add("ALTER TOPIC %s DROP SOURCE %s ON %s", quote(t.Name), qualified(s.Table), strings.ToUpper(s.Operation))
			}
		}
	}
}

func (c *comparison) createTopics() {
	for _, t := range c.to.Topics {
		before := c.from.topic(t.Name)
		switch {
		case before == nil || before.Partitions != t.Partitions:
			c.add("%s", t.create())
			before = nil
		case t.retention(*before) != "":
			c.add("ALTER TOPIC %s SET (%s)", quote(t.Name), t.retention(*before))
		}
		for _, s := range t.Sources {
			if !before.source(s) || c.stays(s.Table) == nil || c.usesChangedColumn(s.Where, s.Table) {
				c.add("%s", s.add(t.Name))
			}
		}
		c.grants(before, t)
	}
}

// grants revokes and grants CONSUME. before is nil for a new topic.
func (c *comparison) grants(before *Topic, now Topic) {
	var had []string
	if before != nil {
		had = before.Grantees
	}
	for _, name := range had {
		if !slices.Contains(now.Grantees, name) {
			c.add("REVOKE CONSUME ON TOPIC %s FROM %s", quote(now.Name), quote(name))
		}
	}
	for _, name := range now.Grantees {
		if !slices.Contains(had, name) {
			c.add("GRANT CONSUME ON TOPIC %s TO %s", quote(now.Name), quote(name))
		}
	}
}

func (p Policy) equal(o *Policy) bool {
	return o != nil && p.Command == o.Command && p.Restrictive == o.Restrictive && slices.Equal(p.Roles, o.Roles) && sameSQL(p.Using, o.Using) && sameSQL(p.Check, o.Check)
}

// names reports whether a policy names a table that is dropped or made anew: the server keeps such a table until the policy is gone.
func (c *comparison) names(p Policy) bool {
	return slices.ContainsFunc(script.Tokens(p.Using+" "+p.Check), func(t script.Token) bool {
		return t.Name() != "" && c.from.table(t.Name()) != nil && c.stays(t.Name()) == nil
	})
}

// keeps reports whether a policy of a table can stay in place. Others are dropped and created in one transaction.
func (c *comparison) keeps(table string, p Policy, other *Policy) bool {
	conditions := p.Using + " " + p.Check
	return p.equal(other) && !c.names(p) && !slices.ContainsFunc(c.from.Tables, func(t Table) bool {
		return (same(t.Name, table) || mentions(conditions, t.Name)) && c.usesChangedColumn(conditions, t.Name)
	})
}

func (c *comparison) dropPolicies() {
	for _, t := range c.from.Tables {
		now := c.to.table(t.Name)
		if c.stays(t.Name) == nil {
			now = nil
		}
		for _, p := range t.Policies {
			if now == nil && c.names(p) || now != nil && !c.keeps(t.Name, p, now.policy(p.Name)) {
				c.add("DROP POLICY %s ON %s", quote(p.Name), quote(t.Name))
			}
		}
	}
}

func (c *comparison) createPolicies() {
	for _, t := range c.to.Tables {
		before := c.stays(t.Name)
		had, secure := 0, false
		if before != nil {
			had, secure = len(before.Policies), before.RowSecurity
		}
		made := 0
		for _, p := range t.Policies {
			if before == nil || !c.keeps(t.Name, p, before.policy(p.Name)) {
				c.add("%s", p.create(t.Name))
				made++
			}
		}
		secure = secure || had == 0 && made > 0 // the first policy enables it
		if secure != t.RowSecurity {
			c.add("ALTER TABLE %s %s ROW LEVEL SECURITY", quote(t.Name), map[bool]string{true: "ENABLE", false: "DISABLE"}[t.RowSecurity])
		}
	}
}

func (c *comparison) dropTables() {
	for _, t := range c.from.Tables {
		reason, remade := c.remade[strings.ToLower(t.Name)]
		if !remade && c.to.table(t.Name) != nil {
			continue
		}
		drop := c.add("DROP TABLE %s", quote(t.Name))
		if t.Kind != stream { // its rows expire anyway
			drop.Loses = "all rows of the table " + t.Name
		}
		if remade {
			drop.Note = fmt.Sprintf("%s is dropped and created again, because ALTER TABLE cannot change %s.", t.Name, reason)
			if t.Kind == shared {
				drop.Note += fmt.Sprintf(" To keep its rows, create the new table under another name, copy them with INSERT INTO … SELECT, and use ALTER TABLE … RENAME TO %s.", quote(t.Name))
			}
		} else if i := slices.IndexFunc(c.to.Tables, func(o Table) bool {
			return !c.from.Has(o.Name) && o.Kind == t.Kind && slices.Equal(o.Columns, t.Columns)
		}); i >= 0 && t.Kind != stream {
			drop.Note = fmt.Sprintf("If the table was renamed, use this instead of DROP TABLE and CREATE TABLE: ALTER TABLE %s RENAME TO %s;", quote(t.Name), quote(c.to.Tables[i].Name))
		}
	}
}

func (c *comparison) createTables() {
	for _, t := range c.to.Tables {
		if c.stays(t.Name) != nil {
			continue
		}
		c.add("%s", t.create())
		for _, i := range t.Indexes {
			if !i.constraint() {
				c.add("%s", i.create(t.Name))
			}
		}
	}
}

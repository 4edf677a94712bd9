package tabledef

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// alteredColumnsMax bounds the columns of a table that is altered, as CREATE TABLE does.
const alteredColumnsMax = 1000

// Alteration is a table's definition while a statement changes it.
type Alteration struct {
	Table *catalogv1.Table
	// Job is the id of the one that checks the rows or builds an index, if the change needs one; "" where the caller gave no valid id.
	Job string
	// Taken reports whether a table or index of the namespace has a name.
	Taken func(name string) bool
}

// Apply makes one change, or refuses it.
func (a Alteration) Apply(c *catalogv1.AlterTable) error {
	switch k := c.GetChange().(type) {
	case *catalogv1.AlterTable_AddColumn:
		return a.addColumn(k.AddColumn)
	case *catalogv1.AlterTable_DropColumn:
		return a.dropColumn(k.DropColumn)
	case *catalogv1.AlterTable_RenameColumn:
		return a.renameColumn(k.RenameColumn)
	case *catalogv1.AlterTable_ModifyColumn:
		return a.modifyColumn(k.ModifyColumn)
	case *catalogv1.AlterTable_SetNotNull:
		return a.setNotNull(k.SetNotNull.GetColumn(), k.SetNotNull.GetNotNull())
	case *catalogv1.AlterTable_SetDefault:
		return a.setDefault(k.SetDefault.GetColumn(), k.SetDefault.GetDefault())
	case *catalogv1.AlterTable_SetAccessLevel:
		return a.setAccess(k.SetAccessLevel)
	case *catalogv1.AlterTable_SetStorage:
		a.Table.GetOptions().StorageId = k.SetStorage
		return nil
	case *catalogv1.AlterTable_SkipIds:
		a.Table.NextColumnId += k.SkipIds
		return nil
	case *catalogv1.AlterTable_RenameTable:
		a.Table.Name, a.Table.WrittenName = catalog.FoldName(k.RenameTable.GetTo()), k.RenameTable.GetWrittenTo()
		return CheckName("Table", a.Table.GetName(), a.Table.GetWrittenName())
	case *catalogv1.AlterTable_CreateIndex:
		return a.createIndex(k.CreateIndex)
	case *catalogv1.AlterTable_DropIndex:
		return a.dropIndex(k.DropIndex)
	case *catalogv1.AlterTable_RenameIndex:
		return a.renameIndex(k.RenameIndex)
	case *catalogv1.AlterTable_CreatePolicy:
		return a.createPolicy(k.CreatePolicy)
	case *catalogv1.AlterTable_AlterPolicy:
		return a.alterPolicy(k.AlterPolicy)
	case *catalogv1.AlterTable_DropPolicy:
		return a.dropPolicy(k.DropPolicy)
	case *catalogv1.AlterTable_RowSecurity:
		return a.setRowSecurity(k.RowSecurity)
	case *catalogv1.AlterTable_AddCheck:
		return a.addCheck(k.AddCheck)
	case *catalogv1.AlterTable_DropCheck:
		return a.dropCheck(k.DropCheck)
	}
	// Of a newer version, whose meaning this replica cannot know. Formats keep it out of the log.
	return dberr.New(dberr.Unsupported, "a change of a table that this version does not know")
}

// column finds a column by name. The hidden key has none.
func (a Alteration) column(name string) (*catalogv1.Column, error) {
	name = catalog.FoldName(name)
	for _, c := range a.Table.GetColumns() {
		if c.GetName() == name && !c.GetHidden() {
			return c, nil
		}
	}
	if reservedColumns[name] {
		return nil, dberr.New(dberr.InvalidOperation, "'%s' is a system column and cannot be altered", name)
	}
	return nil, dberr.New(dberr.ColumnNotFound, "Table %s.%s has no column '%s'", a.Table.GetNamespace(), a.Table.GetName(), name)
}

// newName checks a name that a column is to get.
func (a Alteration) newName(name, written string) error {
	if reservedColumns[name] {
		return dberr.New(dberr.InvalidArgument, "Column name '%s' is reserved", name)
	}
	if err := CheckName("Column", name, written); err != nil {
		return err
	}
	if slices.ContainsFunc(a.Table.GetColumns(), func(c *catalogv1.Column) bool { return c.GetName() == name }) {
		return dberr.New(dberr.InvalidArgument, "Table %s.%s has a column '%s' already", a.Table.GetNamespace(), a.Table.GetName(), name)
	}
	return nil
}

// addColumn gives a column an id that no column of the table ever had, so that no stored row has a value for it.
func (a Alteration) addColumn(in *catalogv1.Column) error {
	name := catalog.FoldName(in.GetName())
	if err := a.newName(name, in.GetWrittenName()); err != nil {
		return err
	}
	if n := len(a.Table.GetColumns()); n >= alteredColumnsMax {
		return dberr.New(dberr.LimitExceeded, "Table %s.%s has %d columns, the limit is %d", a.Table.GetNamespace(), a.Table.GetName(), n, alteredColumnsMax)
	}
	if in.GetPrimaryKey() || in.GetUnique() || in.GetHidden() {
		return dberr.New(dberr.Unsupported, "Column '%s': a PRIMARY KEY or UNIQUE column cannot be added, as the existing rows are not indexed by it", name)
	}
	if err := checkType(name, in.GetType()); err != nil {
		return err
	}
	c := &catalogv1.Column{Id: a.Table.GetNextColumnId(), Name: name, WrittenName: in.GetWrittenName(), Type: in.GetType(), NotNull: in.GetNotNull(),
		Default: in.GetDefault(), Missing: in.GetMissing()}
	if c.Default == nil {
		c.Default = &catalogv1.Default{}
	}
	if err := checkDefault(c); err != nil {
		return err
	}
	if err := checkMissing(c); err != nil {
		return err
	}
	if c.BackfillJob = in.GetBackfillJob(); c.GetBackfillJob() != "" {
		if c.Backfill = c.GetDefault().GetKind(); !catalog.DefaultKind(c.GetBackfill()).Volatile() {
			return dberr.New(dberr.InvalidArgument, "Column '%s': only a DEFAULT that generates ids is backfilled", name)
		}
		c.BackfillExpression = c.GetDefault().GetExpression()
	}
	switch {
	case !c.GetNotNull(), len(c.GetMissing()) > 0:
	case c.GetDefault().GetKind() == catalogv1.DefaultKind_DEFAULT_KIND_LITERAL:
		c.Missing = c.GetDefault().GetLiteral()
	case a.Job == "":
		return dberr.New(dberr.Unsupported, "Column '%s': a NOT NULL column without a literal as its DEFAULT needs a query node of this version", name)
	default: // possible if there are no rows, or if they are backfilled
		c.NotNull, c.NotNullJob, c.NotNullAdded = false, a.Job, true
	}
	a.Table.NextColumnId++
	a.Table.Columns = append(a.Table.Columns, c)
	return nil
}

func (a Alteration) dropColumn(name string) error {
	c, err := a.column(name)
	switch {
	case err != nil:
		return err
	case c.GetPrimaryKey():
		return dberr.New(dberr.InvalidOperation, "Column '%s' is part of the primary key and cannot be dropped", c.GetName())
	case c.GetId() == a.Table.GetPartitionColumnId():
		return dberr.New(dberr.InvalidOperation, "Column '%s' chooses the partition of a row and cannot be dropped", c.GetName())
	case c.GetUnique():
		return dberr.New(dberr.Unsupported, "Column '%s' is UNIQUE: dropping such a column is not supported", c.GetName())
	case c.GetNotNull() && c.GetDefault().GetKind() == catalogv1.DefaultKind_DEFAULT_KIND_UNSPECIFIED:
		return dberr.New(dberr.InvalidOperation, "Column '%s' is required (NOT NULL without DEFAULT) and cannot be dropped: use ALTER COLUMN %s DROP NOT NULL first",
			c.GetName(), c.GetName())
	}
	a.Table.Columns = slices.DeleteFunc(a.Table.GetColumns(), func(o *catalogv1.Column) bool { return o == c })
	if !slices.ContainsFunc(a.Table.GetColumns(), func(o *catalogv1.Column) bool { return !o.GetHidden() }) {
		return dberr.New(dberr.InvalidOperation, "Column '%s' is the only one and cannot be dropped", c.GetName())
	}
	a.dropIndexesOf(c.GetId())
	a.dropChecksOf(c.GetId())
	return nil
}

func (a Alteration) renameColumn(r *catalogv1.RenameColumn) error {
	to := catalog.FoldName(r.GetTo())
	c, err := a.column(r.GetColumn())
	if err != nil {
		return err
	}
	if c.GetName() != to {
		err = a.newName(to, r.GetWrittenTo())
	} else if r.GetWrittenTo() != "" { // only letters change
		err = CheckName("Column", to, r.GetWrittenTo())
	}
	if err != nil {
		return err
	}
	c.Name, c.WrittenName = to, r.GetWrittenTo()
	a.renameInChecks(r.GetChecks())
	return nil
}

func (a Alteration) modifyColumn(m *catalogv1.ModifyColumn) error {
	c, err := a.column(m.GetColumn())
	if err != nil {
		return err
	}
	from, to := catalog.TypeFromProto(c.GetType()), catalog.TypeFromProto(m.GetType())
	if from != to {
		if c.GetPrimaryKey() {
			return dberr.New(dberr.InvalidOperation, "Column '%s' is part of the primary key: its type cannot be changed", c.GetName())
		}
		if !widens(from, to) {
			return dberr.New(dberr.InvalidOperation, "Column '%s' is %s and cannot become %s: only SMALLINT to INT to BIGINT, FLOAT to DOUBLE, "+
				"JSON or FILE to TEXT, and DECIMAL to more digits of the same scale are possible", c.GetName(), from, to)
		}
		if m.GetNotNull() && !c.GetNotNull() { // both or neither
			c.NotNullType = catalog.TypeToProto(to)
		} else {
			c.Type = catalog.TypeToProto(to)
		}
	}
	if err := a.narrow(c, m.GetType()); err != nil || m.NotNull == nil {
		return err
	}
	return a.setNotNull(c.GetName(), m.GetNotNull())
}

// narrow gives a column the modifiers of its new type. What is stored stays, so none may ask for other values: the query node has looked for
// texts that are too long before it sends the change.
func (a Alteration) narrow(c *catalogv1.Column, to *catalogv1.Type) error {
	from := c.GetType()
	if to.GetPadded() && !from.GetPadded() || to != nil && to.Fraction != nil && (from.Fraction == nil || from.GetFraction() > to.GetFraction()) {
		return dberr.New(dberr.InvalidOperation, "Column '%s': existing values would have to be truncated or rounded, which is not supported: add a column, fill it by UPDATE, and rename it",
			c.GetName())
	}
	if from.GetLength() == to.GetLength() && from.GetPadded() == to.GetPadded() && from.GetFraction() == to.GetFraction() && (from.Fraction == nil) == (to.Fraction == nil) {
		return nil
	}
	shortens := to.GetLength() != 0 && (from.GetLength() == 0 || to.GetLength() < from.GetLength())
	if shortens && from.GetKind() == catalogv1.TypeKind_TYPE_KIND_ARRAY {
		return dberr.New(dberr.Unsupported, "Column '%s': the elements of an array cannot be shortened: add a column, fill it by UPDATE, and rename it", c.GetName())
	}
	if shortens && c.GetPrimaryKey() {
		return dberr.New(dberr.InvalidOperation, "Column '%s' is part of the primary key: its type cannot be narrowed", c.GetName())
	}
	c.Type = proto.CloneOf(from)
	c.Type.Length, c.Type.Padded, c.Type.Fraction = to.GetLength(), to.GetPadded(), to.Fraction
	return nil
}

// widens reports whether every value of one type is one of the other, in the same encoding: then stored rows stay as they are.
func widens(from, to catalog.Type) bool {
	switch from.Kind {
	case catalog.Array:
		return to.Kind == catalog.Array && widens(from.Element(), to.Element())
	case catalog.SmallInt:
		return to.Kind == catalog.Int || to.Kind == catalog.BigInt
	case catalog.Int:
		return to.Kind == catalog.BigInt
	case catalog.Float:
		return to.Kind == catalog.Double
	case catalog.JSON, catalog.File:
		return to.Kind == catalog.Text
	case catalog.Decimal:
		return to.Kind == catalog.Decimal && to.Scale == from.Scale && to.Precision > from.Precision
	}
	return false
}

// setNotNull only has NULL refused from now on: whether rows hold it is for a job to find out (notnull.go).
func (a Alteration) setNotNull(name string, notNull bool) error {
	c, err := a.column(name)
	switch {
	case err != nil || notNull && c.GetNotNull():
		return err
	case notNull && c.GetNotNullJob() != "":
		if c.GetNotNullType() != nil {
			return dberr.New(dberr.Conflict, "Column '%s' is about to become NOT NULL: job %s is validating its rows", c.GetName(), c.GetNotNullJob())
		}
		return nil // a second request waits for the same job
	case notNull && a.Job == "":
		return dberr.New(dberr.Unsupported, "Column '%s': SET NOT NULL needs a query node of this version", c.GetName())
	case notNull:
		c.NotNullJob = a.Job
		return nil
	case c.GetPrimaryKey():
		return dberr.New(dberr.InvalidOperation, "Column '%s' is part of the primary key and cannot become nullable", c.GetName())
	}
	c.NotNull, c.NotNullJob, c.NotNullType, c.NotNullAdded = false, "", nil, false
	return nil
}

// setDefault changes what later INSERTs get, and no row.
func (a Alteration) setDefault(name string, d *catalogv1.Default) error {
	c, err := a.column(name)
	if err != nil {
		return err
	}
	if d == nil {
		d = &catalogv1.Default{}
	}
	if proto.Equal(cmp.Or(c.GetDefault(), &catalogv1.Default{}), d) {
		return nil
	}
	c.Default = d
	return checkDefault(c)
}

// checkDefault checks what would otherwise be found by every INSERT only.
func checkDefault(c *catalogv1.Column) error {
	if k := c.GetDefault().GetKind(); k < 0 || k > catalogv1.DefaultKind_DEFAULT_KIND_VOLATILE {
		return dberr.New(dberr.InvalidArgument, "Column '%s' has a DEFAULT of no known kind", c.GetName())
	}
	if c.GetDefault().GetKind() != catalogv1.DefaultKind_DEFAULT_KIND_LITERAL {
		return nil
	}
	typ := catalog.TypeFromProto(c.GetType())
	d, rest, err := datum.Decode(c.GetDefault().GetLiteral())
	if err != nil || len(rest) > 0 || d.IsNull() || d.Kind() != datum.KindOf(typ) {
		return dberr.New(dberr.InvalidArgument, "Column '%s' has a DEFAULT that is not a valid %s", c.GetName(), typ)
	}
	return nil
}

// checkMissing checks what rows from before a column are to show.
func checkMissing(c *catalogv1.Column) error {
	if len(c.GetMissing()) == 0 {
		return nil
	}
	typ := catalog.TypeFromProto(c.GetType())
	if d, rest, err := datum.Decode(c.GetMissing()); err != nil || len(rest) > 0 || d.IsNull() || d.Kind() != datum.KindOf(typ) {
		return dberr.New(dberr.InvalidArgument, "Column '%s': the value for existing rows is not a valid %s", c.GetName(), typ)
	}
	return nil
}

func (a Alteration) setAccess(level catalogv1.AccessLevel) error {
	if catalog.TableKind(a.Table.GetKind()) != catalog.SharedTable {
		return dberr.New(dberr.InvalidOperation, "ACCESS LEVEL applies to SHARED tables only, and %s.%s has a partition per user", a.Table.GetNamespace(), a.Table.GetName())
	}
	if level < catalogv1.AccessLevel_ACCESS_LEVEL_PUBLIC || level > catalogv1.AccessLevel_ACCESS_LEVEL_OPEN {
		return dberr.New(dberr.InvalidArgument, "an access level that is not known")
	}
	a.Table.AccessLevel = level
	return nil
}

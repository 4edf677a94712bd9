package catalog

import (
	"cmp"

	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// TableToProto converts for the wire and for the catalog's disk state.
func TableToProto(t *Table) *catalogv1.Table {
	p := &catalogv1.Table{Id: t.ID, Namespace: t.Namespace, Name: t.Name, WrittenNamespace: t.WrittenNamespace, WrittenName: t.WrittenName, Kind: catalogv1.TableKind(t.Kind),
		SchemaVersion: t.SchemaVersion, Owner: t.Owner, CreatedAtUs: t.CreatedAtUS, UpdatedAtUs: t.UpdatedAtUS,
		AccessLevel: catalogv1.AccessLevel(t.Access), NextColumnId: t.NextColumnID,
		PartitionColumnId: t.PartitionColumnID, Partitions: t.Partitions, RowSecurity: catalogv1.RowSecurity(t.RowSecurity),
		Options: &catalogv1.TableOptions{StorageId: t.Options.StorageID, UseUserStorage: t.Options.UseUserStorage,
			FlushRows: t.Options.FlushRows, FlushIntervalSeconds: t.Options.FlushIntervalSeconds,
			TtlSeconds: t.Options.TTLSeconds, Ephemeral: t.Options.Ephemeral, MaxBufferRows: t.Options.MaxBufferRows,
			DeletedRetentionHours: t.Options.DeletedRetentionHours, Compression: t.Options.Compression,
			OwnerId: t.Options.OwnerID, MaxStreamSizeBytes: t.Options.MaxStreamSizeBytes, ForgetDeleted: t.Options.ForgetDeleted}}
	for i := range t.Columns {
		p.Columns = append(p.Columns, ColumnToProto(&t.Columns[i]))
	}
	for i := range t.Indexes {
		p.Indexes = append(p.Indexes, IndexToProto(&t.Indexes[i]))
	}
	for i := range t.Policies {
		p.Policies = append(p.Policies, PolicyToProto(&t.Policies[i]))
	}
	for i := range t.Checks {
		p.Checks = append(p.Checks, CheckToProto(&t.Checks[i]))
	}
	return p
}

// ColumnToProto converts a column.
func ColumnToProto(c *Column) *catalogv1.Column {
	p := &catalogv1.Column{Id: c.ID, Name: FoldName(c.Name), Type: TypeToProto(c.Type), NotNull: c.NotNull,
		PrimaryKey: c.PrimaryKey, Hidden: c.Hidden, Unique: c.Unique,
		Default: &catalogv1.Default{Kind: catalogv1.DefaultKind(c.Default.Kind), Literal: c.Default.Literal, Expression: c.Default.Expression, Text: c.Default.Text},
		Missing: c.Missing, NotNullJob: c.NotNullJob, BackfillExpression: c.BackfillExpression,
		BackfillJob: c.BackfillJob, Backfill: catalogv1.DefaultKind(c.Backfill)}
	if !c.Hidden {
		p.WrittenName = WrittenName(c.Name)
	}
	p.Type = ColumnTypeToProto(c)
	if c.NotNullType.Kind != 0 {
		p.NotNullType = TypeToProto(c.NotNullType)
	}
	return p
}

// ColumnTypeToProto converts a column's type with all that its declaration says of it.
func ColumnTypeToProto(c *Column) *catalogv1.Type {
	p := TypeToProto(c.Type)
	p.WithTimeZone, p.Length, p.Padded = c.WithTimeZone, c.Modifier.Length, c.Modifier.Padded
	if f := uint32(c.Modifier.Fraction); f > 0 {
		f--
		p.Fraction = &f
	}
	return p
}

// modifierFromProto converts back what concerns the values.
func modifierFromProto(p *catalogv1.Type) Modifier {
	m := Modifier{Length: p.GetLength(), Padded: p.GetPadded()}
	if p != nil && p.Fraction != nil {
		m.Fraction = uint8(p.GetFraction()) + 1
	}
	return m
}

// TypeToProto converts a type.
func TypeToProto(t Type) *catalogv1.Type {
	return &catalogv1.Type{Kind: catalogv1.TypeKind(t.Kind), Precision: uint32(t.Precision), Scale: uint32(t.Scale),
		Dimension: uint32(t.Dimension), Element: catalogv1.TypeKind(t.Elem), EnumType: t.Enum.Proto()}
}

// TypeFromProto converts back.
func TypeFromProto(p *catalogv1.Type) Type {
	return Type{Kind: TypeKind(p.GetKind()), Precision: uint8(p.GetPrecision()), Scale: uint8(p.GetScale()),
		Dimension: uint16(p.GetDimension()), Elem: TypeKind(p.GetElement()), Enum: EnumFromProto(p.GetEnumType())}
}

// TableFromProto converts back and indexes.
func TableFromProto(p *catalogv1.Table) *Table {
	o := p.GetOptions()
	t := &Table{ID: p.GetId(), Namespace: p.GetNamespace(), Name: p.GetName(), WrittenNamespace: p.GetWrittenNamespace(),
		WrittenName: p.GetWrittenName(), Kind: TableKind(p.GetKind()),
		SchemaVersion: p.GetSchemaVersion(), Owner: p.GetOwner(), CreatedAtUS: p.GetCreatedAtUs(),
		UpdatedAtUS: p.GetUpdatedAtUs(), Access: AccessLevel(p.GetAccessLevel()), NextColumnID: p.GetNextColumnId(),
		PartitionColumnID: p.GetPartitionColumnId(), Partitions: p.GetPartitions(), RowSecurity: RowSecurity(p.GetRowSecurity()),
		Options: TableOptions{StorageID: o.GetStorageId(), UseUserStorage: o.GetUseUserStorage(),
			FlushRows: o.GetFlushRows(), FlushIntervalSeconds: o.GetFlushIntervalSeconds(),
			TTLSeconds: o.GetTtlSeconds(), Ephemeral: o.GetEphemeral(), MaxBufferRows: o.GetMaxBufferRows(),
			DeletedRetentionHours: o.GetDeletedRetentionHours(), Compression: o.GetCompression(),
			OwnerID: o.GetOwnerId(), MaxStreamSizeBytes: o.GetMaxStreamSizeBytes(), ForgetDeleted: o.GetForgetDeleted()}}
	for _, c := range p.GetColumns() {
		t.Columns = append(t.Columns, Column{ID: c.GetId(), Name: cmp.Or(c.GetWrittenName(), c.GetName()), Type: TypeFromProto(c.GetType()),
			NotNull: c.GetNotNull(), PrimaryKey: c.GetPrimaryKey(), Unique: c.GetUnique(), Hidden: c.GetHidden(),
			Default: Default{Kind: DefaultKind(c.GetDefault().GetKind()), Literal: c.GetDefault().GetLiteral(),
				Expression: c.GetDefault().GetExpression(), Text: c.GetDefault().GetText()},
			Missing: c.GetMissing(), BackfillExpression: c.GetBackfillExpression(),
			NotNullJob: c.GetNotNullJob(), NotNullType: TypeFromProto(c.GetNotNullType()), BackfillJob: c.GetBackfillJob(), Backfill: DefaultKind(c.GetBackfill()),
			WithTimeZone: c.GetType().GetWithTimeZone(), Modifier: modifierFromProto(c.GetType())})
	}
	for _, x := range p.GetIndexes() {
		t.Indexes = append(t.Indexes, indexFromProto(x))
	}
	for _, x := range p.GetPolicies() {
		t.Policies = append(t.Policies, policyFromProto(x))
	}
	for _, x := range p.GetChecks() {
		t.Checks = append(t.Checks, checkFromProto(x))
	}
	return t.Index()
}

// IdentityToProto converts for the wire.
func IdentityToProto(id Identity) *catalogv1.Identity {
	return &catalogv1.Identity{UserId: id.UserID, Role: catalogv1.Role(id.Role), ActorUserId: id.ActorUserID, Client: id.Client,
		Delegated: id.Delegated}
}

// IdentityFromProto converts back.
func IdentityFromProto(p *catalogv1.Identity) Identity {
	return Identity{UserID: p.GetUserId(), Role: Role(p.GetRole()), ActorUserID: p.GetActorUserId(), Client: p.GetClient(),
		Delegated: p.GetDelegated()}
}

// ViewTable is a view as lists of tables show it. It has no rows of its own: whoever reads it reads its query.
func ViewTable(v *catalogv1.View) *Table {
	return TableFromProto(&catalogv1.Table{Id: v.GetId(), Namespace: v.GetNamespace(), Name: v.GetName(), WrittenNamespace: v.GetWrittenNamespace(), WrittenName: v.GetWrittenName(),
		Kind: catalogv1.TableKind(View), Columns: v.GetColumns(), SchemaVersion: 1, Owner: v.GetCreatedBy(), CreatedAtUs: v.GetCreatedAtUs(), UpdatedAtUs: v.GetUpdatedAtUs()})
}

// ViewName is namespace.name for people.
func ViewName(v *catalogv1.View) string {
	return cmp.Or(v.GetWrittenNamespace(), v.GetNamespace()) + "." + cmp.Or(v.GetWrittenName(), v.GetName())
}

// ViewColumn is the name of a view's column with its letters, by its place.
func ViewColumn(v *catalogv1.View, at int) string {
	return cmp.Or(v.GetColumns()[at].GetWrittenName(), v.GetColumns()[at].GetName())
}

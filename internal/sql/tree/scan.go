package tree

// Scan says which rows of a table an operator needs, and in which order. It does not name an index: the source of the
// rows chooses the access path, because only it knows the policies, the segments and the size of the partition.
type Scan struct {
	// Table is a position in Plan.Tables.
	Table int `json:"table"`
	// Columns are ids, including those of system columns. For a system table they are positions.
	Columns []uint32 `json:"columns,omitempty"`
	// Terms must all be true for a row. The source enforces them exactly.
	Terms []Term `json:"terms,omitempty"`
	// AnyOf are alternatives of which every wanted row satisfies one. The source may use them to read less, and a Filter
	// above checks them. It must not return a row twice.
	AnyOf [][]Term `json:"any_of,omitempty"`
	// Order is the required order, with ties in ascending order of the primary key. Without it, rows come in ascending
	// order of the primary key, unless AnyOrder is set.
	Order    []ColumnOrder `json:"order,omitempty"`
	AnyOrder bool          `json:"any_order,omitempty"`
	// IncludeDeleted also reads deleted rows.
	IncludeDeleted bool `json:"include_deleted,omitempty"`
	// Exact says that no more rows are read than the Limit and Offset of the operator allow. Otherwise these two are an
	// estimate, as a Filter or a join above may reject rows.
	Exact bool `json:"exact,omitempty"`
}

// Term compares a column with a value that does not depend on the row. Op is Eq, Lt, Le, Gt, Ge, In or IsNull. The
// value has the datum kind of the column; for In it is an array of that kind, and for IsNull it is the constant true.
type Term struct {
	Column uint32 `json:"column"`
	Op     ExprOp `json:"op"`
	Value  *Expr  `json:"value"`
}

// ColumnOrder is one term of a scan's order.
type ColumnOrder struct {
	Column     uint32 `json:"column"`
	Descending bool   `json:"descending,omitempty"`
	NullsFirst bool   `json:"nulls_first,omitempty"`
}

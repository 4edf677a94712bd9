package tree

// Write makes a plan that of an INSERT, UPDATE or DELETE (see internal/rowwrite). The outputs of such a plan are not
// evaluated together: the fields below name them by position, and each is evaluated when it is needed.
//
// The root of an UPDATE or DELETE produces the rows to change. The root of an INSERT produces one row without columns.
type Write struct {
	// Read are the positions of the table's columns that the first outputs show of a row to change. The next output is
	// its _seq. Joined says that the root may produce a row several times, of which the first counts.
	Read   []int `json:"read,omitempty"`
	Joined bool  `json:"joined,omitempty"`
	// Sets are those of UPDATE or of ON CONFLICT DO UPDATE.
	Sets     []Set     `json:"sets,omitempty"`
	Conflict *Conflict `json:"conflict,omitempty"`
	// Returning is the list of RETURNING, which reads the written row from the slots of Written.
	Returning []Returned `json:"returning,omitempty"`
	Written   []RowSlot  `json:"written,omitempty"`
}

// NoOutput stands for a missing condition, and for DEFAULT in a Set.
const NoOutput = -1

// Set assigns an output to the column at a position.
type Set struct {
	Column int `json:"column"`
	Output int `json:"output"`
	// AsResult converts the value as for a result first: an array becomes JSON, and an interval text.
	AsResult bool `json:"as_result,omitempty"`
}

// Conflict is ON CONFLICT. Without Write.Sets it is DO NOTHING.
type Conflict struct {
	// Keys are the unique keys that the statement means, as positions of columns.
	Keys [][]int `json:"keys"`
	// Where is the condition of DO UPDATE. It and the Sets read the stored row from Existing, and the proposed row from
	// Excluded.
	Where    int       `json:"where"`
	Existing []RowSlot `json:"existing,omitempty"`
	Excluded []RowSlot `json:"excluded,omitempty"`
}

// Returned is an entry of RETURNING.
type Returned struct {
	Output int `json:"output"`
	// Early says that it reads other tables, so it is evaluated while the row is computed. The other entries are
	// evaluated for the row that storage has stored.
	Early bool `json:"early,omitempty"`
}

// RowSlot is a slot that no operator defines. It is filled with the column that has an id.
type RowSlot struct {
	Slot   Slot   `json:"slot"`
	Column uint32 `json:"column"`
}

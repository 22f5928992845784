// Package charge lists what the basic operations of a call cost, in steps and in bytes. The interpreter and the
// state machine share these prices. A log must replay with the same charges, so a change needs a quirk.
package charge

// Bytes, which count against call_bytes.
const (
	SlotBytes  = 64  // a new table entry
	TableBytes = 128 // a new table
)

// Steps, which count against the limit on instructions.
const (
	WriteSteps      = 16  // a write to the state
	MoveSteps       = 4   // an entry that joins or leaves a sequence
	TableSteps      = 4   // creating a table
	IterSteps       = 2   // an iteration, or a value that is copied or converted to or from JSON
	LookupSteps     = 1   // added for t[k], #t, and t[k] = v outside the state
	MetaSteps       = 2   // following __index or __newindex to a table
	ConcatSteps     = 4   // a value that table.concat joins
	PcallErrorSteps = 100 // an error that pcall catches
)

// The work that one step pays for.
const (
	BytesPerStep = 256 // bytes of a new string
	CompareBytes = 32  // bytes of strings that are compared or looked up
	MovedPerStep = 4   // values that table.insert or table.remove shifts
)

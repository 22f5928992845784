package ledger

import (
	"cmp"
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/builtin/stored"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/luafsm/state"
)

// A Move is what a payment does. A deposit has no From, and a withdrawal no To. The zero value is no payment.
type Move struct {
	Amount   int64
	From, To string
}

// An Entry is what a payment stands for in the books. Equal entries are interchangeable, whenever they were made.
type Entry struct {
	Move
	Key               string // "" for a reversal, whose key has a time
	Tag               string
	Refunds, Reverses string
	Held              lua.LValue
}

// A Row is one of the table Payments. The zero value is no payment.
type Row struct {
	Entry            // with a positive amount
	ID, CallerKey    string
	At               lua.LValue
	Undo             uint64 // the repair that has posted it, or 0
	Undoes           string // the id of the row that it cancels
	Undone, Reversed bool
	Refunded         int64
}

var (
	// FixedColumns are the fields of a row that neither a later payment nor a correction changes.
	FixedColumns = []string{"kind", "amount", "from", "to", "at", "tag", "held", "refunds", "reverses", "refund_tag"}
	// RewrittenColumns are those that an undo of releases 0.16 to 0.19 has changed if the payment itself was wrong.
	RewrittenColumns = []string{"amount", "from", "to", "tag", "held"}
)

func (w Row) Exists() bool { return w.From != "" || w.To != "" }

// Returns gives the key of the payment that a refund or a reversal returns, or "".
func (e Entry) Returns() string { return cmp.Or(e.Refunds, e.Reverses) }

func moveOf(v stored.Value) Move {
	return Move{Amount: v.At("amount").Int(), From: v.At("from").Text(), To: v.At("to").Text()}
}

// RowAt reads the row with an id.
func RowAt(l stored.Value, id string) Row {
	v := l.At(Payments, id)
	if v.Table == nil {
		return Row{}
	}
	w := Row{
		Move:      moveOf(v),
		Tag:       cmp.Or(v.At("tag").Text(), v.At("refund_tag").Text()),
		Refunds:   v.At("refunds").Text(),
		Reverses:  v.At("reverses").Text(),
		Held:      v.At("held").Scalar,
		ID:        id,
		CallerKey: cmp.Or(v.At("for_key").Text(), id),
		At:        v.At("at").Scalar,
		Undo:      uint64(v.At("undo").Int()),
		Undoes:    v.At("undoes").Text(),
		Undone:    v.At("undone").Int() != 0,
		Reversed:  v.At("reversed").Scalar == lua.LTrue,
		Refunded:  v.At("refunded").Int(),
	}
	w.Amount = max(w.Amount, -w.Amount)
	if w.Reverses == "" {
		w.Key = w.CallerKey
	}
	return w
}

// Payment returns the row for a key, unless that is undone, as the ledger's method payment does.
func Payment(l stored.Value, key string) Row {
	if w := RowAt(l, cmp.Or(l.At("current", key).Text(), key)); !w.Undone {
		return w
	}
	return Row{}
}

// CorrectMethod is the private method that a repair calls with a list of the Lua class ledger.Correction.
const CorrectMethod = "correct"

// A column is a field of a correction.
type column struct {
	name  string
	value lua.LValue
}

// AppendCancellation appends the correction that cancels the row. If reusable is set, its key may pay again.
func (w Row) AppendCancellation(b []byte, reusable bool) []byte {
	return w.appendWith(b, column{"undoes", lua.LString(w.ID)}, column{"at", w.At}, column{"reusable", lua.LBool(reusable)})
}

// AppendPayment appends the correction that makes the payment.
func (w Row) AppendPayment(b []byte) []byte { return w.appendWith(b) }

// CorrectionBytesMin returns a lower bound of what either of those appends.
func (w Row) CorrectionBytesMin() int {
	return len("key") + len("amount") + len(w.CallerKey) + len(w.From) + len(w.To) + len(w.Tag) + len(w.Returns())
}

// appendWith appends a table with the fields that are not empty.
func (w Row) appendWith(b []byte, more ...column) []byte {
	columns := append([]column{
		{"key", lua.LString(w.CallerKey)},
		{"amount", lua.LNumber(w.Amount)},
		{"from", lua.LString(w.From)},
		{"to", lua.LString(w.To)},
		{"tag", lua.LString(w.Tag)},
		{"refunds", lua.LString(w.Refunds)},
		{"reverses", lua.LString(w.Reverses)},
		{"held", w.Held},
	}, more...)
	columns = slices.DeleteFunc(columns, func(c column) bool {
		return c.value == nil || lua.LVIsFalse(c.value) || c.value == lua.LString("")
	})
	b = codec.AppendMapLen(b, len(columns))
	for _, c := range columns {
		b, _ = state.AppendValue(codec.AppendString(b, c.name), nil, c.value, state.Limits{Bytes: math.MaxInt32}) // it is a scalar
	}
	return b
}

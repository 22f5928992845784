package undo

import (
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/builtin/ledger"
)

// No method changes what a stored payment says, but a chunk can. An undo of that chunk must restore the row even
// after the books were set aside, or the sums would no longer match the balances.

// noteEdits records the stored rows that a step has made differ. pairs has the rows that the step has added.
func (r *Replay) noteEdits(s *step, object string, pairs []pair) {
	edited := r.paymentsIn(object).edited
	written := s.actual.Writes
	if s.repaired != nil {
		written = slices.Concat(written, s.repaired.Writes)
	}
	for _, p := range written {
		isInRow := len(p) > 3 && hasPrefix(p, field(object, ledger.Payments))
		if isInRow && slices.Contains(ledger.FixedColumns, p[3].String()) && r.differs(p) {
			edited[p[2].String()] = true
		}
	}
	for _, p := range pairs { // a new payment has taken the id of one that has expired
		delete(edited, p.was.ID)
		delete(edited, p.is.ID)
	}
}

// addEdits adds the edits that the comparison leaves out to the paths that need a repair. It skips a row that gets a
// correction, since that one differs for another reason too.
func (r *Replay) addEdits() {
	for object, list := range r.payments {
		if len(list.edited) == 0 || !r.areBooksAside(object) || r.keepsObject(object) {
			continue
		}
		corrected := map[string]bool{}
		for _, d := range list.open() {
			corrected[d.was.ID] = true
		}
		for id := range list.edited {
			at := field(object, ledger.Payments, lua.LString(id))
			if corrected[id] || tableAt(r.actual, at) == nil || tableAt(r.repaired, at) == nil {
				continue
			}
			for _, name := range ledger.FixedColumns {
				if p := field(object, ledger.Payments, lua.LString(id), lua.LString(name)); r.differs(p) {
					r.damaged.add(p)
				}
			}
		}
	}
}

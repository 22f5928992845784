package undo

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// No method changes what a stored payment says, but a chunk can. An undo of that chunk must restore the row even
// after the books were set aside, or the sums would no longer match the balances.

// fixedFields are the fields of a row that neither a later payment nor a correction changes.
var fixedFields = []string{"kind", "amount", "from", "to", "at", "tag", "held", "refunds", "reverses", "refund_tag"}

// noteEdits records the stored rows that a step has made differ. pairs has the rows that the step has added.
func (r *Replay) noteEdits(s *step, ledger string, pairs []pair) {
	edited := r.paymentsIn(ledger).edited
	written := s.actual.Writes
	if s.repaired != nil {
		written = slices.Concat(written, s.repaired.Writes)
	}
	for _, p := range written {
		isInRow := len(p) > 3 && hasPrefix(p, field(ledger, "payments"))
		if isInRow && slices.Contains(fixedFields, p[3].String()) && r.differs(p) {
			edited[p[2].String()] = true
		}
	}
	for _, p := range pairs { // a new payment has taken the id of one that has expired
		delete(edited, p.was.id)
		delete(edited, p.is.id)
	}
}

// addEdits adds the edits that the comparison leaves out to the paths that need a repair. It skips a row that gets a
// correction, since that one differs for another reason too.
func (r *Replay) addEdits() {
	for ledger, list := range r.payments {
		if len(list.edited) == 0 || !r.areBooksAside(ledger) || r.keepsObject(ledger) {
			continue
		}
		corrected := map[string]bool{}
		for _, d := range list.open() {
			corrected[d.was.id] = true
		}
		for id := range list.edited {
			at := field(ledger, "payments", lua.LString(id))
			if corrected[id] || tableAt(r.actual, at) == nil || tableAt(r.repaired, at) == nil {
				continue
			}
			for _, name := range fixedFields {
				if p := field(ledger, "payments", lua.LString(id), lua.LString(name)); r.differs(p) {
					r.damaged.add(p)
				}
			}
		}
	}
}

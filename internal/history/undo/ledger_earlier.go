package undo

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// Undos cross by arithmetic. To cancel a payment in the actual ledger is the same as to make it in the replay. So what an
// earlier undo has corrected no longer differs, unless this undo takes back that one.

// entryFields are the fields of a row that an undo of releases 0.16 to 0.19 has changed if the payment itself was wrong.
var entryFields = []string{"amount", "from", "to", "tag", "held"}

// followCorrections follows an earlier undo that has changed the actual ledger.
func (r *Replay) followCorrections(s *step, ledger string) {
	list := r.paymentsIn(ledger)
	if command.CorrectsLedgers(s.Source) {
		r.setBooksAside(ledger)
	} else {
		r.followRewrite(s, ledger)
	}
	for _, w := range rowsAdded(r.actual, s, s.actual, ledger) {
		switch {
		case w.undo != s.actual.Index:
			continue
		case w.undoes != "":
			list.add(s, pair{is: w})
		default:
			list.add(s, pair{was: w})
		}
		list.corrected = true
	}
	clear(list.refunds)
	for _, d := range list.differences {
		list.noteRefunds(d.pair)
	}
}

// followRewrite follows an undo that has removed or changed rows, as releases 0.16 to 0.19 did. It compares those rows anew.
func (r *Replay) followRewrite(s *step, ledger string) {
	list := r.paymentsIn(ledger)
	list.rewrittenAt = s.actual.Index
	if list.unreadable != 0 { // it has left gaps in the numbers, which the repaired ledger lacks
		r.setBooksAside(ledger)
	}
	newest := map[string]*difference{} // an older payment had the key only until it expired
	for _, d := range list.open() {
		newest[d.key()] = d
	}
	for _, id := range rewrittenRows(s, ledger) {
		if d := newest[id]; d != nil {
			offset(list.surplus, d.was.entry)
			offset(list.missing, d.is.entry)
			d.pair = pair{}
			list.corrected = true
		}
		if r.keepsObject(ledger) && !r.undoes(s.actual.Index) { // the repaired ledger is only a copy of the actual one
			continue
		}
		if p := (pair{rowAt(r.actual, ledger, id), rowAt(r.repaired, ledger, id)}); p.was.entry != p.is.entry {
			r.setBooksAside(ledger)
			list.add(s, p)
		}
	}
}

// rewrittenRows returns the ids of the payments that a step has added, removed or changed.
func rewrittenRows(s *step, ledger string) (ids []string) {
	for _, p := range s.actual.Writes {
		inRow := len(p) >= 3 && hasPrefix(p, field(ledger, "payments"))
		if inRow && (len(p) == 3 || slices.Contains(entryFields, p[3].String())) {
			ids = append(ids, p[2].String())
		}
	}
	return union(ids, nil)
}

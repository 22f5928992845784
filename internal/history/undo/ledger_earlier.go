package undo

import (
	"slices"

	"github.com/syncsh/syncsh/internal/builtin/ledger"
	"github.com/syncsh/syncsh/internal/command"
)

// Undos cross by arithmetic. To cancel a payment in the actual ledger is the same as to make it in the replay. So what an
// earlier undo has corrected no longer differs, unless this undo takes back that one.

// followCorrections follows an earlier undo that has changed the actual ledger.
func (r *Replay) followCorrections(s *step, object string) {
	list := r.paymentsIn(object)
	if command.CorrectsLedgers(s.Source) {
		r.setBooksAside(object)
	} else {
		r.followRewrite(s, object)
	}
	for _, w := range rowsAdded(r.actual, s, s.actual, object) {
		switch {
		case w.Undo != s.actual.Index:
			continue
		case w.Undoes != "":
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
func (r *Replay) followRewrite(s *step, object string) {
	list := r.paymentsIn(object)
	list.rewrittenAt = s.actual.Index
	if list.unreadable != 0 { // it has left gaps in the numbers, which the repaired ledger lacks
		r.setBooksAside(object)
	}
	newest := map[string]*difference{} // an older payment had the key only until it expired
	for _, d := range list.open() {
		newest[d.key()] = d
	}
	for _, id := range rewrittenRows(s, object) {
		if d := newest[id]; d != nil {
			offset(list.surplus, d.was.Entry)
			offset(list.missing, d.is.Entry)
			d.pair = pair{}
			list.corrected = true
		}
		if r.keepsObject(object) && !r.undoes(s.actual.Index) { // the repaired ledger is only a copy of the actual one
			continue
		}
		if p := (pair{ledger.RowAt(objectIn(r.actual, object), id), ledger.RowAt(objectIn(r.repaired, object), id)}); p.was.Entry != p.is.Entry {
			r.setBooksAside(object)
			list.add(s, p)
		}
	}
}

// rewrittenRows returns the ids of the payments that a step has added, removed or changed.
func rewrittenRows(s *step, object string) (ids []string) {
	for _, p := range s.actual.Writes {
		inRow := len(p) >= 3 && hasPrefix(p, field(object, ledger.Payments))
		if inRow && (len(p) == 3 || slices.Contains(ledger.RewrittenColumns, p[3].String())) {
			ids = append(ids, p[2].String())
		}
	}
	return union(ids, nil)
}

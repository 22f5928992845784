package undo

import (
	"context"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/luafsm"
)

// A later call that failed, or reported that it changed nothing, stays without effect: its caller was told so.
// But "already paid" tells a customer that the payment counts. Only the operator knows what a result meant, and
// names each such call with --rerun INDEX. That flag also answers for one call whose payment is in doubt.

// findReruns checks that each index of --rerun is that of a call after the start of the mistake.
func (m *Mistake) findReruns(ctx context.Context, logs *history.Past) error {
	indexes := m.name.RerunIndexes
	if len(indexes) == 0 {
		return nil
	}
	if indexes[0] < m.First() {
		return fmt.Errorf("--rerun %d: that index precedes the mistake", indexes[0])
	}
	found := 0
	err := logs.Commands(ctx, indexes[0], indexes[len(indexes)-1], func(logged history.Logged) bool {
		if logged.Index == indexes[found] {
			if c, err := command.Decode(logged.Command); err == nil && isSelectable(&c) {
				found++
			}
		}
		return found < len(indexes)
	})
	if err == nil && found < len(indexes) {
		return fmt.Errorf("--rerun %d: that index is not a call or a chunk", indexes[found])
	}
	return err
}

// followRerun follows a call or chunk that --rerun names by its index.
func (r *Replay) followRerun(s *step, undone bool) error {
	index := s.actual.Index
	switch {
	case undone:
		return fmt.Errorf("--rerun %d: that call is also among those to undo; leave it out of one or the other", index)
	case !s.actual.Ran:
		return fmt.Errorf("--rerun %d: that call never ran: it was a retry, or was rejected", index)
	case command.Succeeded(s.actual.Result) && !changedNothing(s.actual):
		err := r.followCall(s)
		if !s.allowed {
			r.needlessReruns = append(r.needlessReruns, index)
		}
		return err
	}
	s.meant = true
	err := r.runAndJudge(s, r.rerunning(s, outsideSession(s.encoded)))
	if !changedNothing(s.repaired) {
		r.Reruns++
	}
	return err
}

// checkReruns returns an error if --rerun names a call that it makes no difference to. The exception is a call
// that an earlier undo has named, since this one must repeat that flag, even if it keeps the call's ledger.
func (r *Replay) checkReruns() error {
	for _, index := range r.needlessReruns {
		if !slices.ContainsFunc(r.undos, func(earlier loggedUndo) bool { return hasIndex(earlier.RerunIndexes, index) }) {
			return fmt.Errorf("--rerun %d: that call had an effect, so it runs again anyway", index)
		}
	}
	return nil
}

// A trial is what a call that had no effect would do without the mistake.
type trial struct {
	result     []byte
	hasEffect  bool
	repairable bool // it sets no timer, and changes no object that the repair must not change
	retries    bool // it pays under the key of an undone payment
}

// tryCall runs a call on the repaired machine, and rolls it back.
func (r *Replay) tryCall(rerun func() *luafsm.Effect) trial {
	var e *luafsm.Effect
	result := r.repaired.Try(func() *luafsm.Effect {
		e = rerun()
		return e
	})
	isBuiltIn := func(p path) bool { return r.Reversal(p[0].String()) != "" }
	return trial{
		result:     result,
		hasEffect:  command.Succeeded(result) && !changedNothing(e),
		repairable: len(setBy(e)) == 0 && !slices.ContainsFunc(e.Writes, isBuiltIn),
		retries:    command.Succeeded(result) && r.retries(e),
	}
}

// findIneffective records a call that stays without effect, although it would have returned something else.
func (r *Replay) findIneffective(kind Kind, s *step, t trial) {
	f := r.describe(kind, s, t.result, nil)
	f.Rerunnable = t.hasEffect && t.repairable
	r.add(f)
}

package undo

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// The data alone says which rows are due, so a repair needs no ids for deadlines. A row that is overdue on the repaired
// machine fires after the repair.

// followRow follows a tick that has fired a row's deadline. The repaired machine repeats that call if the row has the same
// time there, and the call succeeds on both. Otherwise the row stays as it is.
func (r *Replay) followRow(s *step) error {
	s.fires(s.actual.Row.Call)
	if !command.Succeeded(s.actual.Result) {
		return r.settle(s)
	}
	refire := func() *luafsm.Effect { return r.repaired.RefireRow(s.actual) }
	withoutQuota := func() *luafsm.Effect { return r.repaired.WithoutQuota(refire) }
	if r.repaired.HasDeadline(s.actual.Row.Deadline) && command.Succeeded(r.repaired.Try(withoutQuota)) {
		return r.runAndJudge(s, refire)
	}
	own := slices.IndexFunc(s.actual.Writes, func(p path) bool { return p[0].String() == s.Object }) // it has changed its row
	r.find(Needless, s, nil, s.actual.Writes[own])
	return r.settle(s)
}

// overtakes reports whether a step has removed a deadline that is overdue only on the repaired machine. That deadline's
// call would be lost.
func overtakes(s *step) bool {
	if len(s.repaired.Overtaken) == 0 {
		return false
	}
	actual := map[luafsm.Deadline]bool{}
	for _, d := range s.actual.Overtaken {
		actual[d] = true
	}
	return slices.ContainsFunc(s.repaired.Overtaken, func(d luafsm.Deadline) bool { return !actual[d] })
}

// Overdue counts the rows that the plan makes overdue at a time, by the prototype:method that they fire. Like Changes,
// it must be called before the replay continues.
func (p *Plan) Overdue(nowMs int64) map[string]int {
	r, counts := p.replay, map[string]int{}
	for _, object := range p.objects {
		for method, rows := range r.repaired.OverdueOnlyHere(object, r.actual, max(nowMs, r.actual.Machine().Clock())) {
			counts[r.qualified(object, method)] += rows
		}
	}
	return counts
}

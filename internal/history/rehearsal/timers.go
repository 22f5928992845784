package rehearsal

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// PendingTimers reports how the timers that are pending at the end of a rehearsal would fare,
// if the scripts were deployed then and no more calls arrived.
type PendingTimers struct {
	Fired   int
	Blocked int // not fired, because a migration has halted
	// Replayed counts the timers that were pending in the replay's separate state. They fire too.
	Replayed int
	// Failing counts the timers that fail with the deployed scripts too. Failures has the others.
	Failing  int
	Failures []*TimerFailure
	// Differences summarises how the objects, events and new timers differ from those with the deployed
	// scripts. It is empty if the scripts migrate the state, because the two are not comparable.
	Differences []string

	failed map[timerMethod]bool // with the new scripts, whether or not with the deployed ones
}

// A timerMethod is a method that timers call. Instances share those of their prototype.
type timerMethod struct{ prototype, method string }

// A TimerFailure groups the timers of one method that fail with the same error.
type TimerFailure struct {
	Method string // object:method, of the first such timer
	Error  string // with # for the numbers that vary
	Timers int
	Result []byte // the encoded error of the first timer that failed in this way
}

// firePending fires the pending and waiting timers of m, which is the state at index with the scripts
// deployed, as d describes it. This leaves m unusable. If compare is true, it also compares the
// resulting state with that of the deployed scripts.
func (p *Past) firePending(ctx context.Context, m *luafsm.Machine, d *command.Description, index uint64, compare bool) (r PendingTimers, err error) {
	m.UnparkTimers()
	tried := newFiring(m)
	groups, failed, err := r.fire(ctx, tried, d)
	if err != nil || r.Fired == 0 || (len(failed) == 0 && !compare) {
		return r, err
	}
	old, err := p.At(ctx, index)
	if err == nil {
		deployNow(old, nil, nil) // only uses up an index, as the deploy on m did, because timers may store theirs
		err = old.FinishMigrations(nil, ctx.Err)
	}
	if err != nil {
		return r, err
	}
	old.UnparkTimers()
	deployed := newFiring(old)
	_, err = deployed.run(func(t command.TimerSet, failure []byte) error {
		if failure != nil && failed[t.ID] == nil {
			deployed.effects.add(timerGroup(t)+" that fail", "")
		}
		// A timer that only waits for room would still have run, unlike one that now fails outright.
		if group := failed[t.ID]; group != nil && failure != nil && (!old.TimerBlocked(t.ID) || m.TimerBlocked(t.ID)) {
			group.Timers--
			r.Failing++
		}
		return ctx.Err()
	})
	if compare {
		was, is := old.Publish(), m.Publish()
		defer was.Release()
		defer is.Release()
		r.Differences = append(luafsm.Summarize(was, is, was.Objects()), deployed.effects.differences(tried.effects)...)
	}
	r.failed = map[timerMethod]bool{}
	for kind := range groups {
		r.failed[kind.timerMethod] = true
	}
	r.addFailures(groups)
	return r, err
}

// fireReplayed also fires the timers that a replay on a separate state leaves pending. Unlike the
// actual ones, they were set by the new scripts. Methods whose actual timers fail are already accounted for.
func (r *PendingTimers) fireReplayed(ctx context.Context, m *luafsm.Machine, d *command.Description) error {
	var replayed PendingTimers
	groups, _, err := replayed.fire(ctx, newFiring(m), d)
	maps.DeleteFunc(groups, func(kind failureKind, _ *TimerFailure) bool { return r.failed[kind.timerMethod] })
	r.Replayed = replayed.Fired
	r.addFailures(groups)
	return err
}

// A failureKind identifies a TimerFailure.
type failureKind struct {
	timerMethod
	pattern string // see errorPattern
}

// fire fires and counts the pending timers. It returns their failures, by kind and by timer id.
func (r *PendingTimers) fire(ctx context.Context, f *firing, d *command.Description) (groups map[failureKind]*TimerFailure, failed map[uint64]*TimerFailure, err error) {
	groups, failed = map[failureKind]*TimerFailure{}, map[uint64]*TimerFailure{}
	r.Blocked, err = f.run(func(t command.TimerSet, failure []byte) error {
		r.Fired++
		if failure != nil {
			o, _ := d.Object(t.Object)
			text := errorText(decode(failure))
			k := failureKind{timerMethod{cmp.Or(o.Prototype, t.Object), t.Method}, errorPattern(text)}
			if groups[k] == nil {
				groups[k] = &TimerFailure{Method: t.Object + ":" + t.Method, Error: clipError(text), Result: bytes.Clone(failure)}
			}
			failed[t.ID] = groups[k]
			groups[k].Timers++
			groups[k].Error = maskVarying(groups[k].Error, text)
		}
		return ctx.Err()
	})
	return groups, failed, err
}

func (r *PendingTimers) addFailures(groups map[failureKind]*TimerFailure) {
	r.Failures = slices.DeleteFunc(slices.AppendSeq(r.Failures, maps.Values(groups)), func(f *TimerFailure) bool { return f.Timers == 0 })
	slices.SortFunc(r.Failures, func(a, b *TimerFailure) int {
		return cmp.Or(cmp.Compare(a.Method, b.Method), cmp.Compare(a.Error, b.Error))
	})
}

// counterparts maps the ids of timers to those of the same calls among others. Both lists are in
// the order in which they are due. One additional timer shifts all later ids, which objects store.
func counterparts(timers, others []command.TimerSet) map[uint64]uint64 {
	type call struct{ object, method, args string }
	unmatched := map[call][]uint64{}
	for _, t := range others {
		c := call{t.Object, t.Method, string(t.Args)}
		unmatched[c] = append(unmatched[c], t.ID)
	}
	ids := map[uint64]uint64{}
	for _, t := range timers {
		if c := (call{t.Object, t.Method, string(t.Args)}); len(unmatched[c]) > 0 {
			ids[t.ID], unmatched[c] = unmatched[c][0], unmatched[c][1:]
		}
	}
	return ids
}

package model

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// checkRestore replays the log on a second state machine, which must produce the same results as
// the original run. Between log entries, the check often replaces that state machine with one
// restored from its snapshot, sends it a dry run or an Explain query, or compacts it. None of these
// may affect the results.
func checkRestore(r *run) error {
	m, random := newMachine(), r.random()
	for _, e := range r.entries {
		switch n := random.IntN(12); {
		case n < 3 && m.Index() >= r.upgradeIndex:
			m = restored(m)
		case n == 3:
			if other := r.entries[random.IntN(len(r.entries))]; other.commands != nil {
				m.DryRun(other.commands[0], e.head.Clock, nil)
			}
		case n == 4:
			query(m, command.AppendExplain(nil, "accounts", "churn", must(client.EncodeArgs(8))))
		case n > 8:
			m.Compact(2000, 0)
		}
		if got := apply(m, e.Entry, nil); got != e.after {
			return fmt.Errorf("entry %d to %d:\n got %#v\nwant %#v", e.First(), e.Index, got, e.after)
		}
	}
	return nil
}

// checkBatching checks that it makes no difference whether commands share a log entry. It replays
// the run with one command per entry, and expects the same results and state.
//
// Entries applied during a migration or a build are left out of that comparison, because each extra entry
// would run another step. A second replay splits those entries too, and checks only the
// guarantees about timers and random numbers.
func checkBatching(r *run) error {
	m, split := newMachine(), newRecorder(r.seed)
	for _, e := range r.entries {
		if e.commands == nil {
			apply(m, e.Entry, nil)
			split.skipTo(e.Index)
			continue
		}
		entries := [][][]byte{e.commands}
		if !slices.ContainsFunc(r.steps[e.First()-1:e.Index+1], func(s step) bool { return s.runningMigrations+s.haltedMigrations > 0 || s.building }) {
			entries = slices.Collect(slices.Chunk(e.commands, 1))
		}
		var got summary
		results := ""
		for _, commands := range entries {
			got = apply(m, nextEntry(m, e.head, commands...), nil)
			results += got.results
		}
		if got.digest != e.after.digest || results != e.after.results {
			return fmt.Errorf("entry %d to %d gives other results or another state when it is split", e.First(), e.Index)
		}
		split.clock = e.head.Clock
		for _, cmd := range e.commands {
			split.commit(cmd)
		}
	}
	split.upgradeIndex = r.upgradeIndex
	split.backups = r.backups
	if _, err := checkTimers(r); err != nil {
		return err
	}
	if err := cmp.Or(checkUniqueUUIDs(r), settle(split), checkUniqueUUIDs(split.run)); err != nil {
		return err
	}
	waiting, err := checkTimers(split.run)
	if err == nil && len(waiting) > 0 {
		err = fmt.Errorf("the timers set at these indexes never fired: %v", waiting)
	}
	if err != nil {
		return fmt.Errorf("with one command per entry: %w", err)
	}
	return nil
}

// checkSessions checks that the sessions of other logins have not displaced the generator's.
func checkSessions(r *run) error {
	if i := slices.IndexFunc(r.steps, func(s step) bool { return s.result.Code == command.CodeSession }); i >= 0 {
		return fmt.Errorf("index %d: %s", i, r.steps[i].result.Message)
	}
	return nil
}

// settle makes the state machine finish all pending migrations and timers. It removes the state
// quota, ends the holds of loads, and fixes the deliberate bug in money.lua that halts migrations. It then applies tick
// commands, as a leader would, until no work is left. While the migrations run, it keeps a timer
// due at all times, to check that timers can't starve them.
func settle(r *recorder) error {
	const ticksMax = 500
	r.commit(command.AppendSetting(nil, 0, 0, "state_bytes", 0))
	for _, t := range queryOne(r.m, command.AppendListTimers(nil), command.DecodeTimerList).Timers {
		if t.IsHold() {
			r.commit(command.AppendTimers(nil, command.RetryTimers, t.ID))
		}
	}
	// Deploy the version of money.lua without the deliberate bug. That is needed if the bug has
	// halted a migration, or if a migration is still running and could yet hit the bug.
	if last := r.steps[len(r.steps)-1]; last.haltedMigrations+last.runningMigrations > 0 {
		r.commit(deploy(moneyModule(false)))
	}
	r.commit(call("clock", "spin", true))
	for n := 0; r.steps[len(r.steps)-1].runningMigrations > 0; n++ {
		if n == ticksMax {
			return errors.New("a timer starves the migrations")
		}
		r.commit(command.AppendTick(nil))
	}
	r.commit(call("clock", "spin", false))
	if l := queryOne(r.m, command.AppendListMigrations(nil), command.DecodeMigrationList); l.Failed > 0 {
		return fmt.Errorf("a migration stays halted after its module was corrected: %+v", l.Migrations[0])
	}
	for n := 0; r.steps[len(r.steps)-1].nextTimer > 0; n++ {
		if n == ticksMax {
			return errors.New("the machine never becomes idle")
		}
		r.clock = max(r.clock, r.steps[len(r.steps)-1].nextTimer)
		r.commit(command.AppendTick(nil))
	}
	return nil
}

// checkTimers checks that timers fire at most once and in order, and that a migration does not
// starve them.
//
// It returns the pending timers that must eventually fire without help from an operator or a
// deploy. The returned map's keys are the log indexes at which those timers were set, and its
// values are the names of the timers' objects.
func checkTimers(r *run) (pending map[any]string, err error) {
	pending = map[any]string{}
	ended, lastDue, lastStep := map[any]string{}, map[string]float64{}, int64(0)
	for i, s := range r.steps {
		upgraded := i > int(r.upgradeIndex)
		if gone := s.removed(); gone != nil {
			isGone := func(_ any, owner string) bool { return slices.Contains(gone, owner) }
			maps.DeleteFunc(pending, isGone)
			if s.loaded() { // its timers start over
				maps.DeleteFunc(ended, isGone)
				maps.DeleteFunc(lastDue, func(owner string, _ float64) bool { return slices.Contains(gone, owner) })
				maps.Copy(pending, r.backups[s.command.Load.ID-1].timers)
			}
		}
		if s.command.Action == command.DiscardTimers && s.result.Code == command.CodeOK {
			clear(pending)
		}
		for _, e := range s.events {
			values := decode(e.Values)
			setAt, method := valueAt(values, 1.0), valueAt(values, 2.0)
			switch {
			case e.Topic == "armed" && (method == "ring" || method == "cross" || (method == "grow" && upgraded)):
				pending[setAt] = e.Object
			case e.Topic == "disarmed":
				ended[setAt] = e.Object
				delete(pending, setAt)
			case e.Topic == "rang" && ended[setAt] != "":
				return nil, fmt.Errorf("index %d: the timer set at %v fires again, or although it was cancelled", i, setAt)
			case e.Topic == "rang":
				ended[setAt] = e.Object
				delete(pending, setAt)
				if due, ordered := valueAt(values, 3.0).(float64); ordered && upgraded {
					// Tolerate a difference of 1 ms, because the Lua function after() rounds a
					// timer's due time up.
					if due+1 < lastDue[e.Object] {
						return nil, fmt.Errorf("index %d: the timer of %s set at %v fires out of order", i, e.Object, setAt)
					}
					lastDue[e.Object] = due
				}
			}
		}
		if upgraded && s.command.Kind == command.Tick && slices.ContainsFunc(s.events, func(e luafsm.Event) bool { return e.Topic == "step" }) {
			if due := s.nextTimer; due > 0 && due < lastStep && due == r.steps[i-1].nextTimer {
				return nil, fmt.Errorf("index %d: a second migration step overtakes a timer that is due", i)
			}
			lastStep = s.clock
		}
	}
	return pending, nil
}

// removed returns the objects that the step has dropped or replaced.
func (s step) removed() []string {
	switch {
	case s.result.Code != command.CodeOK:
	case s.command.Kind == command.Drop:
		return []string{s.command.Object}
	case s.command.Kind == command.DropAll, s.loaded():
		return s.command.Objects
	}
	return nil
}

// checkUniqueUUIDs checks the state machine's random numbers: no two calls or migration steps may
// generate the same UUID.
func checkUniqueUUIDs(r *run) error {
	seen := map[string]bool{}
	for _, s := range r.steps[r.upgradeIndex:] {
		for _, e := range s.events {
			if e.Topic != "step" && e.Topic != "draw" {
				continue
			}
			if seen[string(e.Values)] {
				return fmt.Errorf("index %d: %s draws a UUID that was drawn before", e.Index, e.Object)
			}
			seen[string(e.Values)] = true
		}
	}
	return nil
}

// checkStepwise checks that a stepwise migration, which is spread over several log entries, gives
// the same result as an ordinary one. Starting from random states of the run, it migrates the
// objects "accounts" and "bonus" in both ways and compares their rows.
//
// The stepwise deploy may be rejected in one case only: the migration of "bonus" pays into
// "accounts" immediately, in the same log entry as the deploy.
func checkStepwise(r *run) error {
	m, random := newMachine(), r.random()
	for _, e := range r.entries[:len(r.entries)-1] {
		apply(m, e.Entry, nil)
		if s := r.steps[e.Index]; e.Index < r.upgradeIndex || s.runningMigrations+s.haltedMigrations > 0 || !m.Has("accounts") || !m.Has("bonus") || random.IntN(12) > 0 {
			continue
		}
		ordinary := restored(m)
		execute(ordinary, command.AppendSetting(nil, 0, 0, "state_bytes", 0))
		execute(ordinary, deploy(moneyModule(false)))
		tickWhileDue(ordinary)
		stepwise, versions := restored(ordinary), versionsOf(ordinary)
		accounts := config{name: "accounts", version: versions["accounts"] + 1}
		bonus := config{name: "bonus", version: versions["bonus"] + 1, payAtStep: random.IntN(5)}
		check(execute(ordinary, deploy(accounts.script())).Err())
		check(execute(ordinary, deploy(bonus.script())).Err())
		tickWhileDue(ordinary)

		accounts.stepwise, bonus.stepwise = true, random.IntN(4) > 0
		if err := execute(stepwise, deploy(accounts.script(), bonus.script())).Err(); err != nil {
			if bonus.payAtStep == 0 || (bonus.stepwise && bonus.payAtStep > 1) || client.CodeOf(err) != command.CodeBadArgument {
				return fmt.Errorf("after index %d, %+v is rejected: %w", e.Index, bonus, err)
			}
			continue
		}
		tickWhileDue(stepwise)
		got, want := readObjects(stepwise), readObjects(ordinary)
		for _, name := range objects {
			if got, want := decode(got[name].Values), decode(want[name].Values); !reflect.DeepEqual(valueAt(got, 1.0, "rows"), valueAt(want, 1.0, "rows")) {
				return fmt.Errorf("after index %d, with %+v, the rows of %s are %v; want %v", e.Index, bonus, name, valueAt(got, 1.0, "rows"), valueAt(want, 1.0, "rows"))
			}
		}
	}
	return nil
}

// tickWhileDue ticks until no migration is running and no timer is due.
func tickWhileDue(m *luafsm.Machine) {
	for range 500 {
		due, pending := m.NextTimer()
		if running, _ := m.Migrations(); running == 0 && (!pending || due > m.Clock()) {
			return
		}
		execute(m, command.AppendTick(nil))
	}
	panic("the machine never becomes idle")
}

// objectPath is a path within an object. Its keys are strings or float64s.
type objectPath struct {
	object string
	path   []any
}

func (p objectPath) keys() (keys []lua.LValue) {
	return must(luafsm.DecodePath(must(client.EncodeArgs(p.path...))))
}

// valueAfter returns the value at the path p after the given step (one command of the test run).
// The second result is false if the object could not be read then, because it was being migrated.
func (p objectPath) valueAfter(st step) (value any, available bool) {
	read := st.objects[p.object]
	return valueAt(valueAt(decode(read.Values), 1.0), p.path...), read.Code != command.CodeOverloaded
}

// checkWatch starts watches at random times, and applies each watch's changes to a local copy of
// the value. The copy must match the real state.
func checkWatch(r *run) error {
	m, random := newMachine(), r.random()
	// Keep the path and a local copy of each watched value. The copy is stored in a wrapper table,
	// under the key nil. A change that replaces the whole value can then be applied in the same way
	// as a change to one field.
	paths, copies := map[*luafsm.Watch]objectPath{}, map[*luafsm.Watch]table{}
	for _, e := range r.entries {
		if random.IntN(10) == 0 {
			p := objectPath{objects[random.IntN(len(objects))], [][]any{nil, {"rows"}, {"rows", 1.0}, {"junk", 1.0}}[random.IntN(4)]}
			if value, available := p.valueAfter(r.steps[m.Index()]); available {
				if w := m.WatchPlace(p.object, p.keys()); copies[w] == nil {
					paths[w], copies[w] = p, table{nil: value}
				}
			}
		}
		apply(m, e.Entry, nil)
		for _, c := range m.Changes() {
			parent, key := copies[c.Watch], any(nil)
			for i, path := 1, decode(c.Path).(table); i <= len(path); i++ {
				parent, _ = parent[key].(table)
				key = path[float64(i)]
			}
			if parent == nil {
				return fmt.Errorf("index %d: the watch of %v reports a change below a value that is no table", c.Index, paths[c.Watch])
			}
			parent[key] = decode(c.Value)
			if c.Value == nil {
				delete(parent, key)
			}
		}
		for w, p := range paths {
			if want, available := p.valueAfter(r.steps[e.Index]); available && !reflect.DeepEqual(copies[w][nil], want) {
				return fmt.Errorf("index %d: the watch of %v has %v; want %v", e.Index, p, copies[w][nil], want)
			}
		}
	}
	return nil
}

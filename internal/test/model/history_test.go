package model

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/history/rehearsal"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// checkHistory writes the log of the test run r to a data directory. It then checks the queries
// about past states that the CLI can answer from such a directory: Past.At, Past.Blame and
// Past.Rehearse.
func checkHistory(r *run) error {
	p := writeDataDir(r)
	err := errors.Join(checkAt(r, p), checkBlame(r, p), checkRehearse(r, p))
	if err == nil && len(p.Doubts) > 0 && r.upgradeIndex == 0 {
		err = errors.New(p.Doubts[0].Text)
	}
	return err
}

// writeDataDir writes the run's log to an in-memory data directory, with snapshots at random entries.
func writeDataDir(r *run) *history.Past {
	fs, m, random := persist.NewMemFS(), newMachine(), r.random()
	dir := must(persist.Open("n1", persist.Options{FS: fs, SegmentBytes: 64 << 10, History: persist.History{Bytes: 1 << 40}}))
	defer dir.Close()
	check(dir.SetIdentity(persist.Identity{NodeID: 7, Name: "n1", Cluster: strings.Repeat("ab", 16)}))
	must(dir.Load())
	for _, e := range r.entries {
		check(dir.Append(raft.Save{HardState: &raft.HardState{Term: 1, Commit: m.Index()}, Entries: []raft.Entry{e.Entry}}))
		check(dir.Flush())
		apply(m, e.Entry, nil)
		if random.IntN(25) == 0 && e.Index >= r.upgradeIndex {
			s, v := must(dir.CreateSnapshot(m.Index(), 1, raft.Configuration{})), m.Publish()
			check(v.Dump(s))
			v.Release()
			must(s.Finish())
			check(dir.Compact(m.Index()))
		}
	}
	return must(history.Open("n1", fs))
}

func checkAt(r *run, p *history.Past) error {
	for random, n := r.random(), 0; n < 3; n++ {
		index := random.IntN(len(r.steps))
		if got := readObjects(must(p.At(context.Background(), uint64(index)))); !reflect.DeepEqual(got, r.steps[index].objects) {
			return fmt.Errorf("at %d: %v; want %v", index, got, r.steps[index].objects)
		}
	}
	return nil
}

// checkBlame checks Past.Blame, which finds the commands that changed the value at a path in an
// object's state. It picks a random path. Blame must return exactly the log indexes at which that
// value visibly changed.
func checkBlame(r *run, p *history.Past) error {
	random := r.random()
	path := objectPath{objects[random.IntN(3)], []any{"rows", float64(1 + random.IntN(4))}}
	var want, got []int
	var last any
	for i, s := range r.steps {
		if value, available := path.valueAfter(s); available && value != last {
			want, last = append(want, i), value
		}
	}
	for _, c := range slices.Backward(must(p.Blame(context.Background(), path.object, path.keys(), uint64(len(r.steps)-1), len(r.steps)))) {
		if value, _ := path.valueAfter(r.steps[c.Index]); len(c.Writes) == 1 && !c.Writes[0].TooLarge && decode(c.Writes[0].Value) != value {
			return fmt.Errorf("blame of %v: %v at %d; want %v", path, decode(c.Writes[0].Value), c.Index, value)
		}
		got = append(got, int(c.Index))
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("blame of %v: indexes %v; want %v", path, got, want)
	}
	// Blame must warn that it leaves out an unfinished migration, if there is one. Otherwise it may do
	// so only if a drop may have ended one: it looks at whole entries, which hold several commands.
	doubts := len(p.Doubts)
	p.Doubts = slices.DeleteFunc(p.Doubts, func(d diag.Diagnostic) bool { return d.Code == diag.MissingHistory })
	warned := len(p.Doubts) < doubts
	var migrating, migrated, dropped bool
	for _, s := range r.steps {
		_, available := path.valueAfter(s)
		exists := s.objects[path.object].Code != command.CodeNotFound
		dropped = dropped || (migrated && !exists)
		migrating = !available
		migrated = migrated || migrating
	}
	if warned != migrating && !(warned && dropped) {
		return fmt.Errorf("blame of %v: warns of an unfinished migration: %v; migrating: %v; dropped after one: %v", path, warned, migrating, dropped)
	}
	return nil
}

// checkRehearse checks Past.Rehearse, which previews a deploy by replaying past calls with the new
// scripts. The check rehearses scripts that should not change any result, on ranges of the log
// during which the deployed code stayed the same.
//
// First, it takes the longest such range after a change of code, and rehearses the scripts that
// were deployed at the time. Second, it takes the range before the first change of code, and
// rehearses a new version of "accounts" whose migration does nothing.
func checkRehearse(r *run, p *history.Past) error {
	var from, to, firstEnd, start raft.Index
	firstDeploy := slices.IndexFunc(r.entries, func(e entry) bool { return r.steps[e.Index].command.Kind.Deploys() })
	for _, e := range r.entries[firstDeploy+1:] {
		if slices.ContainsFunc(r.steps[e.First():e.Index+1], changesCode) {
			start = e.Index
			continue
		}
		if start == 0 {
			firstEnd = e.Index
		} else if e.Index-start > to-from {
			from, to = start, e.Index
		}
	}
	if err := rehearse(r, p, describe(must(p.At(context.Background(), uint64(to)))).Scripts, from, to); err != nil || firstEnd == 0 {
		return err
	}
	raised := []command.Script{config{name: "accounts", version: 2, stepwise: true, noopMigration: true}.script()}
	return errors.Join(rehearse(r, p, raised, 0, firstEnd), rehearse(r, p, raised, r.entries[firstDeploy].Index, firstEnd))
}

func changesCode(s step) bool {
	c := s.command
	return c.Kind.Deploys() || c.Kind == command.Upgrade || c.Kind == command.DropAll || (c.Kind == command.Drop && slices.Contains(prototypes, c.Object))
}

// deployRefusal returns the error of a real deploy after a log index, or "" if that deploy succeeds.
func deployRefusal(r *run, scripts []command.Script, after raft.Index) string {
	m := newMachine()
	for _, e := range r.entries {
		if e.Index <= after {
			apply(m, e.Entry, nil)
		}
	}
	return execute(m, command.AppendDeploy(nil, 0, 0, scripts)).Message
}

func rehearse(r *run, p *history.Past, scripts []command.Script, from, to raft.Index) error {
	found, err := rehearsal.Of(p).Rehearse(context.Background(), scripts, uint64(from), uint64(to))
	unfinished := r.steps[to].runningMigrations+r.steps[to].haltedMigrations > 0
	if err != nil {
		if unfinished || strings.Contains(err.Error(), "quota") {
			// Accept the error if a migration was in progress or the state quota was full, because
			// a real deploy might also fail in those situations.
			return nil
		}
		if refusal := deployRefusal(r, scripts, to); refusal != "" && strings.HasSuffix(err.Error(), refusal) {
			return nil // for example, the data doesn't match a schema that was suspended
		}
		return fmt.Errorf("rehearse from %d to %d: %w", from, to, err)
	}
	missing := 0
	rejections := []command.Code{command.CodeOverloaded, command.CodeDenied, command.CodeSession, command.CodeForgotten, command.CodeMismatch}
	for i, s := range r.steps[from+1 : to+1] {
		retry := s.result.Index != uint64(from)+1+uint64(i) // it gets the result of its first attempt
		if s.command.Kind == command.Call && !retry && !slices.Contains(rejections, s.result.Code) {
			missing++
		}
	}
	if m, d := firstDifference(found); d != nil && !followsFromRenewal(p, found, m, d) {
		expected := followsFromFinishing(m, d, &found.Deployed) || parksTimerAgain(r, d)
		if r.steps[d.Index].haltedMigrations == 0 || !expected {
			return fmt.Errorf("rehearse from %d to %d: %s at %d: %s %s", from, to, m.Name, d.Index, d.Kind, d.Error)
		}
	}
	for _, m := range found.Methods {
		if m.Name != "timers" {
			missing -= int(m.Calls)
		}
	}
	if unfinished && found.Migrates {
		// Scripts that finish a migration run on a copy of the state, which can't be made while that
		// migration is running or the quota is full. The report must count the calls until then.
		missing -= int(found.Untried)
	} else if found.Migrates {
		// A load starts the migration again on that copy, which is replaced only after the entry.
		missing -= min(int(found.Untried), callsAfterLoads(r, from, to))
	}
	if missing > 0 {
		return fmt.Errorf("rehearse from %d to %d leaves out %d calls", from, to, missing)
	}
	return nil
}

// firstDifference returns the earliest difference, if any. The later ones may be its consequences.
func firstDifference(found *rehearsal.Rehearsal) (method *rehearsal.Method, first *rehearsal.Difference) {
	for _, m := range found.Methods {
		for _, d := range m.Differences {
			if first == nil || d.Index < first.Index {
				method, first = m, d
			}
		}
	}
	return method, first
}

// newRules is the machine version from which pcall is a savepoint, and objects are strict by default.
const newRules = 15

// followsFromRenewal reports whether a difference is that of a call that was logged under a script's old rules. The
// rehearsal runs it under those that a deploy would get: pcall is a savepoint, and the object is strict.
func followsFromRenewal(p *history.Past, found *rehearsal.Rehearsal, m *rehearsal.Method, d *rehearsal.Difference) bool {
	refused := strings.Contains(d.Error, "expected integer, got string") || strings.Contains(d.Error, "tidy is private")
	if found.Version < newRules || (!refused && !strings.HasSuffix(m.Name, ":attempt")) {
		return false
	}
	then := must(p.At(context.Background(), uint64(d.Index)))
	result := query(then, command.AppendListRules(nil))
	return slices.ContainsFunc(must(command.DecodeRules(result.Values)), func(r command.Rules) bool { return r.Version < newRules })
}

// followsFromFinishing reports whether a difference is to be expected once the rehearsed scripts have
// finished a migration that stayed halted in the log. The state then has another size, and the timers
// that waited for the migration run. One of their methods fails at random, and the scripts may omit another.
func followsFromFinishing(m *rehearsal.Method, d *rehearsal.Difference, deployed *command.Description) bool {
	if strings.Contains(d.Error, "state quota exceeded") {
		return true
	}
	if m.Name != "timers" {
		return false
	}
	if strings.HasSuffix(d.Error, `has no method "optional"`) {
		return slices.ContainsFunc(deployed.Scripts, func(s command.Script) bool { return strings.Contains(s.Source, "lean = true") })
	}
	return d.Error == "script: flaky"
}

// parksTimerAgain reports whether a difference is that of a tick whose timer, having been retried, went back to
// waiting for a halted migration. Where the scripts have finished that migration, the timer has run already.
func parksTimerAgain(r *run, d *rehearsal.Difference) bool {
	before, s := r.steps[d.Index-1], r.steps[d.Index]
	return d.Kind == rehearsal.OtherResult && s.command.Kind == command.Tick && s.failedTimers > before.failedTimers
}

// callsAfterLoads counts the calls in (from, to] that follow the commit of a load in the same entry.
func callsAfterLoads(r *run, from, to raft.Index) (calls int) {
	for _, e := range r.entries {
		if e.Index <= from || e.Index > to {
			continue
		}
		loaded := false
		for _, s := range r.steps[e.First() : e.Index+1] {
			loaded = loaded || s.command.CommitsLoad()
			if loaded && s.command.Kind == command.Call {
				calls++
			}
		}
	}
	return calls
}

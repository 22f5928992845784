package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// A Rehearsal reports how past calls would have behaved with different scripts.
type Rehearsal struct {
	From, To uint64 // the log interval (From, To]
	// Version is the machine version at the end of the log. The scripts ran under the rules that a deploy gets there.
	Version int
	// Migrates is set if the scripts migrate the state. The calls then ran on a separate,
	// migrated copy, and states were compared only at the end, in Migration.
	Migrates bool
	// Sampled is the number of calls that, if Migrates is set, also ran as the first call after
	// a deploy on their original state.
	Sampled uint64
	// Unsampled is the number of calls that succeeded in both runs, but were not among those.
	Unsampled uint64
	Pending   PendingTimers
	Outdated  Outdated
	// Migration is set if the scripts migrate an existing object, or create one.
	Migration *Migration
	// Deployed describes the objects and scripts at the end, with the scripts deployed.
	Deployed command.Description
	// Uncalled lists the replicated methods that were not called, in the scripts and in those
	// that require them.
	Uncalled []string
	// Predating lists the methods of those scripts that were called only before the state fitted
	// the scripts, as before a migration that has been deployed since. Their calls count in Untried.
	Predating []string
	// Skipped lists the other methods of those scripts whose calls were all counted in Untried.
	Skipped []string
	// Failing lists the methods whose compared calls all failed, with the old and the new scripts.
	Failing []string
	// Unlogged lists the queries and local methods of the same scripts as Uncalled. Their calls
	// are not in the log.
	Unlogged []string
	// Unreached lists the scripts that no compared call went to, directly or through a script
	// that requires them. Other objects, timers and chunks may still have run their code.
	Unreached []string
	// Reached is set if any of the scripts is not in Unreached.
	Reached bool
	// Creates counts the logged creates that leave another state with the scripts. That is no Difference,
	// but later calls ran on the state that the old init left. It is 0 if Migrates is set.
	Creates uint64
	Untried uint64    // calls skipped because the scripts could not run yet or an object was migrating
	Report  []string  // deploy report for the scripts at the end of the interval
	Methods []*Method // sorted by name
}

// Calls returns the number of calls that were compared.
func (r *Rehearsal) Calls() (n uint64) {
	for _, m := range r.Methods {
		n += m.Calls
	}
	return n
}

// Method holds the results of a rehearsal for one method.
type Method struct {
	Name        string // object:method
	Calls       uint64
	Was, Now    uint64 // total steps with the old and the new scripts
	Most        uint64 // maximum steps per call with the new scripts
	Differences []*Difference

	succeeded bool // some call did, with either scripts
	// definition is the object that defines the method: the called one, or its prototype. It is
	// empty for timers, creates and chunks.
	definition string
}

// OneOff reports whether m stands for the chunks of exec, which will never run again.
func (m *Method) OneOff() bool { return m.Name == command.ChunkName }

// Failures returns the number of calls that succeeded originally and fail now.
func (m *Method) Failures() (n uint64) {
	for _, d := range m.Differences {
		if d.Kind == FailsNow {
			n += d.Calls
		}
	}
	return n
}

// Kind classifies how a call's outcome differs.
type Kind string

// The kinds of difference, most severe first.
const (
	FailsNow    Kind = "fails now"
	WorksNow    Kind = "works now"
	OtherError  Kind = "other error"
	OtherResult Kind = "other result"
	OtherState  Kind = "other state"
	OtherEvents Kind = "other events" // only if states are not compared, or don't keep the events
)

var kinds = []Kind{FailsNow, WorksNow, OtherError, OtherResult, OtherState, OtherEvents}

// A Difference groups calls that differ in the same way, with the first as an example.
type Difference struct {
	Kind    Kind
	Error   string // the shared error, with # for the numbers that vary; empty if neither run failed
	Calls   uint64
	Index   uint64
	Clock   int64
	Command []byte
	Timer   []byte // if Command is a tick, the call of the timer that it fired
	Was, Is []byte // encoded results
	// Paths lists where the example leaves the objects in another state, if Kind is
	// OtherState. It is empty if only events or timers differ, and PathsErr is set if the
	// paths could not be determined.
	Paths        []command.Changed
	PathsLeftOut uint64
	PathsErr     error

	group   group
	latest  []sampled        // the last few of the calls
	scripts []command.Script // those that it was found with, if not all; see alone.go
}

// Rehearse replays the calls between two indexes, and also runs each call with the given
// scripts. Modules that they require are taken from the state at the end index. Rehearse
// also deploys the scripts on that state, and fails if the deploy or a migration does.
func (p *Past) Rehearse(ctx context.Context, scripts []command.Script, from, to uint64) (*Rehearsal, error) {
	return p.Interval(from, to).Rehearse(ctx, scripts)
}

// Rehearse is like Past.Rehearse, but continues from the replay of an earlier Describe.
func (v *Interval) Rehearse(ctx context.Context, scripts []command.Script) (*Rehearsal, error) {
	p := v.past
	t, err := p.rehearse(ctx, scripts, period{Interval: v})
	if err == nil {
		err = p.rehearseAlone(ctx, t)
	}
	if err != nil {
		return nil, err
	}
	p.completeReport(ctx, t)
	p.beginPass("verify the replay")
	_, err = p.Check(ctx, v.to) // the replay has verified only up to the last snapshot before it
	return t.Rehearsal, cmp.Or(err, ctx.Err())
}

// A period selects the calls of a rehearsal.
type period struct {
	*Interval
	skipTo raft.Index // a migration's replay skips the calls up to this index
	only   indexSet   // if not nil, the other calls are not compared
	// reindexed names objects that had other indexes for a part of the period than the scripts declare.
	reindexed []string
	rules     luafsm.Rules // see rulesAfterDeploy; nil until they are known
	version   int          // see Rehearsal.Version
}

// otherIndexes ends a replay in place at a state in which the named objects have other indexes than the scripts
// declare. Their calls can run only on a separate state.
type otherIndexes []string

func (otherIndexes) Error() string { return "the objects have other indexes" }

// rehearse runs the calls of a period with all the scripts together.
func (p *Past) rehearse(ctx context.Context, scripts []command.Script, calls period) (*tally, error) {
	to := calls.to
	p.beginPass("load the final state")
	end, err := calls.takeLast(ctx)
	if err != nil {
		return nil, err
	}
	if calls.rules == nil {
		if calls.rules, calls.version, err = p.rulesAfterDeploy(ctx, end, scripts); err != nil {
			return nil, err
		}
	}
	p.beginPass("deploy")
	finalSetup := end.Setup()
	before, err := describe(ctx, end)
	if err != nil {
		return nil, err
	}
	r := &Rehearsal{From: calls.start(), To: to, Version: calls.version}
	if r.Report, err = tryDeploy(end, scripts, calls.rules); err != nil {
		return nil, err
	}
	if err := end.Rehearse(scripts, calls.rules, nil); err != nil {
		return nil, err
	}
	r.Migrates = !end.Fits()
	if r.Migrates && !p.isLight(end) {
		// This rehearsal holds several states. Packed, they share their rows, but each write unpacks a row first.
		defer func(was bool) { p.Packs = was }(p.Packs)
		p.Packs = true
		end.KeepPacked()
	}
	final, err := p.migrate(ctx, end, scripts, calls.rules, slices.DeleteFunc(slices.Clone(calls.reindexed), func(name string) bool { return !end.Has(name) }))
	if err != nil {
		return nil, err
	}
	r.Migrates = r.Migrates || final != nil || len(calls.reindexed) > 0
	if r.Deployed, err = history.NewNode("", end.Publish(), nil).Describe(ctx); err != nil {
		return nil, err
	}
	halted, err := stillHalted(end, &r.Deployed, scripts)
	if err != nil {
		return nil, err
	}
	r.Report = append(r.Report, halted...)
	p.beginPass("fire timers")
	if r.Pending, err = p.firePending(ctx, end, &r.Deployed, to, !r.Migrates); err != nil {
		return nil, err
	}
	p.beginPass("load the first state")
	m, err := calls.takeFirst(ctx)
	if err != nil {
		return nil, err
	}
	p.beginPass("compare calls")
	p.Expect(to - r.From)
	t := newTally(r, m, finalSetup, calls.rules)
	t.earlier.skipTo = calls.skipTo
	t.only = calls.only
	t.all = scripts
	t.edited = editedScripts(scripts, unaffected(finalSetup, calls.rules), r.Deployed.Scripts)
	t.declared = declarations(&before)
	maps.Copy(t.declared, declarations(&r.Deployed))
	return p.compareCalls(ctx, t, end, final, calls)
}

// compareCalls fills in a new tally. end is the final state with the scripts deployed. It returns
// another tally if the early calls have to be left out.
func (p *Past) compareCalls(ctx context.Context, t *tally, end *luafsm.Machine, final *migrated, calls period) (_ *tally, err error) {
	t.reported = t.all
	if final == nil || !final.resumed { // even an unchanged script may finish a migration
		if t.reported, err = p.inScope(ctx, t, t.all); err != nil {
			return nil, err
		}
	}
	scripts := slices.Concat(t.reported, end.Modules(t.reported))
	t.outdated.replaced = scripts
	if !slices.ContainsFunc(t.outdated.final.Scripts(), func(s command.Script) bool { return t.edited[s.Name] }) {
		t.reported = t.all // a new script can have no calls, so report on the others too
	}
	replayed, err := p.replayCalls(ctx, t, scripts, final)
	if objects, ok := errors.AsType[otherIndexes](err); ok {
		calls.reindexed = objects
		return p.rehearse(ctx, t.all, calls)
	}
	if err != nil {
		return nil, err
	}
	if final != nil {
		p.beginPass("compare states")
		if t.Migration, err = final.compare(replayed); err != nil {
			return nil, err
		}
		if t.Migration.values == nil && t.Untried > 0 { // adoptLosses needs them
			t.Migration.values = final.valuesAfter()
		}
	}
	if replayed.machine != nil {
		if err := t.Pending.fireReplayed(ctx, replayed.machine, &t.Deployed); err != nil {
			return nil, err
		}
	}
	if calls.skipTo > 0 {
		return t, nil
	}
	misled, err := p.misled(ctx, t, scripts, final)
	if err != nil || !misled {
		return t, err
	}
	calls.skipTo = t.earlier.until
	later, err := p.rehearse(ctx, t.all, calls)
	if err != nil {
		return nil, err
	}
	if len(unreached(&later.Deployed, later.reported, later.methods)) == len(later.reported) {
		return t, nil // without a later call, the earlier ones are the only evidence
	}
	later.Migration.confirmLosses(t.Migration)
	return later, nil
}

// describe returns the description of m's objects and scripts.
func describe(ctx context.Context, m *luafsm.Machine) (command.Description, error) {
	v := m.Publish()
	defer v.Release()
	return history.NewNode("", v, nil).Describe(ctx)
}

// completeReport lists the methods that were compared, and what was not.
func (p *Past) completeReport(ctx context.Context, t *tally) {
	given := t.reported
	r := t.Rehearsal
	r.Methods = t.sortedMethods()
	var changes []*Difference
	for _, method := range r.Methods {
		for _, d := range method.Differences {
			if d.Kind == OtherState {
				changes = append(changes, d)
			}
		}
	}
	p.beginItems("locate changes", len(changes))
	for _, d := range changes {
		d.PathsErr = p.findPaths(ctx, t, d)
		p.FinishItem()
	}
	r.listUntested(withDependents(r.Deployed.Scripts, given), t.methods, t.skipped)
	r.Unreached = unreached(&r.Deployed, given, t.methods)
	r.Reached = len(r.Unreached) < len(given)
}

// replayCalls runs the calls of a rehearsal with the old and the new scripts. It returns the
// separate state that the new ones ran on, if they need one.
func (p *Past) replayCalls(ctx context.Context, t *tally, scripts []command.Script, final *migrated) (replayed replay, err error) {
	if !t.Migrates {
		return replay{}, p.inPlace(ctx, t, scripts)
	}
	if replayed, err = p.beside(ctx, t, scripts, final); err != nil {
		return replay{}, err
	}
	return replayed, p.runSample(ctx, t, scripts)
}

// inPlace runs each call with the scripts on its original state.
func (p *Past) inPlace(ctx context.Context, t *tally, scripts []command.Script) error {
	m := t.machine
	var running []command.Script
	adapt := func() error {
		next, err := t.withRetired(ctx, m, scripts)
		if err == nil && (running == nil || !slices.Equal(next, running)) {
			running = next
			err = m.Rehearse(running, t.rules, t.compare)
		}
		if objects := m.Reindexed(); err == nil && len(objects) > 0 {
			return otherIndexes(objects)
		}
		return err
	}
	if err := adapt(); err != nil {
		return err
	}
	setup, check := m.Setup(), p.Checked(m)
	return p.Play(ctx, m, raft.Index(t.To), func(e raft.Entry) error {
		if m.Setup() == setup {
			return check(e)
		}
		setup = m.Setup()
		return cmp.Or(adapt(), check(e))
	})
}

// tryDeploy returns the report that a deploy of the scripts would have.
func tryDeploy(m *luafsm.Machine, scripts []command.Script, rules luafsm.Rules) (report []string, err error) {
	var trial luafsm.Trial
	m.UnderRules(rules, func() {
		m.AtOnce(func() { trial = m.Try(command.AppendDeploy(nil, 0, 0, scripts), m.Clock(), true) })
	})
	if report, err = command.ReadReport(decode(trial.Result)); err != nil {
		return nil, err
	}
	return lint.Report(&trial, scripts, report), nil
}

// mayDeploy reports whether tryDeploy would succeed.
func mayDeploy(m *luafsm.Machine, scripts []command.Script, rules luafsm.Rules) bool {
	var result []byte
	m.UnderRules(rules, func() {
		m.AtOnce(func() { result = m.DryRun(command.AppendDeploy(nil, 0, 0, scripts), m.Clock(), nil) })
	})
	return decode(result).Code == command.CodeOK
}

// deployNow deploys scripts at the next index.
func deployNow(m *luafsm.Machine, scripts []command.Script, rules luafsm.Rules) (err error) {
	data := command.AppendBatch(nil, command.BatchHead{Clock: m.Clock()}, command.AppendDeploy(nil, 0, 0, scripts))
	results := luafsm.Results{Each: func(_ int, result []byte) { err = decode(result).Err() }}
	entry := raft.Entry{Index: m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: data}
	m.UnderRules(rules, func() {
		m.AtOnce(func() { m.Apply(entry, &results) })
	})
	return err
}

// deployWhole deploys scripts and runs their stepwise migrations to completion, because the
// recorded log has no ticks that would advance them.
func deployWhole(ctx context.Context, m *luafsm.Machine, scripts []command.Script, rules luafsm.Rules) error {
	if err := deployNow(m, scripts, rules); err != nil {
		return err
	}
	return m.FinishMigrations(scripts, func() error { return history.Interruption(ctx) })
}

// unlessRejected returns an error of deployWhole, or nil if the scripts are its cause.
func unlessRejected(ctx context.Context, err error) error {
	if errors.Is(err, space.ErrMemory) {
		return err
	}
	return ctx.Err()
}

// entryEnd returns the last index of the entry that contains index.
func (p *Past) entryEnd(index uint64) (end raft.Index) {
	end = raft.Index(index)
	p.Entries(end, func(e raft.Entry) error { // the replay reports any error
		if e.First() <= end {
			end = e.Index
		}
		return history.ErrEnough
	})
	return end
}

package rehearsal

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"sort"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// A replay is a separate state that runs the rehearsed scripts.
type replay struct {
	machine   *luafsm.Machine // nil if the scripts could not be deployed
	origin    *luafsm.Version // its state directly before that deploy
	start     *luafsm.Version // its state directly after that deploy
	ranChunks bool            // it has run a chunk of exec since
	hadData   map[string]bool // the objects that had values when that deploy migrated or changed them
	timersSet map[string]int  // by that deploy, for each object
}

// deployedCopy returns a copy of t.machine with the scripts deployed, or none if they can't be
// deployed on its state. It also returns none while a migration is running, because the copy
// would finish that migration differently.
func (p *Past) deployedCopy(ctx context.Context, t *tally, scripts []command.Script, final *migrated) (replay, error) {
	m := t.machine
	if running, _ := m.Migrations(); running > 0 || m.Index() < t.earlier.skipTo {
		return replay{}, nil
	}
	scripts, err := t.withRetired(ctx, m, scripts)
	if err != nil {
		return replay{}, err
	}
	if t.wasRejected && !t.earlier.current && !mayDeploy(m, scripts, t.rules) { // saves the copy, but migrates once more
		return replay{}, nil
	}
	second, err := p.Copy(m)
	if err != nil {
		return replay{}, err
	}
	if t.atFirstDeploy(final) {
		second.Advance(t.firstDeploy.clock, 0, nil) // no timer fires, so it can't fail
	}
	if second.Clock() == 0 { // the timers that the deploy sets would be overdue at once
		second.Advance(p.firstClock(), 0, nil) // no timer fires, so it can't fail
	}
	if t.earlier.current {
		// The new migrate need understand only the deployed version, so reach that first. If that fails,
		// it may still understand this one.
		err := deployWhole(ctx, second, replacedBy(final.deployed, scripts), t.outdated.final.Rules())
		if err = unlessRejected(ctx, err); err != nil {
			return replay{}, err
		}
	}
	if err := deployWhole(ctx, second, scripts, t.rules); err != nil {
		t.wasRejected = true
		return replay{}, unlessRejected(ctx, err)
	}
	before, after := m.Publish(), second.Publish()
	r := replay{machine: second, origin: before, start: after, hadData: map[string]bool{}, timersSet: timersSet(second, m.NewestTimer())}
	for _, name := range affectedObjects(before, after) {
		r.hadData[name] = before.HasData(name)
	}
	return r, nil
}

// beside replays the log both on t.machine and on a copy with the new scripts deployed. Early
// history may lack the machine version or the objects that the scripts need, so the copy is
// made at the first index where the deploy succeeds. It returns that copy, or none if there was
// no such index. If the scripts are first deployed later, the copy is made again there.
//
// The copy is made anew after a load of an object that the final migration changes. The new methods
// did not write that data, and the new migrate need not understand the backup's version. The calls and ticks
// that follow the load in its entry are skipped, since the old copy may have refused the data, or still be
// migrating it. The copy is also made anew after an undo, whose values have the old form. All calls in its
// entry are skipped.
func (p *Past) beside(ctx context.Context, t *tally, scripts []command.Script, final *migrated) (replay, error) {
	m, compare := t.machine, t.compare
	t.earlier.current = final.follows(m)
	t.firstDeploy = p.findFirstDeploy(t, scripts)
	second, err := p.deployedCopy(ctx, t, scripts, final)
	if err != nil {
		return replay{}, err
	}
	var actual outcomes // the original ones in the current entry
	m.Observe(func(index uint64, cmd []byte, _ *luafsm.Outcome, was luafsm.Outcome) {
		was.Result = bytes.Clone(was.Result)
		if second.machine == nil || postponed(was) {
			compare(index, cmd, nil, was)
		}
		actual = append(actual, outcomeAt{index, was})
	})
	migrating, _ := m.Migrations()
	stepped := migrating > 0 // after a stepwise migration, ticks are not comparable: they fire different timers
	var loadedAt uint64      // where the current entry loads an object that the migration changes, or 0
	compareSecond := func(index uint64, cmd []byte, _ *luafsm.Outcome, now luafsm.Outcome) {
		c, _ := command.Decode(cmd)
		second.ranChunks = second.ranChunks || c.Kind == command.Exec
		followsLoad := loadedAt > 0 && index > loadedAt
		was, _ := actual.at(index)
		if !followsLoad && (!stepped || c.Kind != command.Tick) {
			compare(index, cmd, &now, was)
		} else if !postponed(was) {
			compare(index, cmd, nil, was)
		}
	}
	// The log has ticks only for the original timers. Any others fire as soon as they are due before
	// the original's next one, so that they don't use up those ticks.
	next := nextTimer(m)
	catchUp := func() error {
		return second.machine.Advance(m.Clock(), next, func(timer command.TimerSet, failure []byte) error {
			if failure != nil {
				compare(uint64(m.Index()), tick, &luafsm.Outcome{Result: failure, Timer: timer}, luafsm.Outcome{Result: noTimerFired, Setup: m.Setup()})
			}
			return ctx.Err()
		})
	}
	loadsAffected := func(c *command.Command) bool {
		return c.CommitsLoad() && !m.IndexingLoad() && final != nil && final.affectsAny(m, c.Objects)
	}
	undoesAffected := func(c *command.Command) bool {
		undo, ok := c.Undo()
		return ok && final != nil && final.affectsAny(m, undo.Objects)
	}
	rules := rulesOf(t.rules, scripts) // the other scripts keep those of their time
	check, results := p.Checked(m), luafsm.Results{Each: nothing}
	err = p.Play(ctx, m, raft.Index(t.To), func(e raft.Entry) (err error) {
		defer func() { actual = actual[:0] }()
		before := migrating
		migrating, _ = m.Migrations()
		stepped = stepped || migrating > 0
		codeChanged, undone := false, false
		loadedAt = 0
		if !hasOnlyCalls(e) {
			codeChanged, undone = hasCommand(e, changesCode), hasCommand(e, undoesAffected)
			loadedAt = findCommand(e, loadsAffected)
		}
		if second.machine != nil && undone {
			t.skipEntry(e, actual)
		} else if second.machine != nil {
			replacements := scripts
			if codeChanged {
				if replacements, err = t.withRetired(ctx, m, scripts); err != nil {
					return err
				}
			}
			err = catchUp()
			second.machine.Observe(compareSecond)
			second.machine.UnderRules(rules, func() { second.machine.Apply(redeployed(e, replacements, actual), &results) })
			err = cmp.Or(err, second.machine.Err())
		}
		if t.earlier.current {
			t.earlier.until = e.Index
			clear(t.latest) // the new migrate must not meet the states of these calls
			t.Unsampled = 0
		}
		if codeChanged {
			t.earlier.current = final.follows(m)
		}
		retry := second.machine == nil && ((before > 0 && migrating == 0) || codeChanged)
		startsOver := retry || undone
		if err == nil && (startsOver || t.atFirstDeploy(final) || loadedAt > 0) {
			if second.origin != nil {
				second.origin.Release() // m would keep all that it overwrites
			}
			second, err = p.deployedCopy(ctx, t, scripts, final)
		}
		next = nextTimer(m)
		return cmp.Or(err, check(e), p.keepLateState(t))
	})
	if err == nil && second.machine != nil {
		err = catchUp()
	}
	return second, err
}

// outcomes are those of some commands, in log order.
type outcomes []outcomeAt

type outcomeAt struct {
	index uint64
	luafsm.Outcome
}

// at returns the outcome of the command at an index, if there is one.
func (o outcomes) at(index uint64) (luafsm.Outcome, bool) {
	i := sort.Search(len(o), func(i int) bool { return o[i].index >= index })
	if i == len(o) || o[i].index != index {
		return luafsm.Outcome{}, false
	}
	return o[i].Outcome, true
}

// skipEntry counts the calls of an entry as untried, given their original outcomes.
func (t *tally) skipEntry(e raft.Entry, actual outcomes) {
	batch, _ := command.ReadBatch(e.Data, e.Span)
	for i, cmd := range batch.Commands() {
		index := uint64(e.First()) + uint64(i)
		if was, ok := actual.at(index); ok && !postponed(was) { // postponed calls are counted already
			t.compare(index, cmd, nil, was)
		}
	}
}

// nextTimer returns when m's next timer is due, or the end of time if it has none.
func nextTimer(m *luafsm.Machine) int64 {
	if due, ok := m.NextTimer(); ok {
		return due
	}
	return math.MaxInt64
}

// changesCode reports whether c could let a rejected deploy succeed.
func changesCode(c *command.Command) bool {
	switch c.Kind {
	case command.Upgrade, command.Drop, command.DropAll, command.Setting:
		return true
	}
	return c.Kind.Deploys() || c.CommitsLoad()
}

// hasOnlyCalls reports whether each command in e is a call of a method.
func hasOnlyCalls(e raft.Entry) bool {
	batch, _ := command.ReadBatch(e.Data, e.Span)
	for _, cmd := range batch.Commands() {
		if head, _, _ := command.Split(command.WithoutBy(cmd)); head.Kind != command.Call {
			return false
		}
	}
	return true
}

func hasCommand(e raft.Entry, matches func(*command.Command) bool) bool {
	return findCommand(e, matches) > 0
}

// findCommand returns the log index of the first command in e that matches, or 0.
func findCommand(e raft.Entry, matches func(*command.Command) bool) uint64 {
	batch, _ := command.ReadBatch(e.Data, e.Span)
	for i, cmd := range batch.Commands() {
		if c, _ := command.Decode(cmd); matches(&c) {
			return uint64(e.First()) + uint64(i)
		}
	}
	return 0
}

// affectsAny reports whether the migration changes one of the given objects of m, or its prototype.
func (s *migrated) affectsAny(m *luafsm.Machine, objects []string) bool {
	affected := map[string]bool{}
	for _, name := range affectedObjects(s.before, s.after) {
		affected[name] = true
	}
	return slices.ContainsFunc(objects, func(name string) bool { return affected[name] || affected[m.Prototype(name)] })
}

// redeployed returns a copy of e in which each deployed script is replaced by the new
// script of the same name, if any. It omits calls that were rejected during a migration,
// because their retries appear later in the log.
func redeployed(e raft.Entry, scripts []command.Script, actual outcomes) raft.Entry {
	batch, err := command.ReadBatch(e.Data, e.Span)
	if e.Kind != raft.EntryBatch || err != nil {
		return e
	}
	commands := make([][]byte, batch.Count)
	for i, cmd := range batch.Commands() {
		if was, ok := actual.at(uint64(e.First()) + uint64(i)); ok && postponed(was) {
			continue
		}
		if c, err := command.Decode(cmd); err == nil && c.Kind.Deploys() {
			for at, was := range c.Scripts {
				if k := slices.IndexFunc(scripts, func(s command.Script) bool { return s.Name == was.Name }); k >= 0 {
					c.Scripts[at] = scripts[k]
				}
			}
			switch {
			case c.Kind == command.Startup:
				cmd = command.AppendStartup(nil, c.Node, c.Scripts)
			case c.Kind == command.Replace && c.RollsBack():
				cmd = command.AppendRollback(nil, nil, c.Scripts)
			default:
				cmd = command.AppendDeployLike(nil, command.Head{Kind: c.Kind}, c.Scripts)
			}
		}
		commands[i] = cmd
	}
	e.Data = command.AppendBatch(nil, batch.BatchHead, commands...)
	return e
}

// firstClock returns the earliest time in the log, or 0 if there is none.
func (p *Past) firstClock() (clock int64) {
	p.Entries(1, func(e raft.Entry) error { // the replay reports any error
		if clock = history.ClockOf(e); clock == 0 {
			return nil
		}
		return history.ErrEnough
	})
	return clock
}

// tick and noTimerFired stand for the original's side of a timer that only the replay has.
var (
	tick         = command.AppendTick(nil)
	noTimerFired = codec.AppendInt(codec.AppendArrayLen(command.AppendOKHead(nil, 0), 1), 0)
)

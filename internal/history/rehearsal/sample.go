package rehearsal

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// Each sampled call requires a migration of the state, so a large state gets fewer of them, but
// at least one per method.
const (
	sampledCallsMax = 20        // per method
	sampledBytesMax = 256 << 20 // all of those states together
)

// A sample holds the latest calls of each method that succeeded with both the old and the new
// scripts. Instances share the methods of their prototype.
//
// In a replay on a separate state, the new scripts read only what they wrote themselves. After
// a real deploy they read what the old scripts wrote. So each sampled call runs once more, as
// the first call after a deploy on the state that it originally saw.
type sample map[string][]sampled

type sampled struct {
	method *Method
	index  raft.Index
	was    []byte            // the original result
	timer  *command.TimerSet // the one that the original fired, or nil
}

// add samples a call of method m. It reports whether the call qualifies.
func (s sample) add(m *Method, c command.Command, index uint64, now, was luafsm.Outcome) bool {
	if m.OneOff() || decode(was.Result).Code != command.CodeOK || decode(now.Result).Code != command.CodeOK {
		return false
	}
	name := m.definition + ":" + c.Method
	call := sampled{method: m, index: raft.Index(index), was: bytes.Clone(was.Result)}
	if was.Timer.Method != "" {
		call.timer = new(was.Timer)
	}
	s[name] = keepLatest(s[name], call)
	return true
}

// outcome returns what a report needs of the original outcome.
func (s sampled) outcome() luafsm.Outcome {
	was := luafsm.Outcome{Result: s.was}
	if s.timer != nil {
		was.Timer = *s.timer
	}
	return was
}

// keepLatest appends a call, and drops the oldest if there are too many.
func keepLatest(calls []sampled, call sampled) []sampled {
	if len(calls) == sampledCallsMax {
		calls = slices.Delete(calls, 0, 1)
	}
	return append(calls, call)
}

// choose returns the calls to run on a state of the given size, in log order.
func (s sample) choose(stateBytes int64) (chosen []sampled) {
	each := max(int(sampledBytesMax/max(stateBytes*int64(len(s)), 1)), 1)
	for _, calls := range s {
		chosen = append(chosen, calls[max(len(calls)-each, 0):]...)
	}
	slices.SortFunc(chosen, func(a, b sampled) int { return cmp.Compare(a.index, b.index) })
	return chosen
}

// runSample runs each call of t's sample directly after a deploy of the scripts, and adds those that
// fail to their method's differences.
func (p *Past) runSample(ctx context.Context, t *tally, scripts []command.Script) error {
	late := t.late
	t.late = nil
	return p.eachSampled(ctx, t.latest.choose(t.machine.Size()), late, func(call original) error {
		now, err := p.runFirst(ctx, t, call, scripts)
		if err != nil || now == nil {
			return err
		}
		t.Sampled++
		t.Unsampled--
		if kind, text := differ(now.Result, call.was); kind == FailsNow {
			call.method.record(kind, text, uint64(call.index), now.clock, history.CommandOf(call.entry, call.index), now.Outcome, call.outcome())
		}
		return nil
	})
}

// An original is a sampled call in its place in the history.
type original struct {
	sampled
	entry  raft.Entry      // contains the call
	before *luafsm.Machine // has applied the earlier entries
}

// lateShare is the part of a rehearsal's period that follows tally.late.
const lateShare = 8

// keepLateState sets t.late once the replay has reached the last part of its period. A busy method's sampled calls
// are all in that part, so the earlier calls need no second replay.
func (p *Past) keepLateState(t *tally) (err error) {
	if left := t.To - uint64(t.machine.Index()); t.late == nil && 0 < left && left <= (t.To-t.From)/lateShare {
		t.late, err = p.Copy(t.machine)
	}
	return err
}

// eachSampled replays the log, and stops at each of the calls, which are in log order. It continues the replay of m
// if that precedes them all. m may be nil.
func (p *Past) eachSampled(ctx context.Context, calls []sampled, m *luafsm.Machine, visit func(original) error) (err error) {
	if len(calls) == 0 {
		return nil
	}
	p.beginItems("sample calls", len(calls))
	if m == nil || m.Index() >= calls[0].index {
		if m, err = p.Start(calls[0].index - 1); err != nil {
			return err
		}
	}
	results := luafsm.Results{Each: nothing}
	err = p.Entries(m.Index(), func(e raft.Entry) error {
		if e.First() != m.Index()+1 {
			return p.Gap(m.Index(), e)
		}
		for ; len(calls) > 0 && calls[0].index <= e.Index; calls = calls[1:] {
			if err := visit(original{calls[0], e, m}); err != nil {
				return err
			}
			p.FinishItem()
		}
		if len(calls) == 0 {
			return history.ErrEnough
		}
		m.Apply(e, &results)
		return cmp.Or(m.Err(), history.Interruption(ctx))
	})
	return err
}

// A firstCall is the outcome of a call directly after a deploy.
type firstCall struct {
	luafsm.Outcome
	clock int64
}

// runFirst runs a call on its original state, directly after the given deploys. All but the last
// are of deployed scripts. It returns nil if the last one fails at that point.
func (p *Past) runFirst(ctx context.Context, t *tally, call original, deploys ...[]command.Script) (*firstCall, error) {
	if len(deploys) == 1 && p.isLight(call.before) {
		scripts, err := t.withRetired(ctx, call.before, deploys[0])
		if err != nil {
			return nil, err
		}
		if ran, finished := call.runTentatively(scripts, t.rules); finished {
			return ran, history.Interruption(ctx)
		}
	}
	return p.runOnCopy(ctx, t, call, deploys)
}

// runTentatively is like runFirst, and rolls back its writes, which is quicker than a copy of the state. It gives up
// if the entry or the deploy does more than can be rolled back.
func (call original) runTentatively(scripts []command.Script, rules luafsm.Rules) (ran *firstCall, finished bool) {
	m := call.before
	if !m.Reversible() || !hasOnlyCalls(call.entry) {
		return nil, false
	}
	m.Tentatively(func() {
		call.applyEarlier(m)
		if !m.Reversible() {
			return
		}
		rejected := deployNow(m, scripts, rules)
		finished = m.Reversible()
		if finished && rejected == nil {
			ran = call.run(m)
		}
	})
	return ran, finished
}

// runOnCopy is like runFirst, for any state and deploys.
func (p *Past) runOnCopy(ctx context.Context, t *tally, call original, deploys [][]command.Script) (*firstCall, error) {
	options := p.Options()
	options.Packed = false // the copy is gone before it would pay to pack what the migration writes
	second, err := call.before.Clone(options, space.Check)
	if err != nil {
		return nil, err
	}
	call.applyEarlier(second)
	if running, _ := second.Migrations(); running > 0 {
		return nil, ctx.Err()
	}
	var rejected error
	for i, scripts := range deploys {
		rules := t.rules
		if i < len(deploys)-1 {
			rules = t.outdated.final.Rules()
		}
		if scripts, err = t.withRetired(ctx, second, scripts); err != nil {
			return nil, err
		}
		rejected = deployWhole(ctx, second, scripts, rules)
		if err := unlessRejected(ctx, rejected); err != nil {
			return nil, err
		}
	}
	if rejected != nil {
		return nil, nil
	}
	return call.run(second), ctx.Err()
}

// applyEarlier applies the commands that precede the call in its entry.
func (call original) applyEarlier(m *luafsm.Machine) {
	if call.index > call.entry.First() {
		m.Apply(history.Cut(call.entry, call.index-1), &luafsm.Results{Each: nothing})
	}
}

// run applies the call alone. It returns nil if a migration postpones the call.
func (call original) run(m *luafsm.Machine) (ran *firstCall) {
	m.Observe(func(_ uint64, _ []byte, _ *luafsm.Outcome, now luafsm.Outcome) {
		if !postponed(now) {
			now.Result = bytes.Clone(now.Result)
			ran = &firstCall{now, m.Clock()}
		}
	})
	m.Apply(only(call.entry, call.index), &luafsm.Results{Each: nothing})
	return ran
}

// only returns a copy of batch e with just the command at the given index.
func only(e raft.Entry, index raft.Index) raft.Entry {
	batch, _ := command.ReadBatch(e.Data, e.Span) // the state machine has already decoded it
	e.Data = command.AppendBatch(nil, batch.BatchHead, history.CommandOf(e, index))
	e.Index, e.Span = index, 1
	return e
}

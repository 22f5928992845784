package replica

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// Effects does for an Applier what it must not do itself.
type Effects interface {
	// Read runs queries on a version, answers them and releases the version.
	Read(v *luafsm.Version, queries []Query)
	// Dump writes a version to a snapshot, releases it and has the replica told by
	// Dumped.
	Dump(v *luafsm.Version, meta raft.SnapshotMeta)
	// Install checks the received snapshot, makes it durable and restores a
	// machine from it.
	Install(meta raft.SnapshotMeta) (*luafsm.Machine, error)
	// Changed takes what an applied entry has done that is watched.
	Changed(changes []luafsm.Change)
	// Replaced hears that the machine was replaced by one from a snapshot, which
	// reports nothing until it is watched anew.
	Replaced(index raft.Index)
	// Users hears who may log in: at the start, and when that has changed, before
	// reads that come later are given out.
	Users(access.Users)
}

// Applier owns the machine and does the Work of a replica, in order. It may run
// on another goroutine than the replica.
type Applier struct {
	machine *luafsm.Machine
	lost    error // why there is no machine
	effects Effects
	users   *access.Users // that effects have heard of
	results luafsm.Results
	tickets []Ticket // of the entry that is being applied
	timer   runTimer
	digests digests
}

// newApplier returns an applier of a machine.
func newApplier(m *luafsm.Machine, e Effects) *Applier {
	a := &Applier{machine: m, effects: e, users: m.Users()}
	a.results.Each = a.answer
	a.digests.add(m.Index(), m.Digest())
	return a
}

// Err is why the machine can't go on: the log raised its version above what this
// program runs, or it was discarded in vain. The driver stops; no further work may be done.
func (a *Applier) Err() error {
	if a.lost != nil {
		return a.lost
	}
	return a.machine.Err()
}

// Discard drops the machine. Only Effects.Install may call it, and if that then fails, so does Err.
func (a *Applier) Discard() { a.machine, a.timer.machine = nil, nil }

// Size, Memory, Retained and Sweep are those of the machine.
func (a *Applier) Size() int64           { return a.machine.Size() }
func (a *Applier) Memory() luafsm.Memory { return a.machine.Memory() }
func (a *Applier) Retained() int64       { return a.machine.Retained() }
func (a *Applier) Sweep(tables int) bool { return a.machine.Sweep(tables) }

// Publish returns a version of the present state, to be released.
func (a *Applier) Publish() *luafsm.Version { return a.machine.Publish() }

// Largest returns up to most objects of the present state, the largest first.
func (a *Applier) Largest(most int) []luafsm.ObjectSize { return a.machine.Largest(most) }

// State is where the machine stands.
func (a *Applier) State() Applied {
	s := Applied{Index: a.machine.Index(), Clock: a.machine.Clock(), Digest: a.machine.Digest(), Version: a.machine.Version()}
	s.Autopilot = a.machine.Autopilot()
	s.FailedTimers = a.machine.FailedTimers()
	s.Migrating, s.Halted = a.machine.Migrations()
	s.Usage = a.machine.Usage()
	if t, ok := a.machine.NextTimer(); ok {
		s.NextTimer = max(t, 1)
	}
	return s
}

// Do does one work and adds to the report. The caller sets done.Applied with
// State once per batch of works.
func (a *Applier) Do(w *Work, done *Done) {
	switch w.Kind {
	case WorkApply:
		a.timer.start(a.machine, w.Runs)
		a.apply(w, done)
		done.Runs = append(done.Runs, w.Runs...)
	case WorkRead:
		for i := range w.Queries {
			if watcher, ok := w.Queries[i].Ticket.To.(Watcher); ok {
				watcher.Watch(a.machine)
			}
		}
		a.effects.Read(a.machine.Publish(), w.Queries)
	case WorkDryRun:
		dry := w.DryRun
		dry.Result = a.dryRun(dry.Payload, w.Clock)
		done.DryRuns = append(done.DryRuns, dry)
	case WorkDump:
		if i := a.machine.Index(); i != w.Meta.Index {
			panic(fmt.Sprintf("replica: dump of index %d, the machine is at %d", w.Meta.Index, i))
		}
		a.effects.Dump(a.machine.Publish(), w.Meta)
	case WorkInstall:
		if done.Installed = (&Installed{w.Meta, a.install(w, done)}); a.lost != nil {
			return
		}
	case WorkClock:
		a.machine.SetQueryClock(w.Clock)
	case WorkDigest:
		done.Digests = append(done.Digests, a.digests.find(w.Meta.Index))
	}
	if u := a.machine.Users(); u != a.users {
		a.users = u
		a.effects.Users(*u)
	}
}

// dryRun tries a command out. What lint finds in the scripts of a deploy keeps them
// from being proposed, and says more than the first error of the run; scripts that
// are beyond the budget are too large for it. Of a deploy that has happened the result
// is that of the earlier try, whose index has been applied: lint is not asked.
func (a *Applier) dryRun(payload []byte, clock int64) []byte {
	result := a.machine.DryRun(payload, clock, nil)
	c, err := command.Decode(payload)
	if err != nil || !c.Kind.Deploys() {
		return result
	}
	answer := codec.NewDecoder(result)
	if r, err := command.DecodeResult(&answer); err != nil || r.Code == command.CodeBudget || r.Index <= uint64(a.machine.Index()) {
		return result
	}
	findings := lint.Check(c.Scripts, a.machine.Has)
	if len(findings) == 0 {
		return result
	}
	lines := make([]string, len(findings))
	for i, f := range findings {
		lines[i] = f.String()
	}
	return command.AppendError(nil, 0, command.CodeBadArgument, strings.Join(lines, "\n"), "", nil)
}

// install replaces the machine. The log may have brought it further than the
// snapshot meanwhile (scenario 47), unless its state is known to be wrong.
func (a *Applier) install(w *Work, done *Done) error {
	meta := w.Meta
	if i := a.machine.Index(); i >= meta.Index && !w.Replace {
		return fmt.Errorf("snapshot of index %d is older than the machine, which is at %d", meta.Index, i)
	}
	m, err := a.effects.Install(meta)
	if err != nil {
		if a.machine == nil {
			a.lost = fmt.Errorf("the state was discarded for a snapshot that could not be installed; restart the node: %w", err)
		}
		return err
	}
	m.SetMembers(meta.Config)
	a.machine, a.timer.machine = m, nil
	a.digests = nil
	a.digests.add(meta.Index, m.Digest())
	done.Digests = nil
	a.effects.Replaced(meta.Index)
	return nil
}

// apply applies one entry and answers those who wait for it.
func (a *Applier) apply(w *Work, done *Done) {
	done.Bytes += uint64(len(w.Entry.Data))
	if w.Entry.Index <= a.machine.Index() {
		// A snapshot that was installed in between covers it.
		unknown := command.AppendError(nil, 0, command.CodeTimeout, "a snapshot that was installed covers the call; outcome unknown", "", nil)
		for _, t := range w.Tickets {
			if t.To != nil {
				t.To.Reply(t.ID, unknown)
			}
		}
		return
	}
	a.tickets = w.Tickets
	a.machine.Apply(w.Entry, &a.results)
	a.tickets = nil
	if a.machine.Err() != nil {
		return // not applied: the driver stops
	}
	a.remember(w.Entry, done)
	if changes := a.machine.Changes(); changes != nil {
		a.effects.Changed(changes)
	}
	if w.Tickets != nil && w.Entry.Kind != raft.EntryBatch {
		ok := command.AppendOK(nil, uint64(w.Entry.Index), nil)
		for _, t := range w.Tickets {
			if t.To != nil {
				t.To.Reply(t.ID, ok)
			}
		}
	}
}

// answer passes a result on as soon as it is there: all those of an entry
// together may be more than the memory holds.
func (a *Applier) answer(i int, result []byte) {
	a.timer.callEnded()
	if a.tickets == nil || a.machine.Err() != nil { // the driver stops: nothing more was applied
		return
	}
	if t := a.tickets[i]; t.To != nil {
		t.To.Reply(t.ID, result)
	}
}

package replica

import (
	"errors"
	"fmt"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Driver carries out what a Replica asks for, and keeps the rule on which safety
// rests: nothing leaves that relies on a save which is not durable. Between Next
// and Saved anything may happen: other turns, other saves, a crash.
type Driver struct {
	*Replica // inputs: Step, Submit, Done, Dumped, LostPeer
	store    *Store
	send     Send

	waiting []raft.Message // for a save to be durable, in order
	saved   raft.LSN       // the last save of which the driver was told how it ended

	flushIn, spaceIn int64 // ms of ticks
}

// Send takes a message to a peer and tells whether there is a way to it. It must
// read the bytes of a raft.MsgSnapshot itself, by Store.Fill.
type Send func(to raft.ID, m wire.PeerMessage) (leaves bool)

// Start goes on from what a member's directory holds.
func Start(cfg Config, store *Store, rec *persist.Recovered, send Send, effects Effects) (*Driver, *Applier, error) {
	init := raft.Initial{HardState: rec.HardState, Entries: rec.Entries, Untrusted: cfg.Untrusted}
	machine := luafsm.New(store.machine)
	if s := rec.Snapshot; s != nil {
		var err error
		if machine, err = store.Restore(*s); err != nil {
			return nil, nil, fmt.Errorf("snapshot at index %d: %w", s.Index, err)
		}
		init.Snapshot, init.Applied = *s, s.Index
		machine.SetMembers(s.Config)
	}
	applier := newApplier(machine, effects)
	applier.timer.stopwatch = cfg.Stopwatch
	effects.Users(*machine.Users())
	budget := NewBudget(cfg.Memory, store.durability)
	if cfg.Memory > 0 {
		budget.limit(&cfg.Raft)
	}
	r, err := newReplica(cfg, init, applier.State())
	if err != nil {
		return nil, nil, err
	}
	r.budget, store.keptBytes = budget, budget.snapshotsKept()
	return &Driver{Replica: r, store: store, send: send}, applier, nil
}

// Tick passes one tick of the election clock. It also flushes an async store and
// looks for space on the disk: what found none may be durable behind it.
func (d *Driver) Tick() error {
	d.tick()
	if d.flushIn -= d.cfg.TickMs; d.flushIn < d.cfg.TickMs {
		d.flushIn = d.cfg.FlushMs
		if err := d.store.Sync(); err != nil && !errors.Is(err, persist.ErrNoSpace) {
			return err
		}
	}
	if d.spaceIn -= d.cfg.TickMs; d.spaceIn < d.cfg.TickMs {
		d.spaceIn = spaceEveryMs
		err := d.store.reserve()
		if err != nil && !errors.Is(err, persist.ErrNoSpace) {
			return err
		}
		d.raft.Stored(d.store.Durable())
		d.full = err
		if d.store.durability == Memory && d.IsLeader() && d.snapshot.Bytes > 0 && !d.dumping && d.store.dir.SnapshotBytes() == 0 {
			d.dumpWanted = true // it made room for one that never came, and followers may need one
		}
	}
	return nil
}

// Next carries out the next output but for its Work and its Save, which are the
// host's. nil: the replica waits for inputs. A message waits for a save that is under
// way; one that relies on a save which found no space is lost, which raft repairs.
func (d *Driver) Next() (*Output, error) {
	if !d.hasOutput() {
		return nil, nil
	}
	out := d.output()
	out.Unstored = d.store.receive(out.Chunks, out.DropSnapshot) // before the work that installs it
	for i := range out.Messages {
		if m := &out.Messages[i]; m.After <= d.store.Durable() {
			d.send(m.To, wire.PeerMessage{Raft: m})
		} else if m.After > d.saved {
			d.waiting = append(d.waiting, *m)
		}
	}
	for _, p := range out.peer {
		if !d.send(p.to, p.msg) && p.msg.Forward != nil {
			d.notForwarded(p.msg.Forward.ID)
		}
	}
	for _, a := range out.answers {
		a.ticket.To.Reply(a.ticket.ID, a.result)
	}
	if d.out.peer == nil && d.out.answers == nil { // else sending has begun the next output
		d.out.peer, d.out.answers = emptied(out.peer), emptied(out.answers)
	}
	if out.Compacted != 0 {
		return &out, d.store.compact(out.Compacted)
	}
	return &out, nil
}

// Saved takes what Store.Save returned, in order, and lets leave what waited for
// it. What waited for a save that found no space is lost. An error is final: the
// member stops.
func (d *Driver) Saved(lsn raft.LSN, err error) error {
	switch {
	case err == nil:
		d.raft.Stored(lsn)
		// The next segment may have been tried in vain since: a second later this one
		// may be full, and calls that wait for the disk are neither refused nor done.
		err = d.store.space()
	case !errors.Is(err, persist.ErrNoSpace):
		return err
	}
	if err != nil {
		d.full = err
	}
	d.saved = lsn
	later := d.waiting[:0]
	for i := range d.waiting {
		switch m := &d.waiting[i]; {
		case m.After <= d.store.Durable():
			d.send(m.To, wire.PeerMessage{Raft: m})
		case m.After > lsn:
			later = append(later, *m)
		}
	}
	clear(d.waiting[len(later):])
	d.waiting = later
	return nil
}

package replica

import (
	"errors"
	"fmt"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A Driver executes a Replica's output. It enforces the key safety rule: a message that
// depends on a save is not sent until that save is durable. Anything may happen between
// Next and Saved, including more inputs, more saves or a crash.
type Driver struct {
	*Replica // inputs: Step, Submit, Done, Dumped, LostPeer
	store    *Store
	send     Send

	waiting []raft.Message // messages waiting for a save to become durable, in order
	saved   raft.LSN       // the last save reported to Saved

	flushIn, spaceIn int64 // ms until the next flush and the next space check
}

// Send queues a message for a peer and reports whether the peer is reachable. It must load
// the data of a raft.MsgSnapshot itself, using Store.Fill.
type Send func(to raft.ID, m wire.PeerMessage) (leaves bool)

// Start resumes a member from the contents of its data directory.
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

// Tick advances the replica's clock by one tick. It also periodically syncs an Async store
// and checks for disk space. Saves that did not fit earlier may then become durable.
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
			d.dumpWanted = true // the in-memory snapshot was dropped and never replaced; followers may need one
		}
	}
	return nil
}

// Next executes and returns the next output, except for its Work and Save fields, which the
// host must execute. It returns nil if the replica needs more input. A message that depends
// on a pending save is held back. If the disk was too full for that save, the message is
// dropped and raft resends it.
func (d *Driver) Next() (*Output, error) {
	if !d.hasOutput() {
		return nil, nil
	}
	out := d.output()
	out.Unstored = d.store.receive(out.Chunks, out.DropSnapshot) // must precede the work that installs the snapshot
	for i := range out.Messages {
		if m := &out.Messages[i]; m.After <= d.store.Durable() {
			d.send(m.To, wire.PeerMessage{Raft: m})
		} else if m.After > d.saved {
			d.waiting = append(d.waiting, *m)
		}
	}
	for _, p := range out.peer {
		if !d.send(p.to, p.msg) && p.msg.Forward != nil {
			d.notForwarded(p.msg.Forward)
		}
	}
	for _, a := range out.answers {
		a.ticket.To.Reply(a.ticket.ID, a.result)
	}
	if d.out.peer == nil && d.out.answers == nil { // reuse the slices, unless sending has already queued new output
		d.out.peer, d.out.answers = emptied(out.peer), emptied(out.answers)
	}
	if out.Compacted != 0 {
		return &out, d.store.compact(out.Compacted)
	}
	return &out, nil
}

// Saved takes the result of each Store.Save, in order, and sends the messages that were
// waiting for that save. If the disk was full, it drops them. An error from Saved is fatal.
func (d *Driver) Saved(lsn raft.LSN, err error) error {
	switch {
	case err == nil:
		d.raft.Stored(lsn)
		// Check now whether the next log segment was allocated. By the next periodic check
		// this segment may be full too, and calls would hang instead of being rejected.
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

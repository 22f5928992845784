package virtual

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// DataDir is the data directory on each member's disk.
const DataDir = "/data"

// turnsMax limits the outputs handled in one iteration of the event loop, to detect an
// infinite loop.
const turnsMax = 10_000

// ErrRefused is wrapped and passed to Host.Fails when the replica rejects a peer's message.
var ErrRefused = errors.New("rejected a message")

// ErrAlarm is wrapped and passed to Host.Fails when the replica raises an alarm. All
// simulated members are correct, so an alarm indicates a bug.
var ErrAlarm = errors.New("alarm")

// Process is one run of a member. It holds the state that is lost when the member stops.
type Process struct {
	*replica.Driver
	Applier  *replica.Applier
	Saves    []raft.Save    // saves that are not yet written, oldest first
	Write    *replica.Write // the write in progress, or nil
	PausedTo time.Duration  // the process is paused until this time

	time    *Time
	host    Host
	dir     *persist.Dir
	store   *replica.Store
	querier *luafsm.Querier
	ended   bool

	inputs   []func() // inputs for the loop's next turn
	ticksDue int      // they wait for the write in progress, and then count as one
	woken    bool     // a turn of the loop is scheduled
	works    []replica.Work
	applying bool
}

// Start boots a member from its disk, as internal/server/node does. On the first start, it
// bootstraps the cluster if c.Founding has members.
func Start(t *Time, host Host, c Config) (*Process, *persist.Recovered, error) {
	dir, err := persist.Open(DataDir, c.Options)
	if err != nil {
		return nil, nil, err
	}
	p := &Process{time: t, host: host, dir: dir, store: replica.NewStore(dir, c.Durability, c.Machine), querier: luafsm.NewQuerier()}
	p.querier.Print = c.Print
	if dir.Identity().NodeID == 0 {
		if err := dir.SetIdentity(persist.Identity{NodeID: c.Identity.NodeID, Name: c.Identity.Name}); err != nil {
			return nil, nil, err
		}
	}
	rec, err := dir.Load()
	if err != nil {
		return nil, nil, err
	}
	if dir.Identity().Cluster == "" {
		if len(c.Founding.Members) > 0 {
			if err := p.store.Found(rec, c.Founding); err != nil {
				return nil, nil, err
			}
		}
		if err := dir.SetIdentity(c.Identity); err != nil {
			return nil, nil, err
		}
	}
	if p.Driver, p.Applier, err = replica.Start(c.Replica, p.store, rec, p.send, host); err != nil {
		return nil, nil, err
	}
	p.tickLater()
	p.wake()
	return p, rec, nil
}

func (p *Process) End() { p.ended = true }

// Interrupt leaves the writes in flight in a random state: not started, flushed to the
// operating system, or complete. The draw function must return a random number in [0, n).
func (p *Process) Interrupt(draw func(n int) int) {
	for _, s := range p.Saves {
		var err error
		switch draw(3) {
		case 0:
			return
		case 1:
			if err = p.dir.Append(s); err == nil {
				err = p.dir.Flush()
			}
		default:
			err = p.store.Save(s)
		}
		if err != nil {
			return
		}
	}
}

// After schedules a function to run after a delay. The call is postponed while the process
// is paused, and dropped if the process has ended.
func (p *Process) After(delay time.Duration, run func()) {
	p.time.After(delay, func() {
		wait := p.PausedTo - p.time.Now
		switch {
		case p.ended:
		case wait > 0:
			p.After(wait, run)
		default:
			run()
			p.host.Settled()
		}
	})
}

// Input queues a function to run in the next turn of the event loop.
func (p *Process) Input(do func()) {
	p.inputs = append(p.inputs, do)
	p.wake()
}

func (p *Process) Receive(m wire.PeerMessage) {
	p.Input(func() {
		err := p.Step(m, replier{p, m.From})
		if m.Join != nil && errors.Is(err, raft.ErrBadConfig) {
			return // the peer does not know yet that it was removed
		}
		if err != nil {
			p.host.Fails(fmt.Errorf("%w from %v: %w", ErrRefused, m.From, err))
		}
	})
}

// Lose reports a broken connection to a peer.
func (p *Process) Lose(id raft.ID) { p.Input(func() { p.LostPeer(id) }) }

func (p *Process) tickLater() {
	p.After(p.host.Takes(Tick), func() {
		p.ticksDue++
		p.wake()
		p.tickLater()
	})
}

// Idle reports whether the process has no input, write or work pending.
func (p *Process) Idle() bool { return len(p.inputs)+len(p.Saves)+len(p.works) == 0 }

// busy reports whether the loop is waiting for a stalled disk.
func (p *Process) busy() bool { return p.Writing() && p.ticksDue >= p.StallTicks() }

// wake schedules a turn of the loop, unless it is waiting for the disk.
func (p *Process) wake() {
	if !p.woken && !p.busy() {
		p.woken = true
		p.After(p.host.Takes(Turn), func() {
			p.woken = false
			p.loop()
		})
	}
}

// loop runs one turn of the node's event loop: it feeds inputs to the replica and executes
// its outputs.
func (p *Process) loop() {
	if p.busy() {
		return // the loop runs again when the write completes
	}
	p.SetClocks(p.host.Clocks())
	inputs := p.inputs
	p.inputs = nil
	for _, do := range inputs {
		do()
		if p.ended {
			return
		}
	}
	if p.ticksDue > 0 && !p.Writing() {
		p.ticksDue = 0
		if err := p.Tick(); err != nil {
			p.host.Fails(err)
			return
		}
		p.host.Ticked()
	}
	p.carryOut()
}

// carryOut executes the replica's outputs, like the method of the same name in
// internal/server/node.
func (p *Process) carryOut() {
	for turns := 0; !p.ended; turns++ {
		if turns > turnsMax {
			panic("virtual: the replica never stops producing output")
		}
		out := p.Next()
		if out == nil {
			p.write()
			return
		}
		p.host.Output(out)
		if p.ended {
			return
		}
		if len(out.Alarms) > 0 {
			p.host.Fails(fmt.Errorf("%w: %v", ErrAlarm, out.Alarms[0]))
			return
		}
		p.works = append(p.works, out.Work...)
		p.applyLater()
		if !out.Save.Empty() {
			p.Saves = append(p.Saves, out.Save)
		}
	}
}

func (p *Process) write() {
	if w := p.BeginWrite(); w != nil {
		p.Write = w
		p.After(p.host.Takes(Save), p.written)
	}
}

func (p *Process) written() {
	w := p.Write
	p.Write = nil
	p.Saves = p.Saves[len(w.Saves):]
	w.Do()
	for i := range w.Saves {
		p.host.Wrote(&w.Saves[i], w.Err)
	}
	if err := p.EndWrite(w); err != nil {
		p.host.Fails(err)
		return
	}
	p.loop()
}

// send implements replica.Send. It reads snapshot chunks outside the loop.
func (p *Process) send(to raft.ID, m wire.PeerMessage) bool {
	if m.Raft == nil || m.Raft.Kind != raft.MsgSnapshot {
		return p.host.Send(to, m)
	}
	part, chunk := *m.Raft, *m.Raft.Snapshot
	p.After(p.host.Takes(Part), func() {
		if p.store.Fill(&chunk) == nil { // fails if the snapshot was pruned, or on a disk error
			part.Snapshot = &chunk
			p.host.Send(to, wire.PeerMessage{Raft: &part})
		}
	})
	return true
}

// replier sends the response to a forwarded request back to the forwarding member.
type replier struct {
	p  *Process
	to raft.ID
}

func (r replier) Reply(id uint64, result []byte) {
	r.p.host.Send(r.to, wire.PeerMessage{ForwardReply: &wire.ForwardReply{ID: id, Result: result}})
}

// Reader is a replica.Replier that executes its own query.
type Reader interface {
	Read(q *luafsm.Querier, v *luafsm.Version)
}

// applyLater schedules the applier, which in a real node is a separate goroutine.
func (p *Process) applyLater() {
	if !p.applying && len(p.works) > 0 {
		p.applying = true
		p.After(p.host.Takes(Apply), p.apply)
	}
}

// apply executes pending work and reports the results to the replica.
func (p *Process) apply() {
	p.applying = false
	var done replica.Done
	p.works = p.works[p.host.Work(p.works, &done):]
	if err := p.Applier.Err(); err != nil {
		p.host.Fails(err)
		return
	}
	done.Applied = p.Applier.State()
	p.Input(func() { p.Done(done) })
	p.applyLater()
}

func (p *Process) Work(works []replica.Work, done *replica.Done) int {
	for i := range works {
		p.Applier.Do(&works[i], done)
	}
	return len(works)
}

// Sender is a replica.Replier whose queries run as a user.
type Sender interface{ User() access.User }

func (p *Process) Read(v *luafsm.Version, queries []replica.Query) {
	queries = slices.Clone(queries)
	p.After(p.host.Takes(Read), func() {
		for _, q := range queries {
			p.querier.User = access.User{}
			if s, ok := q.Ticket.To.(Sender); ok {
				p.querier.User = s.User()
			}
			if r, ok := q.Ticket.To.(Reader); ok {
				r.Read(p.querier, v)
			} else {
				q.Ticket.To.Reply(q.Ticket.ID, p.querier.Query(v, q.Payload, nil))
			}
		}
		v.Release()
	})
}

func (p *Process) WriteSnapshot(v *luafsm.Version, meta raft.SnapshotMeta) {
	p.After(p.host.Takes(Snapshot), func() {
		meta, err := p.store.WriteSnapshot(v, meta)
		v.Release()
		p.Input(func() { p.host.SnapshotWritten(meta, err) })
	})
}

func (p *Process) Lint(d replica.DryRun) {
	d.Lint(nil)
	p.After(0, func() { p.Input(func() { p.Tried(d) }) })
}

func (p *Process) Install(meta raft.SnapshotMeta) (*luafsm.Machine, error) {
	return p.store.Install(meta)
}

// Changed, Replaced and Users implement replica.Effects and do nothing.
func (p *Process) Changed([]luafsm.Change) {}
func (p *Process) Replaced(raft.Index)     {}
func (p *Process) Users(access.Users)      {}

// Wrote, Ticked and Settled implement Host and do nothing.
func (p *Process) Wrote(*raft.Save, error) {}
func (p *Process) Ticked()                 {}
func (p *Process) Settled()                {}

package lab

import (
	"fmt"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Election and heartbeat timeouts match a real node's. The ticks are coarser, so that an
// hour of virtual time passes quickly.
const (
	tickInterval   = 50 * time.Millisecond
	heartbeatTicks = 2
	electionTicks  = 12
)

const (
	segmentBytes = 64 << 10
	clusterID    = "6c61626c61626c61626c61626c61626c"
	// skewMax is the maximum error of a node's clock. Expiry times are compared with the
	// leader's clock, so the error becomes visible to objects when the leader changes.
	skewMax = 200 * time.Millisecond
)

// member is a node with its disk and clock. It implements virtual.Host. The fields of the
// embedded running struct are reset when its process ends.
type member struct {
	w        *World
	id       raft.ID
	name     string
	founding raft.Configuration
	disk     *persist.MemFS
	skew     time.Duration

	up   bool
	held bool // stays down until the spec restarts it
	running
}

type running struct {
	*virtual.Process
	startedAt time.Duration
	leads     bool
	tries     []*try // client attempts awaiting a response
	watches   []*Watch
	ledAt     time.Duration // the last time that this node had a leader
}

func newMember(w *World, id raft.ID) *member {
	return &member{w: w, id: id, name: fmt.Sprintf("n%d", id), disk: persist.NewMemFS(), skew: w.between(-skewMax, skewMax)}
}

func (m *member) String() string { return m.name }

func (m *member) start() {
	w := m.w
	if m.up || m.held || w.err != nil {
		return
	}
	m.running = running{startedAt: w.clock.Now}
	p, rec, err := virtual.Start(&w.clock, m, virtual.Config{
		FS: m.disk, Sync: true, SegmentBytes: segmentBytes,
		Identity:   persist.Identity{NodeID: m.id, Name: m.name, Cluster: clusterID},
		Founding:   m.founding,
		Durability: replica.Fsync,
		Machine:    luafsm.Options{Memo: w.conf.Memo, Print: m.print, Timers: &timerLoops{w: w}},
		Print:      w.print,
		Replica: replica.Config{
			Self:   raft.Member{ID: m.id, Role: raft.Voter, Name: m.name, Addr: m.name},
			Raft:   raft.Config{ID: m.id, ElectionTicks: electionTicks, HeartbeatTicks: heartbeatTicks, Seed: w.rng.Uint64(), CompactKeepEntries: compactKeep},
			Seed:   w.rng.Uint64(),
			TickMs: tickInterval.Milliseconds(), SnapshotEntries: w.faults.snapshots,
		},
	})
	if err != nil {
		w.fail(fmt.Errorf("%v failed to start: %w", m, err))
		return
	}
	p.Applier.SkipLint = w.conf.SkipLint
	m.Process, m.up = p, true
	if w.conf.View != nil {
		w.conf.View.Started(m.name, rec)
	}
	w.Tell("%v starts", m)
}

// print forwards the leader's script output. Other nodes' output would be a duplicate.
func (m *member) print(object, text string) {
	if m.Process != nil && m.IsLeader() {
		m.w.print(object, text)
	}
}

func (m *member) Clocks() (wall int64, monotonic uint64) {
	now := m.w.clock.Now
	return start + (now + m.skew).Milliseconds(), uint64((now - m.startedAt).Milliseconds())
}

func (m *member) Takes(t virtual.Task) time.Duration {
	switch t {
	case virtual.Tick:
		return tickInterval
	case virtual.Save:
		return m.w.between(50*time.Microsecond, 2*time.Millisecond)
	case virtual.Snapshot:
		return m.w.between(0, 20*time.Millisecond)
	}
	return m.w.between(0, 100*time.Microsecond)
}

func (m *member) Send(to raft.ID, msg wire.PeerMessage) bool {
	m.w.send(m, to, msg)
	return true
}

func (m *member) Output(out *replica.Output) {
	if out.Unstored != nil {
		m.Fails(out.Unstored)
	}
	if leads := m.IsLeader(); leads != m.leads {
		m.leads = leads
		m.w.Tell("%v %s, term %d", m, map[bool]string{true: "becomes leader", false: "steps down"}[leads], m.Term())
	}
}

// Fails implements virtual.Host. A node's fatal error is a bug, so the simulation stops.
func (m *member) Fails(err error) {
	m.w.fail(fmt.Errorf("%v: %w", m, err))
	m.End()
}

// Ticked implements virtual.Host. It reruns live queries, and drops the watches of a node that
// has no leader.
func (m *member) Ticked() {
	m.rerunQueries(rerunEvery)
	if m.Leader() != 0 {
		m.ledAt = m.w.clock.Now
	} else if m.w.clock.Now-m.ledAt > leaderlessMax {
		m.loseWatches()
	}
}

func (m *member) Wrote(s *raft.Save, err error) {
	if m.w.conf.View != nil && err == nil {
		m.w.conf.View.Wrote(m.name, s)
	}
}

// Changed passes state changes to the node's watches.
func (m *member) Changed(changes []luafsm.Change) {
	for _, w := range slices.Clone(m.watches) {
		w.changed(changes)
	}
}

// Replaced restarts the node's watches after a snapshot has replaced its state.
func (m *member) Replaced(raft.Index) { m.loseWatches() }

// crash ends the process. If power is set, unsynced data may be lost too.
func (m *member) crash(power bool) {
	w := m.w
	if !m.up {
		return
	}
	m.End()
	m.Interrupt(w.rng.IntN)
	if power {
		w.Tell("%v loses power", m)
		m.disk.Crash(int64(w.rng.Uint64() >> 1))
	} else {
		w.Tell("%v is killed", m)
		m.disk.Kill()
	}
	tries := m.tries
	m.up = false
	m.loseWatches()
	m.running = running{}
	for _, other := range w.members { // peer and client connections break
		if other != m && other.up && w.rng.IntN(4) != 0 {
			other.After(w.between(0, 5*time.Millisecond), func() { other.Lose(m.id) })
		}
	}
	for _, t := range tries {
		t.broken()
	}
}

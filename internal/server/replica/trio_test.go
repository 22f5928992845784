package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// testCluster simulates a cluster, usually of three replicas, on one goroutine. Its disks and
// network never fail. Its main purpose is to test what happens when one member's state diverges
// from the others'.
type testCluster struct {
	machineVersion int // the latest that the members support

	t                *testing.T
	members          []*member
	inFlight         []sentMessage
	now              int64
	lastRequestID    uint64
	snapshotEntries  uint64 // the members' Config.SnapshotEntries
	compactHoldBytes uint64 // how much log a leader retains for a lagging follower; 0 means 1 byte
	// Set forgedMessages if the test forges messages from a member. Alarms, malformed responses and
	// snapshot chunks that can't be stored then do not fail the test.
	forgedMessages bool
}

type sentMessage struct {
	to  raft.ID
	msg wire.PeerMessage
}

type member struct {
	c                *testCluster
	id               raft.ID
	fs               *persist.MemFS
	store            *Store
	r                *Driver
	a                *Applier
	works            []Work
	pendingSnapshots []func()
	corruptAt        raft.Index // if not 0, the member corrupts the next batch of commands from this index on
	blockInstalls    bool       // while true, the member installs no snapshot that it has received
	applierStalled   bool       // while true, the member executes no work
	down             bool
	clockSkewMs      int64 // how far the member's wall clock is ahead of the true time
	startedAt        int64 // the value of testCluster.now when the member started
	notes            []string
	alarms           int
	responses        map[uint64]command.Result

	changes  []luafsm.Change // the state changes that the applier has reported
	replaced []raft.Index
	users    []access.Users // every set of users that the replica has reported

	slowLint bool // Lint only adds to unlinted
	unlinted []DryRun
}

const counterScript = `local Counter = object "counter"
function Counter:init() self.value = 0 end
function Counter.replicated:inc(by) self.value = self.value + (by or 1) return self.value end
function Counter.query:get() return self.value end
`

func newTestCluster(t *testing.T, voters, observers int) *testCluster {
	return newTestClusterAt(t, luafsm.MachineVersion, voters, observers)
}

// newTestClusterAt is like newTestCluster, with members that support no later machine version than the given one.
func newTestClusterAt(t *testing.T, machineVersion, voters, observers int) *testCluster {
	c := &testCluster{t: t, now: wallStart, machineVersion: machineVersion}
	var config raft.Configuration
	for i := 1; i <= voters+observers; i++ {
		role := raft.Voter
		if i > voters {
			role = raft.Observer
		}
		config.Members = append(config.Members, raft.Member{ID: raft.ID(i), Role: role})
	}
	for _, rm := range config.Members {
		m := &member{c: c, id: rm.ID, fs: persist.NewMemFS()}
		c.members = append(c.members, m)
		m.start(config)
	}
	c.members[0].campaign()
	// Let the members report which state machine version they support, so that the leader upgrades
	// the cluster to that version.
	c.tickN(1)
	c.mustRequest(1, wire.OpDeploy, command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "counter.lua", Source: counterScript}}))
	c.tickN(1) // let the followers learn the leader's latest commit index
	return c
}

// start starts the member from the data on its simulated disk. If the disk is empty and config
// lists any members, it first bootstraps the log with that configuration.
func (m *member) start(config raft.Configuration) {
	t := m.c.t
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("member %d: %v", m.id, err)
		}
	}
	if m.store != nil {
		must(m.store.dir.Close())
	}
	dir, err := persist.Open("data", persist.Options{FS: m.fs, SegmentBytes: 64 << 10})
	must(err)
	if dir.Identity().NodeID == 0 {
		must(dir.SetIdentity(persist.Identity{NodeID: m.id, Name: fmt.Sprint(m.id), Cluster: strings.Repeat("c", 32)}))
	}
	rec, err := dir.Load()
	must(err)
	m.store = NewStore(dir, Fsync, luafsm.Options{})
	if rec.Snapshot == nil && len(rec.Entries) == 0 && len(config.Members) > 0 {
		must(m.store.Found(rec, config))
	}
	m.startedAt = m.c.now
	m.works, m.pendingSnapshots, m.down, m.responses = nil, nil, false, map[uint64]command.Result{}
	m.r, m.a, err = Start(Config{
		Self: raft.Member{ID: m.id, Role: raft.Voter}, Seed: uint64(m.id) + m.c.lastRequestID, SnapshotEntries: m.c.snapshotEntries,
		Runs: m.c.machineVersion,
		Raft: raft.Config{ID: m.id, ElectionTicks: 30, HeartbeatTicks: 5, Seed: uint64(m.id) + m.c.lastRequestID,
			CompactKeepEntries: 2, CompactRetainBytes: max(m.c.compactHoldBytes, 1), SnapshotChunkBytes: 256},
	}, m.store, rec, m.send, m)
	must(err)
}

// send queues a message from this member on the simulated network. It reports whether the message
// was queued.
func (m *member) send(to raft.ID, msg wire.PeerMessage) bool {
	if msg.Raft != nil {
		r := *msg.Raft
		if r.Kind == raft.MsgSnapshot {
			chunk := *r.Snapshot
			if err := m.store.Fill(&chunk); err != nil {
				if m.c.forgedMessages {
					return false
				}
				m.c.t.Fatal(err)
			}
			r.Snapshot = &chunk
		}
		msg.Raft = &r
	}
	msg.From = m.id
	m.c.inFlight = append(m.c.inFlight, sentMessage{to, msg})
	return true
}

func (m *member) tick() {
	m.r.SetClocks(m.c.now+m.clockSkewMs, uint64(m.c.now-m.startedAt))
	if err := m.r.Tick(); err != nil {
		m.c.t.Fatal(err)
	}
}

func (m *member) campaign() {
	for m.r.Leader() == 0 {
		m.tick()
		m.c.settle()
	}
}

// Reply implements Replier.
func (m *member) Reply(id uint64, result []byte) {
	d := codec.NewDecoder(slices.Clone(result))
	res, err := command.DecodeResult(&d)
	if err != nil && !m.c.forgedMessages {
		m.c.t.Fatal(err)
	}
	if old, ok := m.responses[id]; ok {
		m.c.t.Fatalf("request %d was answered twice: %+v, %+v", id, old, res)
	}
	m.responses[id] = res
}

// Read implements Effects.
func (m *member) Read(v *luafsm.Version, queries []Query) {
	for _, q := range queries {
		q.Ticket.To.Reply(q.Ticket.ID, luafsm.NewQuerier().Query(v, q.Payload, nil))
	}
	v.Release()
}

// WriteSnapshot implements Effects. The replica calls it to take a snapshot. Writing the snapshot file is
// delayed until the next tick.
func (m *member) WriteSnapshot(v *luafsm.Version, meta raft.SnapshotMeta) {
	m.pendingSnapshots = append(m.pendingSnapshots, func() {
		meta, err := m.store.WriteSnapshot(v, meta)
		v.Release()
		m.r.SnapshotWritten(meta, err)
	})
}

// Lint implements Effects.
func (m *member) Lint(d DryRun) {
	if m.slowLint {
		m.unlinted = append(m.unlinted, d)
		return
	}
	d.Lint(nil)
	m.r.Tried(d)
}

// Install implements Effects.
func (m *member) Install(meta raft.SnapshotMeta) (*luafsm.Machine, error) {
	return m.store.Install(meta)
}

// Changed implements Effects.
func (m *member) Changed(changes []luafsm.Change) { m.changes = append(m.changes, changes...) }

// Replaced implements Effects.
func (m *member) Replaced(index raft.Index) { m.replaced = append(m.replaced, index) }

// Users implements Effects.
func (m *member) Users(u access.Users) { m.users = append(m.users, u) }

// forwardReplier is a Replier that sends the response to a forwarded request back to the member
// that forwarded it.
type forwardReplier struct {
	m  *member
	to raft.ID
}

func (b forwardReplier) Reply(id uint64, result []byte) {
	b.m.c.inFlight = append(b.m.c.inFlight, sentMessage{b.to, wire.PeerMessage{From: b.m.id, ForwardReply: &wire.ForwardReply{ID: id, Result: slices.Clone(result)}}})
}

func (c *testCluster) member(id raft.ID) *member { return c.members[id-1] }

// settle runs the members and delivers their messages until there is nothing left to do. No
// simulated time passes.
func (c *testCluster) settle() {
	c.t.Helper()
	for range 10_000 {
		moved := false
		for _, m := range c.members {
			moved = m.run() || moved
		}
		net := c.inFlight
		c.inFlight = nil
		for _, s := range net {
			moved = true
			if m := c.member(s.to); !m.down && !c.member(s.msg.From).down {
				if err := m.r.Step(s.msg, forwardReplier{m, s.msg.From}); err != nil {
					c.t.Fatal(err)
				}
			}
		}
		if !moved {
			return
		}
	}
	c.t.Fatal("does not come to rest")
}

func (m *member) run() (moved bool) {
	if m.down {
		return false
	}
	for out := nextWritten(m.c.t, m.r); out != nil; out = nextWritten(m.c.t, m.r) {
		moved = true
		if out.Unstored != nil && !m.c.forgedMessages {
			m.c.t.Fatal(out.Unstored)
		}
		if m.alarms += len(out.Alarms); m.alarms > 0 && !m.c.forgedMessages {
			m.c.t.Fatal(out.Alarms)
		}
		m.notes = append(m.notes, out.Notes...)
		m.works = append(m.works, out.Work...)
	}
	for len(m.works) > 0 && !m.applierStalled && !(m.blockInstalls && m.works[0].Kind == WorkInstall) {
		moved = true
		w := m.works[0]
		m.works = m.works[1:]
		if w.Kind == WorkApply && m.corruptAt != 0 && w.Entry.Index >= m.corruptAt && w.Entry.Kind == raft.EntryBatch {
			m.corruptAt = 0
			w.Entry.Data = corruptBatch(w.Entry)
		}
		var done Done
		m.a.Do(&w, &done)
		done.Applied = m.a.State()
		m.r.Done(done)
	}
	return moved
}

// corruptBatch returns a corrupted copy of the entry's batch of commands, in which every command is
// replaced by a call that adds 1000 to the counter.
func corruptBatch(e raft.Entry) []byte {
	d := codec.NewDecoder(e.Data)
	h, err := command.DecodeBatchHead(&d)
	if err != nil {
		panic(err)
	}
	data := command.AppendBatchHead(nil, h)
	for range h.Count {
		data = codec.AppendBytes(data, command.AppendCall(nil, 0, 0, "counter", "inc", codec.AppendUint(codec.AppendArrayLen(nil, 1), 1000)))
	}
	return data
}

// tickN advances the simulated time by n ticks. After each tick, the running members write their
// pending snapshots, and the cluster runs until it is idle.
func (c *testCluster) tickN(n int) {
	c.t.Helper()
	for range n {
		c.now += 20
		for _, m := range c.members {
			if m.down {
				continue
			}
			m.tick()
			pending := m.pendingSnapshots
			m.pendingSnapshots = nil
			for _, f := range pending {
				f()
			}
		}
		c.settle()
	}
}

// request submits a request to a member, runs the cluster until it is idle, and returns the
// response. No simulated time passes. The result ok is false if there is no response yet.
func (c *testCluster) request(id raft.ID, req wire.Request) (res command.Result, ok bool) {
	c.t.Helper()
	c.lastRequestID++
	m := c.member(id)
	req.ID = c.lastRequestID
	m.r.Submit(m, req)
	c.settle()
	res, ok = m.responses[req.ID]
	return res, ok
}

// mustRequest sends a request to the member with the given id, and returns the response. It fails
// the test unless the request succeeds.
func (c *testCluster) mustRequest(id raft.ID, op wire.Op, payload []byte) command.Result {
	c.t.Helper()
	res, ok := c.request(id, wire.Request{Op: op, Payload: payload})
	if !ok || res.Code != command.CodeOK {
		c.t.Fatalf("request through %d: answered %v, %+v", id, ok, res)
	}
	return res
}

func inc() []byte {
	return command.AppendCall(nil, 0, 0, "counter", "inc", codec.AppendArrayLen(nil, 0))
}

// inc increments the counter through the given member. It then advances time by one tick, so that
// all members learn that the call is committed.
func (c *testCluster) inc(id raft.ID) {
	c.t.Helper()
	c.mustRequest(id, wire.OpPropose, inc())
	c.tickN(1)
}

func getRequest(mode wire.Mode) wire.Request {
	return wire.Request{Op: wire.OpQuery, Mode: mode, Payload: command.AppendQuery(nil, "counter", "get", codec.AppendArrayLen(nil, 0))}
}

// wantCounter reads the counter through the member with the given id, using the given read mode,
// and checks that its value is want.
func (c *testCluster) wantCounter(id raft.ID, mode wire.Mode, want uint64) {
	c.t.Helper()
	res, ok := c.request(id, getRequest(mode))
	if !ok || res.Code != command.CodeOK {
		c.t.Fatalf("get through %d: answered %v, %+v", id, ok, res)
	}
	d := codec.NewDecoder(res.Values)
	if err := d.FixedArray(1); err != nil {
		c.t.Fatal(err)
	}
	if got, err := d.Uint(); err != nil || got != want {
		c.t.Fatalf("get through %d gave %d (%v), want %d", id, got, err, want)
	}
}

// wantRequestsRejected checks that a member rejects reads, calls, checks and snapshot requests,
// because its state has diverged from that of the other members.
func (c *testCluster) wantRequestsRejected(id raft.ID) {
	c.t.Helper()
	for name, req := range map[string]wire.Request{
		"stale": getRequest(wire.Stale), "linearizable": getRequest(wire.Linearizable), "call": {Op: wire.OpPropose, Payload: inc()},
		"check": {Op: wire.OpCheck, Payload: inc()}, "snapshot": {Op: wire.OpSnapshot},
	} {
		if res, ok := c.request(id, req); !ok || res.Code != command.CodeDiverged || !strings.Contains(res.Message, "nothing happened") {
			c.t.Errorf("%s through %d: answered %v, %+v", name, id, ok, res)
		}
	}
}

func (c *testCluster) leader() *member {
	for _, m := range c.members {
		if !m.down && m.r.IsLeader() {
			return m
		}
	}
	c.t.Fatal("no leader")
	return nil
}

// wantEqualStates checks that all members have the same applied index and state.
func (c *testCluster) wantEqualStates() {
	c.t.Helper()
	for _, m := range c.members {
		if a, b := m.a.State(), c.members[0].a.State(); a != b || m.r.Applied() != a {
			c.t.Fatalf("member %d is at %+v (the replica says %+v), member 1 at %+v", m.id, a, m.r.Applied(), b)
		}
	}
}

// tickUntil advances time, one tick at a time, until done returns true. After 500 ticks it fails
// the test, with description in the message.
func (c *testCluster) tickUntil(description string, done func() bool) {
	c.t.Helper()
	for range 500 {
		if done() {
			return
		}
		c.tickN(1)
	}
	for _, m := range c.members {
		c.t.Logf("%d %v %+v %+v\n%s", m.id, m.r.State(), m.r.Applied(), m.r.Consistency(), strings.Join(m.notes, "\n"))
	}
	c.t.Fatalf("waited for %s", description)
}

package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// Limits. Each bounds memory that a client or a slow part could make grow. Budget
// lowers those in bytes on a small node.
const (
	// BatchBytesMax closes a batch: an entry stays small enough to be sent and
	// written in one piece.
	BatchBytesMax = 1 << 20
	// BatchCallsMax bounds how long the applier is at one entry.
	BatchCallsMax = 4096
	// OpenBytesMax bounds calls that were accepted and are not in the log yet.
	OpenBytesMax = 64 << 20
	// ForwardedMax bounds calls that wait for the leader's answer.
	ForwardedMax = 1 << 16
	// ReadsMax bounds queries that wait for a read index.
	ReadsMax = 1 << 16
	// DryRunsMax bounds commands that wait to be tried out: each may keep the applier
	// for as long as the budgets of a deploy let it.
	DryRunsMax = 32
	// DumpAsksMax bounds requests for a snapshot that wait for one to begin.
	DumpAsksMax = 1024
	// UnappliedBytesMax bounds committed data that the applier has not finished.
	UnappliedBytesMax = 128 << 20
	// UnappliedCallsMax bounds committed calls that wait for the applier when another
	// one comes: all wait behind them.
	UnappliedCallsMax = 1 << 17
	// TimeoutDefaultMs and TimeoutMaxMs bound how long a request may wait here.
	TimeoutDefaultMs = 10_000
	TimeoutMaxMs     = 600_000
	// timersMax bounds the replicated timers that one entry fires.
	timersMax = 256
	// dumpWaitMinMs, doubled at each failure up to dumpWaitMaxMs, is how long a
	// failed dump is not tried again: on a full disk each try writes the state.
	dumpWaitMinMs = 1_000
	dumpWaitMaxMs = 60_000
	// expireTicks is how often deadlines are looked at.
	expireTicks = 5
	// wantedEveryMs is how often at most a leader dumps because a follower wants a
	// newer snapshot.
	wantedEveryMs = 1000
)

// The timing of real nodes, which the simulator has too. An election takes one to two
// election timeouts after the last heartbeat; a leader whose process ended is noticed
// earlier, by its broken connections.
const (
	TickMs         = 20 // of a Config without one
	HeartbeatTicks = 5  // 100 ms
	ElectionTicks  = 30 // 600 ms plus three round trips, randomised up to twice that
	JoinTicks      = 25 // how often a node asks to be let in, if JoinRequest says so
)

// Leases: how long a member promises to help nobody else to lead, an election timeout, and
// how long a leader relies on that. It holds as long as no member's clock runs faster than
// another's by a quarter (an NTP daemon keeps clocks within a thousandth), and none stands
// still while others run, as that of a virtual machine does that is paused with its clock.
const (
	PromiseMs = 600
	LeaseMs   = 480
)

// Config of a replica.
type Config struct {
	Self raft.Member // as the others are to know it
	Raft raft.Config
	// Seed starts the numbers that are given to batches and forwarded calls; it
	// must differ at every start.
	Seed uint64
	// TickMs is how long a tick is, TickMs if 0. Deadlines and the interval
	// of snapshots are counted in ticks: the wall clock may jump.
	TickMs int64
	// SnapshotEntries, SnapshotBytes and SnapshotIntervalMs say when to dump:
	// after so many applied log indexes, so many bytes of log, or so much time
	// with anything new. 0 is never.
	SnapshotEntries    uint64
	SnapshotBytes      uint64
	SnapshotIntervalMs int64
	// SnapshotByCost moves the dump of SnapshotEntries later if it is expensive, and
	// earlier if the entries are: see cadence. It needs Done.ApplyNs and DumpTook.
	SnapshotByCost bool
	// Memory is how many bytes the process may use; 0: unknown. The default quota
	// follows from that of the smallest voter.
	Memory int64
	// Runs is the highest version of the machine that this program runs,
	// luafsm.MachineVersion if 0.
	Runs int
	// Untrusted: the log may lack what was acknowledged; see raft.Initial.
	Untrusted bool
	// FlushMs is how often a store of durability Async is flushed; with each tick if
	// 0.
	FlushMs int64
	// Priority attracts leadership: see placement.go.
	Priority int
	// Expect is the number of voters that a new member asks the cluster to have at least.
	Expect int
	// Stopwatch measures what calls cost. If it is nil, calls count as free and are admitted
	// in the order of arrival.
	Stopwatch Stopwatch
}

// Replier takes answers. result is an encoded command.Result and is only valid
// during the call.
type Replier interface {
	Reply(id uint64, result []byte)
}

// Ticket says who waits for an answer.
type Ticket struct {
	To       Replier
	ID       uint64
	Deadline int64 // ms of the replica's ticks; afterwards the answer is "timeout"
}

// Query is a read that waits.
type Query struct {
	Ticket  Ticket
	Payload []byte
}

// proposal is a command on its way into the log.
type proposal struct {
	ticket  Ticket
	payload []byte
	tick    bool // the last Tick of those proposed together
	charge  charge
}

// Core is what the consensus core says of itself.
type Core interface {
	State() raft.State
	Term() raft.Term
	Leader() raft.ID // 0: none is known
	Commit() raft.Index
	Configuration() raft.Configuration // in force
	Untrusted() bool                   // it takes no part in elections
	Status() raft.Status
	// Transfer asks another member to lead, 0: the one that is best prepared.
	Transfer(to raft.ID) error
}

// Replica is one member. Its methods may be called by one goroutine at a time.
type Replica struct {
	Core
	cfg    Config
	budget Budget
	raft   *raft.Raft
	now    int64  // µs of the log clock, as this member would stamp it; see clock.go
	wall   int64  // ms of the wall clock
	ran    int64  // ms of ticks since the start
	mono   uint64 // ms of the monotonic clock since the start
	rand   uint64

	roundTripMs int64 // see SetRoundTrip

	open      []proposal // accepted at the leader, in no entry yet
	openBytes int
	admission admission

	pending          []inflight // entries that were proposed since this member leads, by index
	fromEarlierTerms []inflight // those from before: their outcome is open until commit passes them
	wasTerm          raft.Term
	wasState         raft.State

	forwards    map[uint64]forwarded
	nextForward uint64
	forwarding  forwarding

	reads      Backlog                   // queries in the three that follow
	readQueues [2][]Query                // by readKind: the core is not asked yet
	readsDue   bool                      // it is to be asked now
	readRounds map[raft.ReadID]readRound // the core is asked
	readable   []readyRead               // index known, waits until the stream of work has passed it
	known      knownIndex                // for bounded reads

	dryRuns Backlog // given to the applier and not reported done

	emitted     raft.Index // last index given to the applier
	emittedTerm raft.Term
	leaderAt    raft.Index         // what the leader said last that it has applied
	config      raft.Configuration // in force at emitted
	configured  raft.Index         // of the entry that config is from; 0: from a snapshot
	applied     Applied
	unapplied   uint64 // bytes given to the applier and not reported done

	snapshot    raft.SnapshotMeta // newest known to be on disk
	dumpWait    int64             // ms to wait after failed dumps; 0 after a good one
	snapshotAt  int64             // ms of ticks at the last dump or attempt
	cadence     cadence
	dumping     bool
	installing  int // snapshots that the applier is to install
	dumpWanted  bool
	dumpTickets []Ticket // wait for a dump that has not begun
	// dumpingTickets wait for the dump under way. A later request gets a later
	// one, with all that was acknowledged before.
	dumpingTickets []Ticket
	tickPending    bool       // Ticks were proposed and are not applied yet
	tickIndex      raft.Index // of the last of them; 0 until it is in the log
	timers         int        // Ticks to propose next time; 0 counts as 1

	out Output

	full        error  // why the local disk takes no more log than the present segment; nil while it does
	othersFull  string // see Refuse
	consistency consistency
	upgrades    upgrades
	reports     reports
	clocks      clocks
	queryClock  queryClock
	placement   placement
	pilot       pilot
}

// Backlog is what waits somewhere.
type Backlog struct{ count, bytes int }

// Takes tells whether n bytes more may wait. One is always let in.
func (b *Backlog) Takes(n, countMax, bytesMax int) bool {
	return b.count == 0 || b.count < countMax && b.bytes+n <= bytesMax
}

// Add counts one of n bytes.
func (b *Backlog) Add(n int) { b.count, b.bytes = b.count+1, b.bytes+n }

func (b *Backlog) remove(n int) { b.count, b.bytes = b.count-1, b.bytes-n }

// Applied is how far the machine is.
type Applied struct {
	Index     raft.Index
	Clock     int64 // ms, the log clock
	Digest    [16]byte
	Version   int   // of the machine's semantics, in force
	NextTimer int64 // ms of the log clock at which a replicated timer is due; 0 for none
	Usage     luafsm.Usage

	FailedTimers      int // that are kept
	Migrating, Halted int // objects whose stepwise migration is running, or has failed
	Autopilot         luafsm.Autopilot
}

// newReplica returns a replica that goes on from what was stored. machine is where
// the restored machine stands.
func newReplica(cfg Config, init raft.Initial, machine Applied) (*Replica, error) {
	if cfg.TickMs == 0 {
		cfg.TickMs = TickMs
	}
	if cfg.Runs == 0 {
		cfg.Runs = luafsm.MachineVersion
	}
	core, err := raft.New(cfg.Raft, init)
	if err != nil {
		return nil, err
	}
	return &Replica{
		Core: core, cfg: cfg, raft: core, now: 1000 * machine.Clock, rand: cfg.Seed,
		forwards:    make(map[uint64]forwarded),
		nextForward: cfg.Seed,
		readRounds:  make(map[raft.ReadID]readRound),
		snapshot:    init.Snapshot,
		config:      init.Snapshot.Config,
		emitted:     init.Snapshot.Index,
		emittedTerm: init.Snapshot.Term,
		applied:     machine,
		consistency: consistency{restored: machine.Index, askIn: digestTicks},
	}, nil
}

// random is splitmix64 over the seed.
func (r *Replica) random() uint64 {
	r.rand += 0x9e3779b97f4a7c15
	z := r.rand
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}

// tick passes one tick of the election clock.
func (r *Replica) tick() {
	r.ran += r.cfg.TickMs
	r.raft.Tick()
	r.readsDue = len(r.readQueues[strict])+len(r.readQueues[byLease]) > 0
	r.proposeTimerTick()
	r.tickWindows()
	r.tickDigests()
	r.tickUpgrades()
	r.tickPolicies()
	r.advanceQueryClock()
	r.considerDump()
	if r.ran/r.cfg.TickMs%expireTicks == 0 {
		r.expire()
	}
}

// proposeTimerTick lets the leader push the log clock when a replicated timer
// is due. The command Tick fires one timer, as each is to have a log index of its own. How
// many are due isn't known here: while some are left, twice as many are proposed
// as the last time; what finds no timer does nothing.
func (r *Replica) proposeTimerTick() {
	if !r.IsLeader() || r.consistency.diverged || r.Refusal() != "" || r.tickPending {
		return
	}
	if r.applied.NextTimer == 0 || r.applied.NextTimer > r.logClock() {
		if r.timers = 1; r.applied.Migrating == 0 { // a tick also runs the next step of a migration
			return
		}
	}
	r.tickPending, r.tickIndex = true, 0
	for left := max(r.timers, 1); left > 0; left-- {
		r.propose(proposal{payload: command.AppendTick(nil), tick: left == 1})
	}
	r.timers = min(2*max(r.timers, 1), timersMax)
}

// Step takes a message of a peer. back takes the answer to a forwarded request
// to that peer.
func (r *Replica) Step(m wire.PeerMessage, back Replier) error {
	switch {
	case m.Raft != nil && m.Raft.Kind == raft.MsgAppend && len(m.Raft.Entries) > 0 && r.unapplied > r.budget.unapplied():
		// As if it were lost: the leader probes, slowly, until the applier has
		// caught up (scenario 28).
		return nil
	case m.Raft != nil:
		if m.Raft.From != m.From || m.Raft.To != r.cfg.Self.ID {
			return fmt.Errorf("message from %v to %v on the connection of %v to %v: %w",
				m.Raft.From, m.Raft.To, m.From, r.cfg.Self.ID, raft.ErrBadMessage)
		}
		if r.noSpaceFor(m.Raft) {
			return nil
		}
		return r.raft.Step(*m.Raft)
	case m.Forward != nil:
		r.submit(r.ticket(back, *m.Forward), *m.Forward, true)
	case m.ForwardReply != nil:
		if f, ok := r.forwards[m.ForwardReply.ID]; ok && f.to == m.From {
			r.forwarding.window += window(f.bytes)
			r.reply(r.endForward(m.ForwardReply.ID), m.ForwardReply.Result)
		}
	case m.Join != nil:
		return r.join(m.From, *m.Join)
	case m.Digest != nil:
		r.stepDigest(m.From, m.Digest)
	case m.Runs != nil:
		r.stepRuns(m.From, m.Runs)
	case m.Report != nil:
		r.stepReport(m.From, m.Report)
	case m.Clock != nil:
		r.stepClock(m)
	}
	return nil
}

// JoinRequest is what this member should send all others now, to be let in, or nil.
// It asks while it is in no configuration, or hears of no leader, unless it was
// removed. Without a leader the configuration that it has may be one that was never
// committed: then nobody else knows of it, and nobody would ever send it anything
// (seed 1141 of internal/test/simulator). A leader that knows it does nothing.
func (r *Replica) JoinRequest() *raft.Member {
	config, me := r.raft.Configuration(), r.cfg.Self
	if _, in := config.Member(me.ID); in && r.raft.Leader() != 0 || config.WasRemoved(me.ID) {
		return nil
	}
	if me.Role == raft.Voter {
		me.Role = raft.Learner // until it has caught up
	}
	return &me
}

// join lets a node in as a learner or observer. It asks again until it finds
// itself in a configuration, so every refusal for now is just not answered. Names
// are unique among those that answer: a node with the name of one is told so.
// It takes the place of a learner or observer of its name that does not answer, as
// after a restart without data; a voter counts until it is replaced (autopilot.go).
func (r *Replica) join(from raft.ID, m raft.Member) error {
	if m.ID != from || (m.Role != raft.Learner && m.Role != raft.Observer) {
		return fmt.Errorf("join of %v as %d from %v: %w", m.ID, m.Role, from, raft.ErrBadMessage)
	}
	if !r.IsLeader() {
		return nil
	}
	config := r.raft.Configuration()
	if _, in := config.Member(m.ID); in {
		return nil
	}
	change := raft.ConfigChange{Add: []raft.Member{m}}
	for _, known := range config.Members {
		switch {
		case m.Name == "" || known.Name != m.Name:
		case r.answers(known.ID):
			r.tell(from, wire.PeerMessage{JoinRefused: &wire.JoinRefused{By: known.ID, Addr: known.Addr}})
			return nil
		case known.Role != raft.Voter:
			change.Remove = append(change.Remove, known.ID)
		}
	}
	if config.Full() && len(change.Remove) == 0 && !r.makeRoom(&change) {
		r.tell(from, wire.PeerMessage{JoinRefused: &wire.JoinRefused{}})
		return ErrClusterFull
	}
	_, _, err := r.raft.ProposeConfig(change)
	if errors.Is(err, raft.ErrConfigPending) || errors.Is(err, raft.ErrNotLeader) {
		return nil
	}
	return err
}

// answers tells, at the leader, whether a member answered within an election
// timeout.
func (r *Replica) answers(id raft.ID) bool {
	return id == r.cfg.Self.ID || slices.ContainsFunc(r.raft.Status().Followers, func(f raft.FollowerStatus) bool { return f.ID == id && f.Alive })
}

// LostPeer says that the connection to a peer broke: calls that it was to answer
// have an unknown outcome, and if it was the leader an election may be near
// (scenario 83).
func (r *Replica) LostPeer(id raft.ID) {
	r.dropForwards("the connection to the leader broke; outcome unknown", func(f *forwarded) bool { return f.to == id })
	r.raft.LostPeer(id)
}

// notForwarded says that a forwarded request did not leave: nothing happened.
func (r *Replica) notForwarded(id uint64) {
	if _, ok := r.forwards[id]; ok {
		r.fail(r.endForward(id), command.CodeNoLeader, "there is no connection to the leader")
	}
}

// IsLeader tells whether this member leads and takes proposals.
func (r *Replica) IsLeader() bool { return r.raft.State() == raft.Leader }

// Committed is the newest configuration that is committed. The one in force, which
// Configuration returns, may not be yet. Output.Changed tells of both.
func (r *Replica) Committed() raft.Configuration { return r.config }

// Behind tells whether this member lacks entries that the leader has applied.
func (r *Replica) Behind() bool { return !r.IsLeader() && r.emitted < r.leaderAt }

// Applying tells whether the machine lacks committed entries, or may lack those from
// before this member's term.
func (r *Replica) Applying() bool {
	return r.emittedTerm != r.Term() || r.applied.Index < r.emitted
}

// Clock is the replica's own time, which deadlines of tickets are measured by: ms
// of ticks.
func (r *Replica) Clock() int64 { return r.ran }

// Applied is how far the machine is.
func (r *Replica) Applied() Applied { return r.applied }

// Snapshot is the newest snapshot on disk.
func (r *Replica) Snapshot() raft.SnapshotMeta { return r.snapshot }

// tell sends a message other than raft's to a peer.
func (r *Replica) tell(to raft.ID, m wire.PeerMessage) {
	r.out.peer = append(r.out.peer, peerSend{to, m})
}

// reply puts an answer out.
func (r *Replica) reply(t Ticket, result []byte) {
	r.out.answers = append(r.out.answers, answer{t, result})
}

// fail answers with an error that no log entry stands behind.
func (r *Replica) fail(t Ticket, code command.Code, message string) {
	if t.To == nil {
		return
	}
	r.reply(t, command.AppendError(nil, 0, code, message, "", nil))
}

package main

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/luafsm/state"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

const (
	tickInterval = replica.TickMs * time.Millisecond
	// wallStart is the initial wall clock time in Unix milliseconds.
	wallStart = 1_800_000_000_000
	clusterID = "00112233445566778899aabbccddeeff"
	// flushMs is the sync interval under async durability. It is long enough for a power
	// failure to lose data.
	flushMs = 1000
)

// member is a replica with its disk and clock. It implements virtual.Host. The fields of
// the embedded running struct are reset when its process ends.
type member struct {
	w        *world
	id       raft.ID
	name     string
	host     string    // the name that the member joins under; a memory-only member passes it to its replacement
	role     raft.Role // the role that the member joins with; a Learner is later promoted
	founder  bool
	priority int
	disk     *disk
	durable  onDisk
	lastVote ballot
	copy     *diskCopy // nil until rollBack has taken one
	rollback *rollback // nil unless the member runs on a copy and doesn't know it

	skew  time.Duration // clock offset
	drift float64       // relative error of the clock's rate

	up   bool
	life int // number of starts
	// lossy means that the log may lack acknowledged entries. A real node records this in
	// its data directory.
	lossy bool
	// flipped means that a bit in a stored file was flipped, so the member may have to be
	// replaced.
	flipped bool
	broken  bool // cannot start again, and must be removed
	gone    bool // permanently shut down
	soon    bool // restart with almost no delay next time
	running
}

type running struct {
	*virtual.Process // nil while booting
	startedAt        time.Duration
	ticks            int
	uploader         *uploader // nil without a backup destination

	kept []raft.Save // Saves buffered because the disk is full
	full bool        // the disk was full at the last tick

	votedIn  raft.Term // the last term in which the member began to save a vote
	transfer transfer

	mono      uint64    // last monotonic clock reading
	stamped   stamp     // the last batch timestamp that the member issued as leader
	settledIn raft.Term // the last term in which the member led, with a log clock that could no longer jump

	commit raft.Index // the commit index as last seen by history.check
	agreed raft.Index
	state  raft.State
	term   raft.Term
	config raft.Configuration
	change change // the last configuration that the member appended as leader
}

func (m *member) String() string { return m.name }

func (m *member) Clocks() (wall int64, monotonic uint64) {
	passes := func(d time.Duration) time.Duration { return time.Duration(float64(d) * (1 + m.drift)) }
	m.mono = uint64(passes(m.w.Now - m.startedAt).Milliseconds())
	return wallStart + (m.skew + passes(m.w.Now)).Milliseconds(), m.mono
}

// start boots the process. After a disk failure it retries later.
func (m *member) start() {
	if m.up || m.gone || m.broken {
		return
	}
	w := m.w
	m.disk.powerBack()
	m.life++
	m.running = running{startedAt: w.Now}
	m.up = true
	err := m.boot()
	switch {
	case m.disk.dead:
		w.stats.CrashedAtBoot++
		m.powerFailure("while it started")
	case errors.Is(err, errDisk), noSpace(err):
		m.stop(err)
	case err != nil && m.flipped:
		w.stats.Refused++
		m.breaks(fmt.Sprintf("it refuses to start: %v", err))
	case err != nil:
		w.fail(startsAgain, "%v does not start: %v", m, err)
	default:
		m.flipped = false
	}
}

func (m *member) boot() error {
	w := m.w
	if !w.profile.Memory && w.chance(0.05) && m.mayLosePower() {
		m.disk.powerGoesAfter(w.rng.IntN(40))
	}
	if m.lossy {
		w.stats.Distrusted++
	}
	config := virtual.Config{
		FS: m.disk, Sync: true, SegmentBytes: w.profile.Segment,
		Identity:   persist.Identity{NodeID: m.id, Name: m.name, Cluster: clusterID},
		Durability: w.profile.durability(),
		Replica: replica.Config{
			Self: raft.Member{ID: m.id, Role: m.role, Name: m.host, Addr: m.host},
			Raft: w.profile.Raft, Seed: w.rng.Uint64(),
			SnapshotEntries: w.profile.Snapshots, SnapshotIntervalMs: w.profile.SnapshotsMs,
			Untrusted: m.lossy, FlushMs: flushMs, PeriodMs: m.periodMs(),
		},
	}
	switch (w.seed + uint64(m.id)) % 4 { // members that pack or spill their tables must agree with those that don't
	case 0:
		config.Machine.Room = luafsm.LeastRoom
	case 2:
		config.Machine.Room = luafsm.LeastRoom
		config.Machine.Spill = state.NewMemorySpill(new(state.MemoryScratch))
	}
	config.Replica.Raft.ID, config.Replica.Raft.Seed = m.id, w.rng.Uint64()
	m.configurePolicies(&config.Replica)
	m.configureTimeout(&config.Replica.Raft)
	if m.founder {
		config.Founding = w.founding
	}
	p, rec, err := virtual.Start(&w.Time, m, config)
	if err != nil {
		return err
	}
	m.Process = p
	if rec.Torn != nil {
		w.stats.TornTails++
		w.log("%v: %v", m, rec.Torn)
	}
	for _, note := range rec.Notes {
		w.log("%v: %s", m, note)
	}
	m.recovered(rec)
	m.startUploader()
	w.log("%v starts: term %d, vote %d, snapshot %d, %d entries, commit %d, untrusted %v", m, rec.HardState.Term, rec.HardState.Vote,
		m.Snapshot().Index, len(rec.Entries), rec.HardState.Commit, m.lossy)
	return nil
}

// recovered records and checks the state loaded from disk.
func (m *member) recovered(rec *persist.Recovered) {
	m.checkVoteKept(rec.HardState)
	prev := position{}
	m.durable = onDisk{}
	if s := rec.Snapshot; s != nil {
		prev = position{s.Index, s.Term}
		m.durable.base = s.Index
		m.w.history.restored(m, m.Applier.State(), *s)
	}
	m.durable.save(&raft.Save{Entries: rec.Entries})
	m.w.history.taken(m, rec.Entries, prev)
}

// Settled implements virtual.Host. It handles any power failure that occurred during the
// last event, and checks invariants.
func (m *member) Settled() {
	if !m.up {
		return
	}
	if m.disk.dead {
		m.w.stats.CrashedAtDisk++
		m.powerFailure("in the middle of a disk operation")
	}
	if m.up {
		m.w.history.check(m)
	}
}

// Takes implements virtual.Host. It may also schedule a fault during the task.
func (m *member) Takes(t virtual.Task) time.Duration {
	w := m.w
	switch t {
	case virtual.Tick:
		return time.Duration(float64(tickInterval) / (1 + m.drift))
	case virtual.Turn:
		return w.between(0, 100*time.Microsecond)
	case virtual.Save:
		wait := w.saveTime()
		m.maybeCrashWithin(wait)
		return wait
	case virtual.Apply:
		if w.chance(0.002) {
			w.stats.SlowApplies++
			return w.between(10*time.Millisecond, 500*time.Millisecond)
		}
	case virtual.Snapshot:
		wait := w.between(0, 50*time.Millisecond)
		m.After(wait, func() { m.maybeFailOnce(0.02) }) // just before the snapshot is written
		return wait
	case virtual.Part:
		if w.profile.wide() { // keep chunks in order, as a real node does
			return time.Millisecond
		}
		return w.between(0, 2*time.Millisecond)
	}
	return w.between(0, 300*time.Microsecond)
}

func (m *member) Fails(err error) {
	switch {
	case errors.Is(err, virtual.ErrRefused):
		m.w.fail(messagesAccepted, "%v %v", m, err)
	case errors.Is(err, virtual.ErrAlarm):
		m.w.fail(noAlarm, "%v: %v", m, err)
	}
	m.stop(err)
}

// maybeCrashWithin may cut the power before a write completes. It is more likely to do so
// if the write saves a vote, because such writes are rare.
func (m *member) maybeCrashWithin(wait time.Duration) {
	p := m.w.profile.SaveCrash
	for _, save := range m.Write.Saves {
		if hs := save.HardState; hs != nil && hs.Vote != 0 && hs.Term != m.votedIn {
			m.votedIn = hs.Term
			p = m.w.profile.VoteCrash
		}
	}
	if m.w.chance(p/float64(m.w.calm)) && m.mayLosePower() {
		m.After(m.w.between(0, wait), func() {
			m.soon = true // restart while the same election is still running
			m.powerFailure("while it wrote")
		})
	}
}

// saveTime returns a random duration for a write and its sync.
func (w *world) saveTime() time.Duration {
	if w.chance(w.profile.Stall) {
		w.stats.Stalls++
		return w.between(w.profile.SaveMax, 30*w.profile.SaveMax)
	}
	return w.between(50*time.Microsecond, w.profile.SaveMax)
}

func (m *member) Send(to raft.ID, msg wire.PeerMessage) bool {
	s := &m.w.stats
	switch {
	case msg.Forward != nil && msg.Forward.ID == 0:
		s.EntryRequests++
	case msg.ForwardReply != nil:
		s.ForwardReplies++
	case msg.Raft != nil && msg.Raft.Kind == raft.MsgSnapshot:
		s.Chunks++
		m.maybeCutTransfer(to, msg.Raft.Snapshot)
	}
	return m.w.net.send(m, to, msg)
}

// Ticked implements virtual.Host. Like a real node, the member periodically asks to join.
func (m *member) Ticked() {
	m.noticeSpace()
	if m.ticks++; m.ticks%replica.JoinTicks == 0 {
		m.askToJoin()
		m.measure()
	}
}

// askToJoin mirrors the method of the same name in internal/server/node, assuming that
// gossip has found all other members.
func (m *member) askToJoin() {
	me := m.JoinRequest()
	if me == nil || m.w.history.config().WasRemoved(m.id) { // a real node learns of its removal when it connects
		return
	}
	for _, other := range m.w.members {
		if other != m {
			m.w.net.send(m, other.id, wire.PeerMessage{Join: me})
		}
	}
}

// Output implements virtual.Host. It checks, counts and traces the output.
func (m *member) Output(out *replica.Output) {
	s, w := &m.w.stats, m.w
	w.history.saves(m, &out.Save)
	w.history.commits(m, out)
	w.history.changes(m, &out.Save)
	w.history.stamps(m, &out.Save)
	m.acted(out)
	if out.Save.Truncate {
		s.Truncations++
		w.log("%v truncates its log to %d", m, out.Save.TruncateTo)
	}
	if out.Save.Reset != nil {
		s.Resets++
		w.log("%v begins its log anew behind the snapshot at %d", m, out.Save.Reset.Index)
	}
	if hs := out.Save.HardState; hs != nil && (hs.Term != m.term || hs.Vote != 0) {
		w.log("%v saves term %d, vote %d", m, hs.Term, hs.Vote)
	}
	if out.Compacted != 0 {
		s.Compactions++
	}
	if out.DropSnapshot {
		s.DroppedTransfers++
	}
	if out.Unstored != nil {
		w.log("%v: part of a snapshot not stored: %v", m, out.Unstored)
	}
	for _, note := range out.Notes {
		w.log("%v notes: %s", m, note)
	}
	if m.disk.dead {
		m.Settled()
	}
}

// stop ends the process after a fatal error. Data flushed to the operating system survives.
func (m *member) stop(err error) {
	if !m.up || m.disk.dead {
		return // Settled handles the power failure
	}
	if m.w.profile.Memory {
		m.w.fail(simulatorItself, "%v has no disk and stops: %v", m, err)
	}
	m.w.stats.StoppedByDisk++
	if noSpace(err) {
		m.w.stats.StoppedByFull++
	}
	m.w.log("%v stops: %v", m, err)
	m.disk.Kill()
	m.down()
}

// kill kills the process. Data flushed to the operating system survives.
func (m *member) kill() {
	if !m.up || (m.w.profile.Memory && !m.mayLosePower()) {
		return
	}
	m.w.stats.Kills++
	if m.w.profile.Memory {
		m.forget("it is killed")
		return
	}
	m.interrupt()
	m.w.log("%v is killed", m)
	m.disk.Kill()
	m.down()
}

// mayLosePower reports whether m can lose power without the cluster losing acknowledged
// data. It sets w.atRisk if m itself may lose such data. With async durability, m may lose
// power only if there are at least three voters and no other member is at risk. With memory
// durability, the same conditions apply to killing the process.
func (m *member) mayLosePower() bool {
	w := m.w
	switch {
	case w.profile.Memory:
		if (w.atRisk != nil && w.atRisk != m) || !w.settled() {
			return false
		}
		w.atRisk = m
		return true
	case !w.profile.Async:
		return true
	}
	if len(w.history.config().Voters()) < 3 || (w.atRisk != nil && w.atRisk != m) {
		return false
	}
	w.atRisk = m
	return true
}

// trustedAgain runs after every event, and clears m.lossy and w.atRisk once m has
// recovered.
func (m *member) trustedAgain(untrusted bool) {
	m.noticeRollback()
	if m.lossy && !untrusted {
		m.w.log("%v is trusted again", m)
		m.w.stats.TrustedAgain++
		m.lossy = false
	}
	intact := m.rollback == nil && !m.lossy && !m.flipped && !m.broken
	if w := m.w; w.atRisk == m && intact && !m.disk.arm && len(m.Saves) == 0 {
		w.atRisk = nil
	}
}

// powerFailure crashes the host. Unsynced data may be lost.
func (m *member) powerFailure(when string) {
	if !m.up || !m.mayLosePower() {
		return
	}
	m.w.stats.PowerFailures++
	if m.w.profile.Memory {
		m.forget("it loses power " + when)
		return
	}
	m.lossy = m.lossy || m.w.profile.Async
	if !m.disk.dead {
		m.interrupt()
	}
	m.w.log("%v loses power %s", m, when)
	m.disk.Crash(int64(m.w.rng.Uint64() >> 1))
	m.down()
}

// interrupt leaves the writes in flight partly done.
func (m *member) interrupt() {
	if len(m.Saves) > 0 {
		m.w.stats.CrashedInSave++
	}
	m.Interrupt(m.w.rng.IntN)
}

// down discards the process and schedules a restart. Peers may notice the broken
// connection.
func (m *member) down() {
	w := m.w
	m.up = false
	if m.Process != nil {
		m.End()
	}
	m.running = running{}
	m.disk.powerBack()
	m.disk.SetFault(nil)
	for _, other := range w.members {
		if other != m && w.rng.IntN(4) != 0 {
			other.losePeerLater(m.id)
		}
	}
	w.clientsLose(m)
	if m.broken || m.gone {
		return
	}
	wait := w.between(10*time.Millisecond, 500*time.Millisecond)
	if w.chance(0.2) {
		wait = w.between(500*time.Millisecond, 8*time.Second)
	}
	if m.soon {
		m.soon, wait = false, w.between(time.Millisecond, 60*time.Millisecond)
	}
	w.After(wait, m.start)
}

// losePeerLater breaks the connection to a peer.
func (m *member) losePeerLater(id raft.ID) {
	if !m.up {
		return
	}
	m.After(m.w.between(0, 5*time.Millisecond), func() { m.Lose(id) })
}

// Work executes a random prefix of the pending work and checks each applied entry.
func (m *member) Work(works []replica.Work, done *replica.Done) int {
	n := 1 + m.w.rng.IntN(len(works))
	for i := range works[:n] {
		w := &works[i]
		before := m.Applier.State()
		isHousekeeping := m.uploader != nil && w.Kind == replica.WorkApply && m.Applier.IsHousekeeping(w.Entry)
		m.scout(works[i:])
		m.Applier.Do(w, done)
		if m.uploader != nil {
			m.uploader.applied(w, isHousekeeping)
		}
		if w.Kind == replica.WorkApply && w.Entry.Index > before.Index {
			m.w.history.applied(m, w.Entry, m.Applier.State())
			m.compact(w.Entry.Index)
		}
	}
	return n
}

// compact moves a part of the state after some entries, which differ between the members. How far a step
// gets depends on a cache of the whole process, so it must not affect the seed's random choices.
func (m *member) compact(applied raft.Index) {
	const every, work = 5, 300
	if (uint64(applied)+uint64(m.id))%every == 0 {
		m.Applier.Compact(work, 0)
		m.w.stats.CompactionSteps++
	}
}

func (m *member) SnapshotWritten(meta raft.SnapshotMeta, err error) {
	if err == nil {
		m.w.history.snapshotWritten(m, meta)
		m.w.stats.Snapshots++
		m.w.log("%v wrote a snapshot at %d, %d bytes", m, meta.Index, meta.Bytes)
	} else {
		m.w.stats.FailedSnapshots++
		m.w.log("%v could not write a snapshot at %d: %v", m, meta.Index, err)
	}
	m.Process.SnapshotWritten(meta, err)
}

// Install installs a received snapshot and checks the restored state machine.
func (m *member) Install(meta raft.SnapshotMeta) (*luafsm.Machine, error) {
	m.maybeFailOnce(0.15)
	machine, err := m.Process.Install(meta)
	if err != nil {
		m.w.stats.FailedInstalls++
		m.w.log("%v could not install the snapshot at %d: %v", m, meta.Index, err)
		return nil, err
	}
	m.w.stats.Installs++
	m.maybeEchoTransfer()
	m.w.log("%v installed the snapshot at %d", m, meta.Index)
	m.w.history.restored(m, replica.Applied{Index: machine.Index(), Digest: machine.Digest()}, meta)
	return machine, nil
}

func noSpace(err error) bool {
	return errors.Is(err, persist.ErrNoSpace) || errors.Is(err, syscall.ENOSPC)
}

// Wrote tracks which Saves are durable.
func (m *member) Wrote(s *raft.Save, err error) {
	switch {
	case err == nil:
		m.keptIsStored()
		m.durable.save(s)
	case errors.Is(err, persist.ErrNoSpace):
		m.w.stats.Held++
		m.kept = append(m.kept, *s)
	}
}

func (m *member) keptIsStored() {
	for i := range m.kept {
		m.durable.save(&m.kept[i])
	}
	m.kept = nil
}

// noticeSpace runs after each tick. If a full disk has space again, the driver has already
// stored the buffered Saves, so noticeSpace records them as durable.
func (m *member) noticeSpace() {
	full := m.Full() != nil
	if !full {
		m.keptIsStored()
	}
	if full != m.full {
		m.full = full
		m.w.log("%v notices that its disk is full: %v", m, full)
		if full {
			m.w.stats.WaitedForSpace++
		}
	}
}

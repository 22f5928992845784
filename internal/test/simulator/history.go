package main

import (
	"bytes"
	"math"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// history is the reference model of a run. It records the applied entries, which member
// applied each entry first, the expected state at every index, and the responses to
// clients.
//
// Checking linearizability needs no search, because every response includes its log index
// and the indexes order the calls. Two checks suffice. A response must have the value
// expected at its index, and that index must not be lower than any index that a client saw
// before the request began.
type history struct {
	version   int    // the machine version, once the log has raised it
	deadAfter int64  // the dead_after setting; 0 means the default
	seed      uint64 // seed of the current batch

	w          *world
	deployed   bool       // a client has seen a deploy succeed
	deployedAt raft.Index // index of the first deploy

	logs    logs
	entries map[raft.Index]appliedEntry // keyed by each entry's last index
	configs []configAt                  // committed configurations, in log order
	states  map[raft.Index]modelState   // expected state after each index, except within a skip
	last    raft.Index                  // see top
	clock   int64                       // timestamp of the last entry
	effects map[uint64]raft.Index       // log index of each call, by op id

	sessions sessions
	calls    map[[2]uint64]*op   // by session and sequence number
	refused  map[raft.Index]bool // indexes of calls in expired sessions
	users    map[string]string   // each user's current permission
	denied   map[raft.Index]bool // indexes of commands that lacked permission

	load      modelLoad
	loadCodes map[raft.Index]command.Code // expected results of the steps of loads

	ops             []*op // the op with id n is at ops[n-1]
	adds            []*op
	highestAnswered raft.Index // the highest index in any response
	answeredAt      []answerTime
}

type appliedEntry struct {
	term   raft.Term
	sum    uint64
	digest [16]byte
	by     *member
}

// answerTime records when the highest index in any response increased.
type answerTime struct {
	at    time.Duration
	index raft.Index
}

// answeredBy returns the highest index in any response up to the given time.
func (h *history) answeredBy(at time.Duration) raft.Index {
	for i := len(h.answeredAt) - 1; i >= 0; i-- {
		if h.answeredAt[i].at <= at {
			return h.answeredAt[i].index
		}
	}
	return 0
}

// modelState is the expected state of the objects after an index.
type modelState struct {
	counter, ledger int64
	revision        int64 // revision of ledger.lua
	later           int64 // number of ledger:later calls applied
	guestHeld       bool  // a load holds the guest
}

type configAt struct {
	index  raft.Index
	config raft.Configuration
}

func (h *history) init(w *world) {
	*h = history{w: w, entries: map[raft.Index]appliedEntry{}, states: map[raft.Index]modelState{},
		effects: map[uint64]raft.Index{}, calls: map[[2]uint64]*op{}, refused: map[raft.Index]bool{},
		users: map[string]string{}, denied: map[raft.Index]bool{}, loadCodes: map[raft.Index]command.Code{}}
	h.logs.init()
	h.sessions.init()
}

// top returns the highest index that any member has applied.
func (h *history) top() raft.Index { return h.last }

// record advances the history by span indexes, after which the given state is expected.
func (h *history) record(span uint32, s modelState) {
	h.last += raft.Index(span)
	h.states[h.last] = s
}

func (h *history) begin(o *op) {
	h.ops = append(h.ops, o)
	o.id = uint64(len(h.ops))
	o.floor = h.highestAnswered
	o.began = h.w.Now
	if o.session != 0 && o.first == nil {
		h.calls[[2]uint64{o.session, o.serial}] = o
	}
	if o.kind == opAdd && o.first == nil {
		h.adds = append(h.adds, o)
	}
}

// anyAdd returns a random earlier ledger:add, or a dummy op if there is none.
func (h *history) anyAdd() *op {
	if len(h.adds) == 0 {
		return &op{id: math.MaxUint32}
	}
	return h.adds[h.w.rng.IntN(len(h.adds))]
}

// applied records that a member has applied an entry, and checks the resulting state.
func (h *history) applied(m *member, e raft.Entry, s replica.Applied) {
	if s.Index != e.Index {
		h.w.fail(prefixAgrees, "%v is at index %d after the entry %d", m, s.Index, e.Index)
	}
	got := appliedEntry{e.Term, sumOf(&e), s.Digest, m}
	want, known := h.entries[e.Index]
	switch {
	case !known && e.First() != h.top()+1:
		h.w.fail(prefixAgrees, "%v applied entry %d-%d/%d, the history ends at %d", m, e.First(), e.Index, e.Term, h.top())
	case !known:
		h.entries[e.Index] = got
		if s.Clock < h.clock {
			h.w.fail(clockForward, "%v has log clock %d behind entry %d, it was %d before", m, s.Clock, e.Index, h.clock)
		}
		h.clock = s.Clock
		h.extend(e)
		if s.Floor != h.load.floor {
			h.w.fail(loadsWhole, "after entry %d, a load on %v waits for index %d, want %d", e.Index, m, s.Floor, h.load.floor)
		}
	case want.term != got.term || want.sum != got.sum:
		h.w.fail(prefixAgrees, "%v applied entry %d/%d, %v another one: %d/%d", m, e.Index, e.Term, want.by, e.Index, want.term)
	case want.digest != got.digest:
		h.w.fail(digestsAgree, "%v has digest %x at index %d, %v had %x", m, got.digest, e.Index, want.by, want.digest)
	}
}

// stamp records the timestamp that a leader assigned to a batch of calls. These timestamps
// make up the log clock.
type stamp struct {
	term  raft.Term
	clock int64
	mono  uint64 // the leader's monotonic clock at that time

	settled bool // the log clock will not jump again in this term
}

// after returns the bounds on the current value of the log clock, assuming that m has been
// leader since it issued s. The log clock may run up to 5% fast or slow to track the
// leader's wall clock.
func (s stamp) after(m *member) (least, most int64) {
	passed := int64(m.mono - s.mono)
	return s.clock + passed - passed/20 - 1, s.clock + passed + passed/20 + 1
}

// stamps checks that the timestamps of a leader's batches advance with elapsed time, even
// if its wall clock jumps. The timestamps may also jump forward to catch up with those of
// the previous leader, and until the leader's clock has settled.
func (h *history) stamps(m *member, s *raft.Save) {
	for _, e := range s.Entries {
		if e.Kind != raft.EntryBatch || e.Term != m.Term() || m.State() != raft.Leader {
			continue
		}
		d := codec.NewDecoder(e.Data)
		head, err := command.DecodeBatchHead(&d)
		if err != nil {
			h.w.fail(clockSteady, "entry %d: %v", e.Index, err)
		}
		least, most := m.stamped.after(m)
		most += max(m.Applied().Clock-m.stamped.clock, 0)
		if m.stamped.term == e.Term && (head.Clock < least || (head.Clock > most && m.stamped.settled)) {
			h.w.fail(clockSteady, "%v gives entry %d the clock %d, between %d and %d were right", m, e.Index, head.Clock, least, most)
		}
		h.w.vouchedFor(m, head.Clock)
		m.stamped = stamp{e.Term, head.Clock, m.mono, m.settledIn == e.Term}
	}
	// Only later outputs count as settled. An entry of this one may be older than the jump.
	if m.State() == raft.Leader && m.ClockSettled() {
		m.settledIn = m.Term()
	}
}

// extend applies an entry to the model when the first member applies it.
func (h *history) extend(e raft.Entry) {
	if e.Kind == raft.EntryConfig {
		c, err := raft.DecodeConfiguration(e.Data)
		if err != nil {
			h.w.fail(prefixAgrees, "entry %d: %v", e.Index, err)
		}
		h.configured(e.Index, c)
	}
	if e.Skips() {
		h.w.stats.Skips++
	}
	if e.Kind != raft.EntryBatch {
		h.record(e.Span, h.states[h.top()])
		return
	}
	d := codec.NewDecoder(e.Data)
	head, err := command.DecodeBatchHead(&d)
	if err != nil || head.Count != int(e.Span) {
		h.w.fail(prefixAgrees, "entry %d has a batch of %d commands for %d indexes: %v", e.Index, head.Count, e.Span, err)
	}
	h.seed = head.Seed
	h.sessions.tick(h.clock / 1000) // expiry is final, since the log clock never goes back
	for range head.Count {
		payload, err := d.Bytes()
		if err != nil {
			h.w.fail(prefixAgrees, "entry %d: %v", e.Index, err)
		}
		state := h.states[h.top()]
		if to, ok := command.DecodeUpgrade(payload); ok || isAutopilots(payload) {
			h.version = max(h.version, to)
			h.record(1, state)
			continue
		}
		by, payload := command.DecodeBy(payload)
		cmd := codec.NewDecoder(payload)
		c, err := command.DecodeHead(&cmd)
		if err != nil {
			h.w.fail(prefixAgrees, "entry %d: %v", e.Index, err)
		}
		switch c.Kind {
		case command.Load:
			loads := h.w.stats.Loads
			h.loadCodes[h.top()+1] = h.loadStep(payload)
			if h.w.stats.Loads > loads {
				state.guestHeld = h.version >= command.HoldsMachineVersion
			}
		case command.TimersAfter:
			state.guestHeld = false
		case command.Tick:
			h.expireLoad()
		}
		o := h.allowed(command.UserOf(by.Login), c)
		if o == nil {
			h.record(1, state)
			continue
		}
		switch {
		case c.Kind == command.Call && o.kind == opInc:
			state.counter++
		case c.Kind == command.Call && o.kind == opAdd:
			state.ledger++
		case c.Kind == command.Call && o.kind == opLater:
			state.later++
		case c.Kind == command.Deploy:
			if h.deployedAt == 0 {
				h.deployedAt = h.top() + 1
			} else {
				h.w.stats.Deploys++
			}
			state.revision = o.revision
		case c.Kind == command.Setting && o.setting.name == "dead_after":
			h.deadAfter = o.setting.value
		case c.Kind == command.Setting:
			h.sessions.set(o.setting)
			h.sessions.tick(h.clock / 1000) // a reduced TTL already applies to later calls in this entry
		case c.Kind == command.SetUser:
			h.setUser(o)
		default:
			h.w.fail(prefixAgrees, "entry %d has an unknown command of kind %d", e.Index, c.Kind)
		}
		h.record(1, state)
		h.happens(o)
	}
}

// caller returns the op whose command takes effect at the next index. It returns nil if no
// op corresponds to the command, or if inSession returns nil.
func (h *history) caller(user string, c command.Head) *op {
	switch {
	case c.Kind == command.Open:
		id := uint64(h.top()) + 1
		switch {
		case h.version > 15:
			id = command.SessionID(command.SessionSeed(h.seed), id)
		case h.version > 1:
			id = command.SessionID(h.seed, id)
		}
		h.opened(id, user)
		return nil
	case c.Kind == command.Tick, c.Kind == command.Load, c.Kind == command.TimersAfter, namesNoOp(c):
		return nil
	case !c.In:
		return h.ops[c.Serial-1]
	}
	return h.inSession(c)
}

// happens records that a request took effect at the latest index.
func (h *history) happens(o *op) {
	if at, twice := h.effects[o.id]; twice {
		h.w.fail(exactlyOnce, "%v took effect at index %d and again at %d", o, at, h.top())
	}
	if o.outcome == never {
		h.w.fail(answersRight, "%v took effect at index %d after its client was told that nothing happened", o, h.top())
	}
	h.effects[o.id] = h.top()
	h.w.stats.Effects++
}

// snapshotWritten checks the configuration in a member's snapshot.
func (h *history) snapshotWritten(m *member, meta raft.SnapshotMeta) {
	if have, must := meta.Config.String(), h.configOf(meta.Index).String(); have != must {
		h.w.fail(snapshotWhole, "%v has a snapshot at %d with the configuration {%s}, it was {%s}", m, meta.Index, have, must)
	}
}

// restored checks a state machine restored from a snapshot.
func (h *history) restored(m *member, machine replica.Applied, meta raft.SnapshotMeta) {
	want, ok := h.entries[machine.Index]
	if !ok {
		h.w.fail(snapshotWhole, "%v has a snapshot at %d, where no entry ends", m, machine.Index)
	}
	h.snapshotWritten(m, meta)
	if got := machine.Digest; got != want.digest {
		h.w.fail(snapshotWhole, "%v restored digest %x from the snapshot at %d, %v had %x", m, got, machine.Index, want.by, want.digest)
	}
}

// answered checks a response and returns the outcome that it implies.
func (h *history) answered(o *op, res command.Result) outcome {
	if want, logged := h.loadCodes[raft.Index(res.Index)]; logged && o.kind == opLoad {
		if res.Code != want {
			h.w.fail(loadsWhole, "%v is answered at index %d with %v %s, want %v", o, res.Index, res.Code, res.Message, want)
		}
		return happened
	}
	if o.kind == opReindex || o.kind == opShuffle {
		h.catalogAnswered(o, res)
		return unknown
	}
	if o.kind == opConvert || o.kind == opReprice {
		h.pricesAnswered(o, res)
		return unknown
	}
	if o.kind == opDeployAlarms || o.kind == opSetAlarms || o.kind == opAudit {
		return h.alarmsAnswered(o, res)
	}
	if o.kind == opRetry || o.kind == opPoke || o.kind == opGuestFired {
		return h.holdsAnswered(o, res)
	}
	s := &h.w.stats
	switch res.Code {
	case command.CodeOK:
		h.ok(o, res)
		return happened
	case command.CodeNoLeader:
		s.NoLeader++
		return never
	case command.CodeOverloaded:
		s.Overloaded++
		return never
	case command.CodeClosed:
		return never
	case command.CodeTimeout:
		s.Timeouts++
		return unknown
	case command.CodeSession:
		if !h.refused[raft.Index(res.Index)] {
			h.w.fail(exactlyOnce, "%v is told at index %d that session %016x has expired, and it has not", o, res.Index, o.session)
		}
		return never // this attempt had no effect, but another may have
	case command.CodeDenied:
		if !h.denied[raft.Index(res.Index)] {
			h.w.fail(answersRight, "%v of user %q is denied at index %d, where it was allowed", o, o.by.user, res.Index)
		}
		return never // this attempt had no effect, but another may have
	case command.CodeNotFound:
		if o.kind == opUser {
			return never // the user did not exist
		}
		if o.stale && raft.Index(res.Index) < h.deployedAt {
			return happened // a stale read from before the first deploy
		}
	case command.CodeForgotten:
		if o.session != 0 && o.serial <= h.sessions.floors[o.session] {
			return unknown // a retry that arrived after the call was settled
		}
	case command.CodeBadArgument:
		if o.kind == opLoad && res.Message == command.NeedsUpgrade("load", command.Load.Since()) {
			return never // a restarted leader has yet to apply the upgrade
		}
		if o.kind == opTransfer || o.kind == opMember {
			return never // invalid target, such as a transfer to a learner or the promotion of a voter
		}
	}
	h.w.fail(answersRight, "%v is answered by %v with %v: %s\n%s", o, o.to, res.Code, res.Message, res.Traceback)
	return unknown
}

func (h *history) ok(o *op, res command.Result) {
	w, index := h.w, raft.Index(res.Index)
	switch o.kind {
	case opTransfer:
		w.stats.Transfers++
		return
	case opRings, opGuestRings: // checked by timersRang and guestRang
		d := codec.NewDecoder(res.Values)
		if _, err := d.ArrayLen(); err == nil {
			o.value, _ = d.Int()
		}
		return
	case opLater:
		w.stats.Acknowledged++
	}
	if index > h.top() {
		w.fail(answersRight, "%v has index %d, nobody has applied more than %d", o, index, h.top())
	}
	want := h.wanted(o, index)
	switch o.kind {
	case opInc, opAdd:
		w.stats.Acknowledged++
	case opDeploy:
		h.deployed = true
	case opSnapshot:
		return // any index is valid
	case opOpen:
		if _, ok := h.sessions.floors[command.OpenedSession(res)]; !ok || index <= o.floor {
			w.fail(answersRight, "%v is answered with index %d, where none was opened or before it began", o, index)
		}
	}
	if o.kind.writes() || o.kind == opDeploy {
		if at, ok := h.effects[o.call().id]; !ok || at != index {
			w.fail(ackSurvives, "%v is answered with index %d, it took effect at %d", o, index, at)
		}
		if floor := o.call().floor; index <= floor {
			w.fail(linearizable, "%v took effect at %d, but index %d was known before it began", o, index, floor)
		}
	}
	if len(want) > 0 {
		h.values(o, res, want)
	}
	if o.kind.reads() && !h.read(o, index) {
		return
	}
	if index > h.highestAnswered {
		h.highestAnswered = index
		h.answeredAt = append(h.answeredAt, answerTime{w.Now, index})
	}
	if first := o.call(); len(want) > 0 && !first.known {
		first.known = true
		first.value = want[0]
		first.ended = w.Now
	}
}

// wanted returns the response values expected at the given index, or nil to skip the check.
func (h *history) wanted(o *op, index raft.Index) []int64 {
	state := h.states[index]
	switch o.kind {
	case opInc, opCounter:
		return []int64{state.counter}
	case opAdd:
		return []int64{state.ledger, 1}
	case opLedger:
		return []int64{state.ledger}
	case opCount:
		if at, ok := h.effects[o.about.id]; ok && at <= index {
			return []int64{1}
		}
		return []int64{0}
	case opRevision:
		return []int64{state.revision}
	}
	return nil
}

// read checks that a read's index is recent enough. It reports whether the read was
// linearizable, in which case every later read must see at least that index.
func (h *history) read(o *op, index raft.Index) bool {
	w := h.w
	if o.stale {
		w.stats.StaleReads++
		return false
	}
	if within, ok := o.mode.Within(); ok {
		w.stats.BoundedReads++
		// The member measures staleness with its own clock, which may run slow.
		if known := h.answeredBy(o.began - time.Duration(float64(within)*float64(time.Millisecond)/(1-w.profile.Drift))); index < known {
			w.fail(linearizable, "%v at %v read index %d, but %d was known %d ms before it began", o, o.to, index, known, within)
		}
		return false
	}
	if o.mode == wire.Lease && w.profile.Raft.LeaseMs != 0 {
		w.stats.LeaseReads++
	}
	w.stats.Reads++
	if index < o.floor {
		w.fail(linearizable, "%v at %v read index %d, but index %d was known before it began", o, o.to, index, o.floor)
	}
	return true
}

func (h *history) values(o *op, res command.Result, want []int64) {
	b := codec.AppendArrayLen(nil, len(want))
	for _, v := range want {
		b = codec.AppendInt(b, v)
	}
	if !bytes.Equal(b, res.Values) {
		h.w.fail(answersRight, "%v of %v at index %d is answered with values %x, want %v", o, o.to, res.Index, res.Values, want)
	}
}

// ended checks a request that its client considers finished.
func (h *history) ended(o *op) {
	if at, ok := h.effects[o.id]; ok && o.outcome == never {
		h.w.fail(answersRight, "%v took effect at index %d, but its client is told that nothing happened", o, at)
	}
}

// check verifies a member's invariants after every event.
func (h *history) check(m *member) {
	if m.Process == nil {
		return
	}
	w := h.w
	commit := m.Commit()
	term := m.Term()
	state := m.State()
	if commit < m.commit {
		w.fail(neverBack, "%v's commit fell from %d to %d", m, m.commit, commit)
	}
	if term < m.term {
		w.fail(neverBack, "%v's term fell from %d to %d", m, m.term, term)
	}
	m.trustedAgain(m.Untrusted())
	c := m.Consistency()
	if c.Diverged || c.Undecided || c.Count > 0 {
		w.fail(digestsAgree, "%v takes a state for wrong: %+v", m, c)
	}
	if c.Agreed > m.agreed {
		m.agreed = c.Agreed
		w.stats.Compared++
	}
	was, wasTerm := m.state, m.term
	m.commit = commit
	m.state = state
	m.term = term
	m.config = m.Configuration()
	if was != state {
		w.log("%v is %v in term %d", m, state, term)
	}
	if state != raft.Leader || (was == raft.Leader && wasTerm == term) {
		return
	}
	h.leads(m, term)
	h.elected(m, term)
}

func (h *history) configured(i raft.Index, c raft.Configuration) {
	s := &h.w.stats
	was := h.config()
	h.configs = append(h.configs, configAt{i, c})
	h.w.log("committed at %d: {%v}", i, c)
	if c.Joint() {
		s.Joint++
	}
	for _, m := range c.Members {
		old, in := was.Member(m.ID)
		switch {
		case len(was.Members) == 0: // the initial configuration
		case !in && m.Role == raft.Observer:
			s.Observers++
		case !in:
			s.Added++
		case old.Role == raft.Learner && m.Role == raft.Voter:
			s.Promotions++
		}
	}
	for _, m := range was.Members {
		if _, in := c.Member(m.ID); !in {
			s.Removed++
		}
	}
}

// config returns the last configuration known to be committed.
func (h *history) config() raft.Configuration { return h.configOf(h.top() + 1) }

// configOf returns the configuration in effect at a committed index.
func (h *history) configOf(i raft.Index) (c raft.Configuration) {
	for _, at := range h.configs {
		if at.index <= i {
			c = at.config
		}
	}
	return c
}

// finish runs the final checks, after the members have converged.
func (h *history) finish() {
	for _, o := range h.ops {
		at, took := h.effects[o.call().id]
		switch {
		case o.outcome == happened && o.kind.writes() && !took:
			h.w.fail(ackSurvives, "%v was acknowledged and did not happen", o)
		case o.outcome == never && took:
			h.w.fail(answersRight, "%v took effect at index %d, its client was told that nothing happened", o, at)
		case o.took && o.answers == 0 && o.to.up && o.to.life == o.life:
			h.w.fail(answersRight, "%v was never answered by %v, which has been up all the time", o, o.to)
		}
	}
}

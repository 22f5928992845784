package node

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

const (
	// aliveEvery is the keepalive interval for idle watches and inbound peer connections.
	aliveEvery = time.Second
	// heartbeatMin is the shortest interval between a watch's progress reports.
	heartbeatMin = 100 * time.Millisecond
	// After its last watch closes, a node keeps requesting immediate commit notifications
	// for watchedFor, because clients that wait for locks open and close watches
	// frequently.
	watchedFor = 10 * time.Second
	// leaderlessTicks (3 s) is how long a node may lag or lack a leader before it ends its
	// watches, since the rest of the cluster may be making progress without it.
	leaderlessTicks = 150
	// These are the memory overheads of an Update, of one change, and of one queue slot.
	updateBytes, changeBytes, slotBytes = 288, 64, 16
)

// watches distributes the applier's changes to all watches. The applier only hands them
// over; the distributor goroutine adds each update, without copying it, to the queue of
// every watch that it affects. Consumers drain their queues at their own pace.
//
// Queues and initial values share one memory limit. When it is reached, the watches with
// the largest backlogs are ended as lagging, and their clients start over.
type watches struct {
	node    *Node
	open    atomic.Int64
	applied atomic.Uint64 // changes up to this index have been passed to the distributor
	machine atomic.Int64  // see Node.WatchedVersion
	turns   chan struct{} // semaphore for encoding pages

	newsMu    sync.Mutex
	news      []func() // tasks that the distributor runs in order while holding mu
	newsBytes int      // size of the changes in the queued tasks
	lost      bool     // changes were dropped, and the last queued task ends all watches
	wake      signal

	mu                    sync.Mutex
	all                   map[*Watch]bool // the watches that have started and are not yet closed
	by                    map[*luafsm.Watch]map[*Watch]bool
	queueBytes, loadBytes int
	wanted                map[*Watch]wanted
	index, seq            uint64    // the last log index and event number distributed
	current               time.Time // when the last confirmed probe was sent
	probing               bool
	watched               bool      // last value passed to Replica.SetWatched
	usedAt                time.Time // last time at which a watch was open
	aliveAt               time.Time
	clock                 int64 // the node's clock at aliveAt
}

// wanted is a pending request from Watch.Sync.
type wanted struct {
	index uint64
	since time.Time
}

func newWatches(n *Node) *watches {
	return &watches{
		node: n, wake: newSignal(), turns: make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1)),
		all: map[*Watch]bool{}, by: map[*luafsm.Watch]map[*Watch]bool{}, wanted: map[*Watch]wanted{},
	}
}

func (s *watches) limit() int { return int(s.node.watching.Limit()) }

// add schedules a task for the distributor.
func (s *watches) add(do func()) {
	s.newsMu.Lock()
	s.news, s.lost = append(s.news, do), false
	s.newsMu.Unlock()
	s.wake.set()
}

// addChanges queues an entry's changes, or ends all watches if too many are queued.
func (s *watches) addChanges(changes []luafsm.Change) {
	size, index := 0, changes[0].Index
	for i := range changes {
		size += changes[i].Size()
	}
	s.newsMu.Lock()
	switch {
	case s.newsBytes == 0 || s.newsBytes+size <= s.limit()/4:
		s.news, s.lost = append(s.news, func() { s.distribute(changes) }), false
		s.newsBytes += size
		s.node.watching.Add(int64(size))
	case !s.lost:
		s.news, s.lost = append(s.news, func() { s.endAll(wire.EndLagged, index) }), true
	}
	s.newsMu.Unlock()
	s.wake.set()
}

// replaced ends all watches, because their state machine was replaced.
func (s *watches) replaced(index raft.Index) {
	s.applied.Store(uint64(index))
	s.add(func() {
		s.endAll(wire.EndReplaced, index)
		s.index, s.seq = uint64(index), 0
	})
}

// usersChanged ends the watches of users who were removed or whose permissions have changed.
func (s *watches) usersChanged() {
	s.add(func() {
		for w := range s.all {
			s.checkUser(w)
		}
	})
}

func (s *watches) checkUser(w *Watch) {
	if w.user.Name != "" && !s.node.LoggedIn(w.user) {
		s.end(w, wire.EndNoLeader, 0) // the client learns the reason when it reconnects
	}
}

// run is the distributor goroutine.
func (s *watches) run() {
	tick := time.NewTicker(heartbeatMin)
	defer tick.Stop()
	for {
		select {
		case <-s.wake:
		case <-tick.C:
			s.add(s.tick)
			continue
		case <-s.node.ctx.Done():
			return
		}
		if s.node.cfg.onNews != nil {
			s.node.cfg.onNews()
		}
		s.newsMu.Lock()
		news, bytes := s.news, s.newsBytes
		s.news, s.newsBytes, s.lost = nil, 0, false
		s.newsMu.Unlock()
		for i, do := range news {
			s.mu.Lock()
			do()
			s.mu.Unlock()
			news[i] = nil
		}
		s.node.watching.Add(-int64(bytes))
	}
}

// grow charges n more bytes to an update.
func (s *watches) grow(u *Update, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u.refs > 0 {
		u.memory += n
		s.charge(n)
		s.makeRoom()
	}
}

// charge adds n bytes to the queues' memory use. It and the methods below require mu.
func (s *watches) charge(n int) {
	s.queueBytes += n
	s.node.watching.Add(int64(n))
}

// opened starts delivering the changes after index to w.
func (s *watches) opened(w *Watch, index uint64) {
	if w.closed {
		return
	}
	s.all[w], s.index = true, max(s.index, index)
	for _, h := range w.handles {
		if s.by[h] == nil {
			s.by[h] = map[*Watch]bool{}
		}
		s.by[h][w] = true
	}
	if w.reported = w.began; w.spec.HeartbeatMs > 0 {
		s.push(w, s.progress(w.began))
	}
	s.checkUser(w)
}

func (s *watches) distribute(changes []luafsm.Change) {
	for len(changes) > 0 {
		var next []luafsm.Change
		next, changes = replica.NextChange(changes)
		first, u := &next[0], s.update(next)
		s.index, s.seq = max(s.index, u.Index), max(s.seq, first.Event.Seq)
		for w := range s.by[first.Watch] {
			switch e := u.Event; {
			case e != nil:
				// A lagging node may emit events that precede the watch's start position.
				early := w.spec.Start == wire.WatchAfterIndex && e.Index <= w.spec.After || w.spec.Start == wire.WatchAfterNumber && e.Seq <= w.spec.After
				if !early && w.mayRead(e.Object) {
					s.push(w, u)
				}
			case first.Path == nil:
				s.end(w, wire.EndDropped, first.Index)
			case u.Changes == nil:
				s.end(w, wire.EndLagged, first.Index)
			default:
				s.push(w, u)
			}
		}
		s.makeRoom()
	}
}

// update builds the Update for an event or for one call's changes. The Update's Changes
// field is nil if any change was too large to report.
func (s *watches) update(changes []luafsm.Change) *Update {
	u := &Update{Index: uint64(changes[0].Index), s: s, bytes: slotBytes, memory: updateBytes}
	for i := range changes {
		switch c := &changes[i]; {
		case c.TooLarge:
			return &Update{Index: u.Index}
		case c.Event.Seq != 0:
			e := wireEvent(c.Event)
			u.Event, u.bytes = &e, u.bytes+len(e.Object)+len(e.Topic)+len(e.Values)
			u.memory += changeBytes + cap(e.Values)
		default:
			u.Changes, u.bytes = append(u.Changes, wire.Change{Path: c.Path, Value: c.Value}), u.bytes+len(c.Path)+len(c.Value)
			u.memory += changeBytes + cap(c.Path) + cap(c.Value)
		}
	}
	return u
}

func (s *watches) progress(current time.Time) *Update {
	return &Update{Index: s.index, Seq: s.seq, Current: current, bytes: slotBytes, memory: updateBytes}
}

// push queues an update for w, or ends w as lagging if its queue is full.
func (s *watches) push(w *Watch, u *Update) {
	if w.end.Reason != 0 {
		return
	}
	if w.queued > 0 && w.queued+u.bytes > w.allowance {
		s.lag(w)
		return
	}
	if u.refs++; u.refs == 1 {
		s.charge(u.memory)
	}
	s.charge(slotBytes)
	w.queue, w.queued = append(w.queue, u), w.queued+u.bytes
	w.wake.set()
}

// release empties a list of updates and releases their memory.
func (s *watches) release(list *[]*Update) {
	for _, u := range *list {
		if u.refs--; u.refs == 0 {
			s.charge(-u.memory)
		}
		s.charge(-slotBytes)
	}
	*list = nil
}

// lag ends w as lagging and drops its queue, which must not be empty.
func (s *watches) lag(w *Watch) {
	s.end(w, wire.EndLagged, 0)
	if w.end.Reason != wire.EndDropped {
		w.end = wire.WatchEnd{Reason: wire.EndLagged, Index: w.queue[0].Index}
	}
	s.release(&w.queue)
	w.queued = 0
}

// makeRoom enforces the memory limit by ending the slowest watches. It drops their queues
// and, if that is not enough, interrupts consumers that are still writing earlier updates.
func (s *watches) makeRoom() {
	backlog := func(w *Watch) int { return w.queued + sizeOf(w.taken) }
	// A quarter of the limit is reserved for undistributed changes. The queues share the
	// rest with initial values, which count for at most half of the limit.
	for limit := s.limit(); s.queueBytes > limit*3/4-min(s.loadBytes, limit/2); {
		most := 0
		for w := range s.all {
			most = max(most, backlog(w))
		}
		if most == 0 {
			return
		}
		s.node.watching.Shed()
		s.node.log.Warn("watch memory limit reached: restarting the slowest watches", "limit", limit)
		for w := range s.all {
			switch n := backlog(w); {
			case n == 0 || n < most/2:
			case len(w.queue) > 0:
				s.lag(w)
			default:
				s.end(w, wire.EndLagged, raft.Index(w.taken[0].Index))
				s.release(&w.taken)
				w.interrupt()
			}
		}
	}
}

// end ends a watch once its queued updates have been delivered.
func (s *watches) end(w *Watch, reason uint64, index raft.Index) {
	if w.end.Reason != 0 {
		return
	}
	w.end = wire.WatchEnd{Reason: reason, Index: uint64(index)}
	for _, h := range w.handles {
		if delete(s.by[h], w); len(s.by[h]) == 0 {
			delete(s.by, h)
		}
		h.Release()
	}
	w.handles = nil
	delete(s.wanted, w)
	w.wake.set()
}

func (s *watches) endAll(reason uint64, index raft.Index) {
	for w := range s.all {
		s.end(w, reason, index)
	}
}

// tick sends a probe if a heartbeat is due, and triggers keepalives on idle watches. No
// keepalives are sent while the loop is blocked on the disk, so that clients move to
// another node.
func (s *watches) tick() {
	now, clock := time.Now(), s.node.clock.Load()
	alive := now.Sub(s.aliveAt) >= aliveEvery-heartbeatMin/2 && clock != s.clock
	if alive {
		s.aliveAt, s.clock = now, clock
	}
	if len(s.all) > 0 {
		s.usedAt = now
	}
	if watched := now.Sub(s.usedAt) < watchedFor; watched != s.watched {
		s.watched = watched
		s.node.inbox.do(func(l *loop) { l.replica.SetWatched(watched) })
	}
	due := len(s.wanted) > 0
	for w := range s.all {
		if due = due || w.heartbeatDue(now); alive {
			w.idle = true
			w.wake.set()
		}
	}
	if due {
		s.probe()
	}
}

func (w *Watch) heartbeatDue(now time.Time) bool {
	return w.spec.HeartbeatMs > 0 && w.end.Reason == 0 && now.Sub(w.reported) >= time.Duration(w.spec.HeartbeatMs)*time.Millisecond-heartbeatMin/2
}

// passed records that all changes up to index have been distributed, and completes the Sync
// requests that were waiting for those changes. If other requests remain, it sends a probe,
// so that the leader announces its commit index.
func (s *watches) passed(index uint64) {
	s.index = max(s.index, index)
	for w, want := range s.wanted {
		if want.index <= s.index || want.since.Before(s.current) { // an index that a later probe did not reach does not exist in this cluster
			delete(s.wanted, w)
			s.push(w, s.progress(s.current))
		}
	}
	if s.makeRoom(); len(s.wanted) > 0 {
		s.probe()
	}
}

// A probe is a linearizable read that is shared by all watches. At most one is in flight.
// By the time the applier reaches the probe, the distributor has received every change that
// was committed before the probe was sent.
type probe struct {
	s         *watches
	sent      time.Time
	confirmed bool
}

func (s *watches) probe() {
	if s.probing {
		return
	}
	s.probing = true
	p := &probe{s: s, sent: time.Now()}
	req := wire.Request{Op: wire.OpQuery, TimeoutMs: uint32((leaderlessTicks * TickInterval).Milliseconds()), Payload: command.AppendCloseCursor(nil, 0)}
	s.node.inbox.do(func(l *loop) { l.replica.Submit(p, req) })
}

// Watch implements replica.Watcher.
func (p *probe) Watch(m *luafsm.Machine) {
	s, v := p.s, m.Publish()
	defer v.Release()
	index, seq := uint64(v.Index()), v.LastEvent()
	p.confirmed = true
	s.machine.Store(int64(m.Version()))
	s.add(func() {
		s.probing, s.current, s.index, s.seq = false, p.sent, index, seq
		heartbeat := s.progress(p.sent)
		for w := range s.all {
			if w.heartbeatDue(p.sent) {
				w.reported = p.sent
				s.push(w, heartbeat)
			}
		}
		s.passed(index)
	})
}

// Reply implements replica.Replier. After a failure, the next tick sends another probe.
func (p *probe) Reply(uint64, []byte) {
	if !p.confirmed {
		p.s.add(func() { p.s.probing = false })
	}
}

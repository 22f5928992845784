package node

import (
	"slices"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/luafsm"
)

// staleWait is how long a stale read waits for a busy applier. The wait means that the read
// normally sees every call that this node has acknowledged.
const staleWait = 20 * time.Millisecond

// An entry with at least batchedCalls calls indicates that clients are pipelining. While
// such entries arrive, the applier publishes a version only once per staleWait/2.
// Publishing costs throughput, since the applier must then copy each table it modifies.
const batchedCalls = 16

// If there has been no stale read for staleInterest, the applier stops publishing versions
// before large entries. The next stale read then waits for the entry being applied.
const staleInterest = 10 * time.Second

// staleReads keeps stale reads out of the applier's queue. The applier serves them after
// its current batch of work. If the batch takes too long, the loop serves them from the
// last published version.
type staleReads struct {
	mu      sync.Mutex
	waiting []replica.Query
	since   time.Time // when the oldest waiting read arrived; kept after it is served

	pending   int             // number of work items that the applier has not finished
	busy      bool            // the applier is working
	version   *luafsm.Version // the state before the applier's current work
	idle      *luafsm.Version // the current state, if a read has used it since the applier last ran
	published time.Time
	batchedAt time.Time // time of the last entry with at least batchedCalls calls
}

type publisher interface{ Publish() *luafsm.Version }

// readStale queues a stale read. It runs on the loop goroutine.
func (n *Node) readStale(q replica.Query) {
	s := &n.stale
	s.mu.Lock()
	full := len(s.waiting) >= readsQueuedMax
	if !full {
		if len(s.waiting) == 0 {
			s.since = time.Now()
			n.works.wake.set()
		}
		s.waiting = append(s.waiting, q)
		n.readers.bytes.Add(int64(len(q.Payload)))
	}
	s.mu.Unlock()
	if full {
		q.Ticket.To.Reply(q.Ticket.ID, readsBusy)
	}
}

// before keeps s.version up to date. The applier calls it ahead of each work item.
func (s *staleReads) before(w *replica.Work, a publisher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = true
	s.setIdle(nil)
	now := time.Now()
	switch {
	case w.Kind == replica.WorkRead:
		s.release() // later stale reads must not see an older state than this read
	case w.Entry.Span >= batchedCalls && now.Sub(s.since) > staleInterest && len(s.waiting) == 0:
		s.release()
	case s.version == nil || now.Sub(s.batchedAt) > staleWait/2 || now.Sub(s.published) > staleWait/2:
		s.release()
		s.version, s.published = a.Publish(), now
	}
	if w.Entry.Span >= batchedCalls {
		s.batchedAt = now
	}
}

func (s *staleReads) release() {
	if s.version != nil {
		s.version.Release()
		s.version = nil
	}
}

// serveStale serves the waiting reads from the current state. The applier calls it after
// each batch of work.
func (n *Node) serveStale(a publisher, works []replica.Work) {
	s := &n.stale
	s.mu.Lock()
	queries := s.waiting
	s.waiting, s.busy = nil, false
	s.pending -= len(works)
	if len(queries) == 0 && (len(works) == 0 || works[len(works)-1].Kind != replica.WorkRead) {
		s.mu.Unlock()
		return
	}
	s.release()
	v := a.Publish()
	v.Retain()
	s.setIdle(v)
	s.mu.Unlock()
	effects{n}.Read(v, queries)
}

// dispatch passes work items to the applier. They go straight to the readers instead if
// they are all queries and the applier is idle and has published the current state.
func (n *Node) dispatch(works []replica.Work) {
	watches := func(q replica.Query) bool {
		_, is := q.Ticket.To.(replica.Watcher) // only the applier can register a watch
		return is
	}
	s := &n.stale
	s.mu.Lock()
	v := s.idle
	if v != nil && s.pending == 0 && len(works) == 1 && works[0].Kind == replica.WorkRead && !slices.ContainsFunc(works[0].Queries, watches) {
		v.Retain()
		s.mu.Unlock()
		effects{n}.Read(v, works[0].Queries)
		return
	}
	s.pending += len(works)
	s.mu.Unlock()
	n.works.push(works...)
}

// setIdle replaces s.idle. The caller holds mu.
func (s *staleReads) setIdle(v *luafsm.Version) {
	if s.idle != nil {
		s.idle.Release()
	}
	s.idle = v
}

// current retains and returns s.idle, which may be nil.
func (s *staleReads) current() *luafsm.Version {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle != nil {
		s.idle.Retain()
	}
	return s.idle
}

// serveOverdueStale serves the reads that have waited too long for the applier.
func (l *loop) serveOverdueStale() {
	s := &l.stale
	s.mu.Lock()
	if s.idle != nil && l.replica.Consistency().Diverged { // a diverged replica rejects reads
		s.setIdle(nil)
	}
	if !s.busy {
		s.release() // the version would keep deleted state in memory
	}
	v, queries := s.version, s.waiting
	if v == nil || len(queries) == 0 || time.Since(s.since) < staleWait {
		s.mu.Unlock()
		return
	}
	v.Retain()
	s.waiting = nil
	s.mu.Unlock()
	effects{l.Node}.Read(v, queries)
}

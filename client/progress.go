package client

import (
	"errors"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
)

// Progress reports how far a watch has advanced.
type Progress struct {
	Index uint64 // everything up to this log index has been yielded
	Seq   uint64 // for a topic, every event up to this sequence number has been yielded
	// Current is a time at which a quorum confirmed that Index was the latest commit.
	Current time.Time
}

// clockDrift assumes that this host's clock runs at most 1% faster than the node's. If it
// doesn't, the allowance accumulates until a report is dated at its arrival. So an age may be too
// low by the usual latency of a report, but a sudden delay still shows.
const clockDrift = 1.01

// suspensionMin is the least gain of the wall clock on the monotonic clock, between two
// progress reports, that counts as a suspension.
const suspensionMin = 100 * time.Millisecond

// between returns the time between two readings of time.Now, including any for which the
// host was suspended. The monotonic clock stops then, and the wall clock may be set back, so
// it takes whichever has advanced further.
func between(from, to time.Time) time.Duration {
	return max(to.Sub(from), to.Round(0).Sub(from.Round(0)))
}

// progress handles a Progress frame. The frame may have waited in a buffer, so its arrival
// time says nothing about how current the watch is. Instead, w.current is set when the
// watch request is sent, and progress adds the elapsed time that the node reports.
func (w *watch) progress(frame []byte) error {
	p, err := wire.DecodeProgress(frame)
	if err != nil {
		return err
	}
	now := time.Now()
	if between(w.checked, now)-now.Sub(w.checked) > suspensionMin {
		w.again = true
		return errors.New("this host was suspended") // the monotonic clock can't date this node's reports any more
	}
	age := now.Sub(w.current)
	if elapsed := time.Duration(p.ElapsedMs) * time.Millisecond; elapsed > w.elapsed {
		age = max(age-time.Duration(float64(elapsed-w.elapsed)*clockDrift), 0)
		w.elapsed = elapsed
	}
	w.current, w.checked = now.Add(-age), now // derived from now, so that its two clock readings don't drift apart
	w.seen = max(w.seen, p.Index)
	if w.o.Topic != "" {
		w.spec.After = max(w.spec.After, p.Seq)
	}
	if w.o.OnProgress != nil {
		w.o.OnProgress(Progress{w.seen, w.spec.After, w.current})
	}
	if w.slow && w.late() && w.elapsed >= w.repeatAfter {
		w.repeatAfter = 2*w.repeatAfter + time.Second
		return errors.New("the watch request took too long to reach the node")
	}
	return nil
}

// noteResponse records whether the response to the watch request was slow. If so, the
// request may have been delayed, which makes every later progress report look older than it
// is. watch.progress corrects this by resubscribing, with backoff. If the response was
// quick, a late report only indicates a backlog, which clears by itself.
func (w *watch) noteResponse() {
	if w.slow = w.o.OnProgress != nil && w.late(); !w.slow {
		w.repeatAfter = 0
	}
}

func (w *watch) late() bool {
	return time.Since(w.current) > 2*time.Duration(w.spec.HeartbeatMs)*time.Millisecond
}

// WatchSync requests progress reports from a watch; see [WatchOptions]. The zero value is
// ready for use.
type WatchSync struct {
	mu    sync.Mutex
	index uint64
	feed  feed // nil while the watch is disconnected
	// together is set for a mirror. A client's mirrors all request the index of its latest write,
	// so they may share a request. The indexes of other watches may be anything.
	together bool
}

// Request asks for a call to OnProgress once the watch passes index. It never blocks.
func (s *WatchSync) Request(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index > s.index {
		s.index = index
		if s.feed != nil {
			s.feed.sync(index, s.together)
		}
	}
}

// serveSync sends the watch's sync requests to its node, until stop is called.
func (w *watch) serveSync(f feed) (stop func()) {
	s := w.o.Sync
	if s == nil {
		return func() {}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.feed = f
	if s.index > w.seen {
		f.sync(s.index, s.together)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.feed = nil
	}
}

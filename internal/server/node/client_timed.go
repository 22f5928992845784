package node

import (
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
)

// timed is the Replier for a call that asks for a latency breakdown. The replica has no
// clock, so the breakdown uses the node's measurements: when the loop took the call, how
// long the latest log write took, and when the applier began the call's entry.
type timed struct {
	node  *Node
	to    replica.Replier
	came  time.Time
	taken time.Time // when the loop took the call; zero if this node was not the leader
}

// measured wraps a Replier in a timed one if the request asks for timing.
func (n *Node) measured(to replica.Replier, req *wire.Request) replica.Replier {
	if req.Mode != wire.Timed {
		return to
	}
	return &timed{node: n, to: to, came: time.Now()}
}

// take records the time at which the loop passes the call to the replica.
func (w *timed) take(l *loop) *timed {
	if l.replica.IsLeader() {
		w.taken = time.Now()
	}
	return w
}

func (w *timed) Reply(id uint64, result []byte) {
	d := codec.NewDecoder(result)
	if r, err := command.DecodeResult(&d); err == nil {
		if t, ok := w.times(&r); ok {
			if b, err := command.AppendTimed(nil, result, t); err == nil {
				result = b
			}
		}
	}
	w.to.Reply(id, result)
}

// times returns the call's latency breakdown, as measured here or reported by the leader.
func (w *timed) times(r *command.Result) (t command.Times, ok bool) {
	now, decided := time.Now(), w.node.started.Add(time.Duration(w.node.applyBegan.Load()))
	switch {
	case r.Times != nil:
		t = *r.Times
		t.Forward = max(now.Sub(w.came).Microseconds()-t.Total(), 0)
	case r.Index == 0 || w.taken.IsZero() || decided.Before(w.taken): // the call never entered the log, or another node proposed it
		return t, false
	default:
		t.Queue, t.Replicate = w.taken.Sub(w.came).Microseconds(), decided.Sub(w.taken).Microseconds()
		t.Apply = now.Sub(decided).Microseconds()
		// The followers can commit the entry while this node's own write is still in progress.
		t.Fsync = min(time.Duration(w.node.saveTook.Load()).Microseconds(), t.Replicate)
	}
	return t, true
}

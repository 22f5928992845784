package main

import (
	"time"

	"github.com/syncsh/syncsh/raft"
)

// While faults are injected, only safety can be checked. On a wide-area network, the
// simulator therefore runs load tests after the faults end. The cluster must handle each
// load without holding an election or resending an entry.

const (
	// saturatedTime is how long a load saturates the leader's links. It equals several
	// election timeouts of a local network.
	saturatedTime = 1500 * time.Millisecond
	// burstCallBytes is the size of a call in a burst.
	burstCallBytes = 10_000
	// failoverTime is the time allowed to replace a killed leader on a local network: one
	// lease promise and two failed elections.
	failoverTime = 4 * time.Second
)

func (w *world) underLoad() {
	w.stats.Wide++
	l, bytes := w.leader(), int(saturatedTime.Seconds()*float64(w.profile.Bandwidth))
	term := l.term
	w.net.checksOnce = true

	w.log("one large call")
	large := w.calls(l, 1, bytes)
	w.runUntil(w.Now + 100*time.Millisecond)
	w.readsPromptly(l)
	w.succeed(large)
	w.converge()

	w.log("a burst of calls")
	w.succeed(w.calls(w.anyMember(), bytes/burstCallBytes/2, burstCallBytes))
	w.converge()
	for _, m := range w.members {
		w.readsPromptly(m)
	}

	spare := len(l.Configuration().Voters()) >= 3 && !w.profile.Memory
	if m := w.anyMember(); spare && m != l {
		w.catchesUp(l, m, bytes)
	}
	if now := w.leader(); now != l || now.term != term {
		w.fail(staysLive, "%v led term %d, and now %v leads term %d", l, term, now, now.term)
	}
	w.net.checksOnce = false
	if spare {
		w.failsOver(l)
	}
}

// calls sends n calls of the given size to a member.
func (w *world) calls(to *member, n, bytes int) (ops []*op) {
	c := &client{w: w, once: true}
	for range n {
		o := &op{kind: opAdd, padding: bytes}
		c.ask(o, to)
		ops = append(ops, o)
	}
	return ops
}

// succeed waits for calls to finish. At least one must succeed, and none may time out.
func (w *world) succeed(ops []*op) {
	some := false
	for _, o := range ops {
		for o.outcome == waiting {
			w.runUntil(w.Now + 10*time.Millisecond)
		}
		some = some || o.outcome == happened
		if o.outcome == unknown {
			w.fail(staysLive, "%v of %d bytes at %v has an unknown outcome", o, o.padding, o.to)
		}
	}
	if !some {
		w.fail(staysLive, "none of %d calls at %v succeeded", len(ops), ops[0].to)
	}
}

// readsPromptly checks that a linearizable read takes at most two round trips.
func (w *world) readsPromptly(m *member) {
	o := &op{kind: opCounter}
	(&client{w: w, once: true}).ask(o, m)
	limit := 2*w.profile.RoundTrip + 2*routerQueue + 4*w.profile.SaveMax + 20*time.Millisecond
	w.runUntil(w.Now + limit)
	if o.outcome != happened {
		w.fail(staysLive, "%v at %v is not answered within %v", o, m, limit)
	}
}

// catchesUp keeps a follower down during a load, and checks that it then catches up from
// entries or a snapshot.
func (w *world) catchesUp(l, m *member, bytes int) {
	w.log("%v misses a large call", m)
	w.net.checksOnce = false // entries may be resent on a broken connection
	w.keepDown(m)
	w.succeed(w.calls(l, 1, bytes/2))
	w.succeed(w.calls(l, 30, 0))
	w.runUntil(w.Now + w.profile.patience(time.Second))
	clear(w.net.routes)
	w.net.checksOnce = true
	m.gone = false
	m.start()
	w.converge()
}

// keepDown kills a member and prevents its restart. The other members see their connections
// close, as they would if the process died but the host stayed up.
func (w *world) keepDown(m *member) {
	m.gone = true
	m.kill()
	for _, other := range w.members {
		if other != m {
			other.After(w.profile.roundTrip(m.id, other.id)/2+tickInterval, func() { other.Lose(m.id) })
		}
	}
}

// failsOver kills the leader and checks that a new one commits an entry in time.
func (w *world) failsOver(l *member) {
	w.keepDown(l)
	limit := w.profile.patience(failoverTime)
	for end := w.Now + limit; ; w.runUntil(w.Now + tickInterval) {
		if next := w.leader(); next != nil && next.State() == raft.Leader && !next.Applying() {
			break
		}
		if w.Now > end {
			w.fail(staysLive, "no leader has committed an entry %v after %v was killed", limit, l)
		}
	}
	l.gone = false
	l.start()
	w.converge()
}

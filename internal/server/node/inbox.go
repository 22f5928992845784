package node

import (
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// inboxRequestsMax bounds the requests that wait for the loop, and Budget.Queue their
	// bytes. The connection's own goroutine responds to more with overloaded.
	inboxRequestsMax = 1 << 16
	// inboxOwnMax bounds the requests of one connection. What it sends beyond is not
	// read until the loop has taken those: a client that asks without end would have
	// the loop work them off by ten thousands, and all others refused.
	inboxOwnMax = 4096
	// inboxOwnShare likewise keeps one connection to a fraction of the bytes.
	inboxOwnShare = 8
	// peerInputBytes is what a peer's message takes besides its frame.
	peerInputBytes = 512
)

// signal wakes the one goroutine that waits for it. One that it has not seen yet
// stands for those that follow.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) set() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// queue passes things to a goroutine that takes all that wait at once.
type queue[T any] struct {
	mu    sync.Mutex
	items []T
	wake  signal // may be nil
}

func (q *queue[T]) push(items ...T) {
	if len(items) == 0 {
		return
	}
	q.mu.Lock()
	q.items = append(q.items, items...)
	q.mu.Unlock()
	q.wake.set()
}

// take swaps what waits against what the caller has worked off.
func (q *queue[T]) take(spare []T) []T {
	clear(spare)
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.items
	q.items = spare[:0]
	return items
}

// request is a client's request on its way to the loop.
type request struct {
	from replica.Replier
	req  wire.Request
}

// peerInput is a message of a peer on its way to the loop.
type peerInput struct {
	msg wire.PeerMessage
	at  time.Time // when it came; of forwarded calls that are measured only
}

// inputs is what the loop drains at once, in the order in which it works them off.
type inputs struct {
	peers    []peerInput
	calls    []func(*loop) // things to do on the loop's goroutine
	requests []request
	waiting  replica.Backlog // the requests
}

// inbox collects the loop's inputs. Whoever adds wakes the loop at most once
// per drain: waking is most of the cost of a fast path.
type inbox struct {
	mu     sync.Mutex
	in     inputs
	drains uint64        // times that the loop has taken what was here
	taken  chan struct{} // closed at the next one; nil while nobody waits for it
	wake   signal

	bytesMax int // of all requests, and of the messages of one peer
}

func newInbox(b *replica.Budget) *inbox { return &inbox{wake: newSignal(), bytesMax: b.Queue()} }

// ownInputs are those of one connection that wait for the loop; guarded by inbox.mu.
type ownInputs struct {
	n      int
	drains uint64 // when n was counted
}

// count adds n to what a connection has here. If that is as much as may be, wait is not
// nil, and closed when the loop has taken it.
func (b *inbox) count(own *ownInputs, n, most int) (wait <-chan struct{}) {
	if own.drains != b.drains {
		*own = ownInputs{drains: b.drains}
	}
	if own.n += n; own.n < most {
		return nil
	}
	if b.taken == nil {
		b.taken = make(chan struct{})
	}
	return b.taken
}

// await waits for the loop if there is something to wait for.
func (n *Node) await(taken <-chan struct{}) error {
	if taken != nil {
		select {
		case <-taken:
		case <-n.ctx.Done():
		}
	}
	return n.ctx.Err()
}

// add changes the inputs under the lock and wakes the loop.
func (b *inbox) add(change func(*inputs)) {
	b.mu.Lock()
	change(&b.in)
	b.mu.Unlock()
	b.wake.set()
}

// do has the loop do something.
func (b *inbox) do(call func(*loop)) {
	b.add(func(in *inputs) { in.calls = append(in.calls, call) })
}

// addPeers adds a burst of a peer's messages, which take so many bytes; for wait see count.
func (b *inbox) addPeers(burst []peerInput, bytes int, own *ownInputs) (wait <-chan struct{}) {
	b.add(func(in *inputs) {
		in.peers = append(in.peers, burst...)
		wait = b.count(own, bytes, b.bytesMax)
	})
	return wait
}

// addRequests adds a burst of requests of a connection; it tells how many found room. For
// wait see count.
func (b *inbox) addRequests(burst []request, own *ownInputs) (taken int, wait <-chan struct{}) {
	b.add(func(in *inputs) {
		bytes := 0
		for taken < len(burst) && in.waiting.Takes(len(burst[taken].req.Payload), inboxRequestsMax, b.bytesMax) {
			in.waiting.Add(len(burst[taken].req.Payload))
			bytes += len(burst[taken].req.Payload)
			taken++
		}
		in.requests = append(in.requests, burst[:taken]...)
		wait = b.count(own, max(taken, bytes/(b.bytesMax/inboxOwnShare/inboxOwnMax)), inboxOwnMax)
	})
	return taken, wait
}

// smallBatch is the number of requests from which the cost of an fsync no longer matters.
const smallBatch = 256

// hasSmallBatch reports whether requests wait, and fewer than smallBatch.
func (b *inbox) hasSmallBatch() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.in.requests) > 0 && len(b.in.requests) < smallBatch
}

// take swaps the inputs against an emptied set that the loop has worked off.
func (b *inbox) take(spare inputs) inputs {
	clear(spare.peers)
	clear(spare.requests)
	clear(spare.calls)
	b.mu.Lock()
	in := b.in
	b.in = inputs{peers: spare.peers[:0], requests: spare.requests[:0], calls: spare.calls[:0]}
	b.drains++
	if b.taken != nil {
		close(b.taken)
		b.taken = nil
	}
	b.mu.Unlock()
	return in
}

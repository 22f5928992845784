package node

import (
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// inboxRequestsMax bounds the number of requests waiting for the loop; Budget.Queue
	// bounds their size. Further requests are rejected as overloaded on arrival.
	inboxRequestsMax = 1 << 16
	// inboxOwnMax bounds the waiting requests of one connection. At the limit, the node
	// stops reading the connection until the loop has taken those requests. Otherwise one
	// client could fill the inbox and cause all other clients' requests to be rejected.
	inboxOwnMax = 4096
	// One connection may use at most 1/inboxOwnShare of the inbox's bytes.
	inboxOwnShare = 8
	// peerInputBytes is the memory overhead of a peer message, in addition to its frame.
	peerInputBytes = 512
)

// A signal wakes a single goroutine. Wakeups that are not yet received are coalesced.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) set() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// A queue passes items to a goroutine that takes all waiting items at once.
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

// take returns the waiting items, and reuses spare as the new buffer.
func (q *queue[T]) take(spare []T) []T {
	clear(spare)
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.items
	q.items = spare[:0]
	return items
}

// A request is a client request waiting for the loop.
type request struct {
	from replica.Replier
	req  wire.Request
}

// A peerInput is a peer message waiting for the loop.
type peerInput struct {
	msg wire.PeerMessage
	at  time.Time // arrival time; set only for forwarded calls that are timed
}

// inputs is one batch of inputs for the loop. The fields are in processing order.
type inputs struct {
	peers    []peerInput
	calls    []func(*loop) // functions to run on the loop goroutine
	requests []request
	waiting  replica.Backlog // number and size of the requests
}

// The inbox collects the loop's inputs. It wakes the loop at most once per batch of inputs,
// because the wakeup accounts for most of a cheap call's cost.
type inbox struct {
	mu     sync.Mutex
	in     inputs
	drains uint64        // number of times the loop has drained the inbox
	taken  chan struct{} // closed at the next drain; nil if nobody is waiting
	wake   signal

	bursts  uint64 // number of bursts of requests so far
	several bool   // the latest burst shows that more than one caller is active

	bytesMax int // limit on the total size of the requests, and of each peer's messages
}

func newInbox(b *replica.Budget) *inbox { return &inbox{wake: newSignal(), bytesMax: b.Queue()} }

// ownInputs counts one connection's inputs in the inbox. Only the goroutine that reads the connection
// uses it.
type ownInputs struct {
	n      int
	drains uint64 // inbox.drains when n was counted
	burst  uint64 // inbox.bursts after the connection's last burst
	// overlaps is set before a burst if earlier calls are in flight. Many callers may share a connection,
	// as those of the HTTP API do.
	overlaps bool
}

// count adds n to a connection's count. If the count reaches the given limit, it returns a
// channel that is closed at the next drain; otherwise it returns nil.
func (b *inbox) count(own *ownInputs, n, most int) (wait <-chan struct{}) {
	if own.drains != b.drains {
		own.n = 0
		own.drains = b.drains
	}
	if own.n += n; own.n < most {
		return nil
	}
	if b.taken == nil {
		b.taken = make(chan struct{})
	}
	return b.taken
}

// await blocks until the channel is closed or the node stops, unless the channel is nil.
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

// do schedules a function to run on the loop goroutine.
func (b *inbox) do(call func(*loop)) {
	b.add(func(in *inputs) { in.calls = append(in.calls, call) })
}

// addPeers adds a burst of peer messages of the given total size. If it returns a channel,
// the caller must stop reading the connection until that channel is closed.
func (b *inbox) addPeers(burst []peerInput, bytes int, own *ownInputs) (wait <-chan struct{}) {
	b.add(func(in *inputs) {
		in.peers = append(in.peers, burst...)
		wait = b.count(own, bytes, b.bytesMax)
	})
	return wait
}

// addRequests adds a burst of requests from one connection and returns how many fit. If it
// returns a channel, the caller must stop reading until that channel is closed.
func (b *inbox) addRequests(burst []request, own *ownInputs) (taken int, wait <-chan struct{}) {
	b.add(func(in *inputs) {
		b.several = own.burst != b.bursts || own.overlaps
		b.bursts++
		own.burst = b.bursts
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

// smallBatch is the batch size above which an fsync or a message costs little per call.
const smallBatch = 256

// peek describes a batch of 1 to smallBatch-1 waiting requests: whether its first is not a query, and
// whether several callers are active. For any other number, both results are false.
func (b *inbox) peek() (writes, several bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.in.requests) == 0 || len(b.in.requests) >= smallBatch {
		return false, false
	}
	return b.in.requests[0].req.Op != wire.OpQuery, b.several
}

// take returns the waiting inputs, and reuses the buffers of spare for the next ones.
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

package node

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

const (
	// watchesMax bounds a node's open watches, native and HTTP together.
	watchesMax = 10_000
	// watchPathBytesMax bounds the payload of an OpWatch. The node retains the payload and
	// its decoded keys while the watch is open.
	watchPathBytesMax = 4 << 10
	// A watch is lagging when its queued updates exceed backlogBytes + backlogPerValue*n
	// bytes, where n is the size of its initial value. Below that limit, sending the
	// backlog is faster than sending a new initial value.
	backlogBytes    = 4 << 20
	backlogPerValue = 4
	// batchBytes is the size at which Next stops adding updates to its result.
	batchBytes = 64 << 10
)

// A Watch is a subscription to a path or a topic. A single goroutine consumes it by calling
// Start, then Load (for a path), then Next until it fails, and finally Close.
//
// To the replica, a Watch is the sender of a query. That query fixes the watch's position
// in the log: earlier changes are in the initial value, and later ones arrive as updates.
type Watch struct {
	s         *watches
	user      access.User
	login     string
	spec      wire.Watch
	keys      []lua.LValue
	mode      wire.Mode
	began     time.Time
	interrupt func()      // unblocks a consumer that is stuck in a write
	started   chan []byte // the query's result
	wake      signal

	// Guarded by s.mu.
	handles      []*luafsm.Watch
	version      *pin      // the state version of the initial value, pinned while more pages remain
	withheld     bool      // the client's copy serves as the initial value; see luafsm.Machine.Withheld
	held, loaded int       // bytes of the initial value: currently in memory, and loaded so far
	queue, taken []*Update // updates not yet returned by Next, and those returned by its last call
	queued       int       // size of the queued updates, in bytes
	allowance    int       // limit on the size of the queued updates
	reported     time.Time // time of the last heartbeat
	idle         bool      // Next should return even without an update
	end          wire.WatchEnd
	closed       bool
}

// An Update holds one call's changes, an event or a progress report. One Update may be
// shared by many watches.
type Update struct {
	Index   uint64
	Changes []wire.Change
	Event   *wire.Event
	// A progress report says that everything up to Index and event number Seq was
	// delivered. A quorum has confirmed that this covers all commits before the time in
	// Current.
	Seq     uint64
	Current time.Time

	bytes int // approximate size on the wire

	s            *watches
	refs, memory int // guarded by s.mu

	mu    sync.Mutex
	texts [2][]byte
}

// Text encodes the update with the given function, and caches the result for all watches.
// The encoding argument, 0 or 1, selects the cache slot.
func (u *Update) Text(encoding int, encode func(*Update) ([]byte, error)) ([]byte, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.texts[encoding] == nil {
		text, err := encode(u)
		if err != nil {
			return nil, err
		}
		if u.texts[encoding] = text; u.s != nil {
			u.s.grow(u, cap(text))
		}
	}
	return u.texts[encoding], nil
}

func sizeOf(updates []*Update) (bytes int) {
	for _, u := range updates {
		bytes += u.bytes
	}
	return bytes
}

// Watch opens an in-process watch for a user; a user without a name has all permissions. If
// the node runs out of memory for watches, it may call interrupt, which must not block.
func (n *Node) Watch(user access.User, spec wire.Watch, timeout time.Duration, interrupt func()) (*Watch, error) {
	req := wire.Request{Op: wire.OpWatch, TimeoutMs: uint32(max(timeout.Milliseconds(), 1)), Payload: wire.AppendWatch(nil, spec)}
	if need, _ := needOf(&req); user.Name != "" && !user.Rights.Allow(need) {
		n.log.Warn("refused", "user", user.Name, "op", req.Op.String(), "outcome", command.CodeDenied.String(), "needs", need.Right)
		return nil, &command.Error{Code: command.CodeDenied, Message: user.Rights.Denied(user.Name, need)}
	}
	w, err := n.watches.newWatch(user, req, interrupt)
	if err != nil {
		return nil, err
	}
	if taken, _ := n.inbox.addRequests([]request{{w, req}}, &ownInputs{}); taken == 0 {
		w.Reply(0, readsBusy)
	}
	return w, nil
}

// WatchedVersion returns the machine version at the latest start or heartbeat of any watch.
// Every member of the cluster supports it.
func (n *Node) WatchedVersion() int { return int(n.watches.machine.Load()) }

// newWatch validates a request and creates its watch, within the limit on open watches.
func (s *watches) newWatch(user access.User, req wire.Request, interrupt func()) (w *Watch, err *command.Error) {
	bad := func(format string, args ...any) (*Watch, *command.Error) {
		return nil, &command.Error{Code: command.CodeBadArgument, Message: fmt.Sprintf(format, args...)}
	}
	if n := len(req.Payload); n > watchPathBytesMax {
		return bad("watch path or topic of %d bytes exceeds the limit of %d", n, watchPathBytesMax)
	}
	spec, malformed := wire.DecodeWatch(bytes.Clone(req.Payload)) // clone, to avoid retaining the read buffer
	if malformed != nil {
		return bad("malformed watch: %v", malformed)
	}
	keys, malformed := luafsm.DecodePath(spec.Keys)
	if malformed != nil {
		return bad("invalid watch path: %v", malformed)
	}
	if limit := min(watchesMax, s.node.connectionsMax()); s.open.Add(1) > int64(limit) { // one connection can carry many watches
		s.open.Add(-1)
		s.node.log.Warn("watch refused: too many open watches", "limit", limit)
		return nil, &command.Error{Code: command.CodeOverloaded, Message: fmt.Sprintf("this node has reached its limit of %d open watches", limit)}
	}
	w = &Watch{
		s: s, user: user, spec: spec, keys: keys, mode: req.Mode, began: time.Now(), interrupt: interrupt,
		started: make(chan []byte, 1), wake: newSignal(), allowance: math.MaxInt,
	}
	if user.Name != "" {
		w.login = user.Login()
	}
	return w, nil
}

// Next waits for updates and returns the oldest ones. They count against the memory budget
// until the next call. While the node is alive, an idle watch gets an empty result about
// once a second. If the node has ended the watch, the error is a wire.WatchEnd.
func (w *Watch) Next(ctx context.Context) ([]*Update, error) {
	for {
		if updates, ok, err := w.take(); ok {
			return updates, err
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-w.s.node.ctx.Done():
			return nil, errStopping
		}
	}
}

var errStopping = &command.Error{Code: command.CodeClosed, Message: "the node is stopping"}

// take is the nonblocking form of Next.
func (w *Watch) take() (updates []*Update, ok bool, err error) {
	s := w.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.allowance == math.MaxInt { // first call: the initial value has been delivered
		w.allowance = w.queued + backlogBytes + backlogPerValue*w.loaded
		w.unload()
	}
	s.release(&w.taken)
	n := 0
	for size := 0; n < len(w.queue) && size < batchBytes; n++ {
		size += w.queue[n].bytes
		w.queued -= w.queue[n].bytes
	}
	switch {
	case n == 0 && w.end.Reason != 0:
		return nil, true, w.end
	case n == len(w.queue):
		w.taken, w.queue = w.queue, nil
	default:
		w.taken = slices.Clone(w.queue[:n])
		clear(w.queue[:n])
		w.queue = w.queue[n:]
	}
	ok, w.idle = n > 0 || w.idle, false
	return w.taken, ok, nil
}

// Sync requests a progress report once w has reached index. Any goroutine may call it.
func (w *Watch) Sync(index uint64) {
	s, applied, now := w.s, w.s.applied.Load(), time.Now()
	s.add(func() {
		if s.all[w] {
			s.wanted[w] = wanted{max(index, s.wanted[w].index), now}
			s.passed(applied)
		}
	})
}

// Close releases the watch. Only the consumer may call it.
func (w *Watch) Close() {
	s := w.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.closed {
		return
	}
	w.closed = true
	s.end(w, wire.EndNoLeader, 0)
	s.release(&w.queue)
	s.release(&w.taken)
	w.unload()
	delete(s.all, w)
	s.open.Add(-1)
}

// mayRead reports whether the user may see the events of an object.
func (w *Watch) mayRead(object string) bool {
	if w.user.Name == "" {
		return true
	}
	u, known := w.s.node.users().Of(w.login)
	return known && u.Rights.Allow(access.Need{Right: access.Read, Object: object})
}

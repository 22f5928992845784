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
	// watchesMax bounds the watches that are open at a node, native and HTTP together.
	watchesMax = 10_000
	// watchPathBytesMax bounds the payload of an OpWatch: the node keeps it, and the
	// keys of its path, for as long as the watch is open.
	watchPathBytesMax = 4 << 10
	// A watch lags when backlogBytes of updates wait for it, plus backlogPerValue times the
	// size of its initial value: starting over would take longer than catching up.
	backlogBytes    = 4 << 20
	backlogPerValue = 4
	// batchBytes ends what Next returns at once.
	batchBytes = 64 << 10
)

// Watch is a subscription to a path or a topic. One goroutine consumes it: Start, for a path
// Load, then Next until that fails, and always Close.
//
// To the replica it is the sender of a query. That fixes its position: what precedes the query
// is in the initial value, and what follows arrives as updates.
type Watch struct {
	s         *watches
	user      access.User
	login     string
	spec      wire.Watch
	keys      []lua.LValue
	mode      wire.Mode
	began     time.Time
	interrupt func()      // makes a consumer that is blocked in a write give up
	started   chan []byte // the query's result
	wake      signal

	// Guarded by s.mu.
	handles      []*luafsm.Watch
	version      *pin      // of the initial value, while it has further pages
	held, loaded int       // bytes of the initial value: in memory now, and in all
	queue, taken []*Update // before and after Next
	queued       int       // bytes of queue
	allowance    int       // for queued
	reported     time.Time // the last heartbeat
	idle         bool      // Next returns even without an update
	end          wire.WatchEnd
	closed       bool
}

// Update is the changes of one call, an event, or else progress. Watches share it.
type Update struct {
	Index   uint64
	Changes []wire.Change
	Event   *wire.Event
	// Of progress: everything up to Index and the event number Seq has been delivered, and a
	// quorum has confirmed that this includes all that was committed at the time Current.
	Seq     uint64
	Current time.Time

	bytes int // about its size on the wire

	s            *watches
	refs, memory int // guarded by s.mu

	mu    sync.Mutex
	texts [2][]byte
}

// Text returns the update in one of two encodings, 0 or 1, which is made once for all watches.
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

// Watch opens a watch for a user in this process; a user without a name has all permissions.
// When the node runs out of memory for watches, it may call interrupt, which must not block.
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

// newWatch checks a request and counts its watch.
func (s *watches) newWatch(user access.User, req wire.Request, interrupt func()) (w *Watch, err *command.Error) {
	bad := func(format string, args ...any) (*Watch, *command.Error) {
		return nil, &command.Error{Code: command.CodeBadArgument, Message: fmt.Sprintf(format, args...)}
	}
	if n := len(req.Payload); n > watchPathBytesMax {
		return bad("a path or topic of %d bytes, at most %d can be watched", n, watchPathBytesMax)
	}
	spec, malformed := wire.DecodeWatch(bytes.Clone(req.Payload)) // or it would keep a chunk of the stream
	if malformed != nil {
		return bad("malformed watch: %v", malformed)
	}
	keys, malformed := luafsm.DecodePath(spec.Keys)
	if malformed != nil {
		return bad("path of the watch: %v", malformed)
	}
	if limit := min(watchesMax, s.node.connectionsMax()); s.open.Add(1) > int64(limit) { // one connection can carry many
		s.open.Add(-1)
		s.node.log.Warn("a watch was refused: too many are open", "limit", limit)
		return nil, &command.Error{Code: command.CodeOverloaded, Message: fmt.Sprintf("%d watches are open at this node", limit)}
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

// Next waits for updates and returns the oldest. They count as memory until the next call.
// About once a second it returns none, as long as the node is alive. When the node has
// ended the watch, the error is a wire.WatchEnd.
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

// take is Next without waiting.
func (w *Watch) take() (updates []*Update, ok bool, err error) {
	s := w.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.allowance == math.MaxInt { // the initial value is through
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

// Sync requests progress as soon as the watch has passed an index. Any goroutine may call it.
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

package web

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/watch"
)

const (
	// sharedMax limits a server's shared streams. One HTTP/2 connection can carry many.
	sharedMax = 10_000
	// itemsMax limits the items of one shared stream, including those whose end the client
	// has not yet been sent. The node's limit on watches applies as well.
	itemsMax = 10_000
	// withdrawnMax limits how many items a stream remembers as closed before they arrived.
	withdrawnMax = 256
)

// A sharedStream is one response that carries the messages of many streams, its items. Each
// item is started by a request of its own, so opening one never disturbs the others.
//
// Items take turns to write one message each, directly from their watches. Nothing is queued
// here: if the client reads slowly, updates wait in the node, within its memory budget.
type sharedStream struct {
	a     *account
	owner owner
	ctx   context.Context     // the parent of the items' contexts
	group func() *watch.Group // returns the consumer of the live queries, which starts on first use

	out     *eventWriter
	turn    chan struct{} // whoever has sent to this channel may use out; waiters are served in order
	dirty   chan struct{} // signals that there is something to flush, or an end to report
	tick    *time.Ticker  // wakes run for its checks and keepalives
	grouped bool          // the group has written since its last flush; only its goroutine uses the field

	mu        sync.Mutex
	items     map[uint64]*item // nil once the stream has ended
	ended     []uint64         // items whose end the client has not yet been sent
	withdrawn map[uint64]bool  // items that were closed while unknown; a DELETE can overtake its POST
}

// getStream handles GET /v1/stream.
func (s *Server) getStream(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	if s.node != nil && s.node.Lags() {
		return &client.Error{Code: client.CodeNoLeader, Message: "this node has no leader, or is behind it"}
	}
	defer s.sharedCount.Add(-1)
	if s.sharedCount.Add(1) > sharedMax {
		return &client.Error{Code: client.CodeOverloaded, Message: fmt.Sprintf("this node has reached its limit of %d shared streams", sharedMax)}
	}
	ctx, cancel := s.streamContext(w, r, a, o)
	sh := &sharedStream{
		a: a, owner: o.owner(a), ctx: ctx, out: newEventWriter(w, r, o), turn: make(chan struct{}, 1), dirty: make(chan struct{}, 1),
		items: map[uint64]*item{}, withdrawn: map[uint64]bool{}, tick: time.NewTicker(time.Second),
	}
	defer sh.tick.Stop()
	sh.group = sync.OnceValue(func() *watch.Group {
		g := watch.NewGroup()
		g.NoKeepalives = true
		go g.Run(ctx, sh.flushGroup)
		return g
	})
	id := s.newStreamID()
	sh.turn <- struct{}{}
	s.shared.Store(id, sh)
	s.streams.Store(id, syncer{owner: sh.owner, syncable: sh})
	defer s.streams.Delete(id)
	err := sh.out.send(new(record).raw("event: stream\ndata: {\"stream\":").name(id).raw("}\n\n").b)
	<-sh.turn
	if err == nil {
		sh.run()
	}
	s.shared.Delete(id)
	cancel()
	sh.removeItems()
	sh.turn <- struct{}{} // never released: the response must not be used after its handler returns
	return nil
}

// removeItems forgets all items, whose contexts must have ended.
func (sh *sharedStream) removeItems() {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, it := range sh.items {
		it.release()
	}
	sh.items = nil
}

// newStreamID returns an id that can't be guessed. It starts with the node's name, so that a
// load balancer can route the requests that contain it.
func (s *Server) newStreamID() string {
	if s.node == nil {
		return rand.Text()
	}
	return s.node.Name() + "." + rand.Text()
}

// run flushes the items' messages and sends keepalives, until the stream has to end. Like a
// watch, it is silent while the node is stuck, and ends if the node lags or the user has changed.
func (sh *sharedStream) run() {
	local, clock := sh.a.server.node, int64(-1)
	for err := error(nil); err == nil; {
		select {
		case <-sh.dirty:
			err = sh.inTurn(sh.ctx, sh.flush)
		case <-sh.tick.C:
			sh.tick.Reset(time.Second)
			if sh.mustEnd() {
				return
			}
			if local != nil {
				if local.Clock() == clock {
					continue
				}
				clock = local.Clock()
			}
			err = sh.inTurn(sh.ctx, sh.out.keepalive)
		case <-sh.ctx.Done():
			return
		}
	}
}

// mustEnd reports whether the node lags or the user has changed.
func (sh *sharedStream) mustEnd() bool {
	local := sh.a.server.node
	return local != nil && (local.Lags() || (sh.a.user.Name != "" && !local.LoggedIn(sh.a.user)))
}

// inTurn calls write once nobody else is writing, unless ctx ends first.
func (sh *sharedStream) inTurn(ctx context.Context, write func() error) error {
	select {
	case sh.turn <- struct{}{}:
		defer func() { <-sh.turn }()
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return errStreamOver
	}
	return write()
}

// flush reports the items that have ended, and sends what is buffered.
//
// The items' heartbeats make keepalives unnecessary, so it puts off run's next tick until one is
// overdue.
func (sh *sharedStream) flush() error {
	if !sh.mustEnd() {
		sh.tick.Reset(progressEvery + progressEvery/2)
	}
	sh.mu.Lock()
	ended := sh.ended
	sh.ended = nil
	sh.mu.Unlock()
	var text []byte
	for _, n := range ended {
		text = fmt.Appendf(text, "event: %d\ndata: [{\"kind\":\"end\"}]\n\n", n)
	}
	return sh.out.send(text)
}

// flushGroup sends what the live queries have written in one round.
func (sh *sharedStream) flushGroup() {
	if sh.grouped && sh.inTurn(sh.ctx, sh.flush) != nil {
		sh.flushSoon() // run fails too, and ends the stream
	}
	sh.grouped = false
}

// flushSoon wakes run. Messages that are written meanwhile leave together.
func (sh *sharedStream) flushSoon() {
	select {
	case sh.dirty <- struct{}{}:
	default:
	}
}

// Sync passes a sync request to every mirror and live query on the stream.
func (sh *sharedStream) Sync(index uint64) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	var local []*watch.Watch
	for _, it := range sh.items {
		switch target := it.sync.(type) {
		case nil:
			it.wanted = max(it.wanted, index)
		case *watch.Watch:
			local = append(local, target)
		default:
			target.Sync(index)
		}
	}
	if len(local) > 0 { // one at a time, they would take quadratic time on a node that is behind
		sh.a.server.node.SyncWatches(index, local)
	}
}

// errNoStream is the response to a request for a shared stream that is not here.
var errNoStream = refuse(http.StatusMisdirectedRequest, client.CodeClosed.String(), "no such stream on this node: it has ended, or belongs to another node")

// findItem returns the shared stream and the item number that a request names.
func (s *Server) findItem(a *account, o *options, id, number string) (*sharedStream, uint64, error) {
	n, err := strconv.ParseUint(number, 10, 53)
	if err != nil || n == 0 {
		return nil, 0, badArgument("invalid item %q: expected a positive integer", number)
	}
	found, _ := s.shared.Load(id)
	sh, ok := found.(*sharedStream)
	if !ok || !o.mayUse(a, sh.owner) {
		return nil, 0, errNoStream
	}
	return sh, n, nil
}

// deleteItem handles DELETE /v1/stream/ID/N.
func (s *Server) deleteItem(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	sh, n, err := s.findItem(a, o, r.PathValue("stream"), r.PathValue("item"))
	if err != nil {
		return err
	}
	if !sh.withdraw(n, a, o) {
		return errNoStream
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// withdraw closes item n, which may be yet to arrive. It reports whether the request may do that.
func (sh *sharedStream) withdraw(n uint64, a *account, o *options) bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	switch it := sh.items[n]; {
	case it == nil:
		if len(sh.withdrawn) >= withdrawnMax {
			clear(sh.withdrawn)
		}
		sh.withdrawn[n] = true
	case o.mayUse(a, it.owner):
		it.cancel()
	default:
		return false
	}
	return true
}

package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/watch"
)

// An item is the outlet of a stream that travels on a shared stream.
type item struct {
	shared *sharedStream
	number uint64
	owner  owner
	size   int64 // charged to Server.subscriptions while the item is in shared.items
	ctx    context.Context
	cancel context.CancelFunc
	// outcome receives nil before the first message, or the error that prevented it. Only
	// the goroutine that serves the item uses the field, which is nil from then on.
	outcome chan<- error
	// grouped is set while the shared stream's group serves the item, and flushes its messages.
	grouped bool

	// Guarded by shared.mu.
	sync   syncable // handles sync requests; nil unless a mirror's watch is open
	wanted uint64   // the index of a sync request that arrived while sync was nil

	mu      sync.Mutex
	writing bool // the item has the shared stream's turn
}

// errOwnConnection rejects an item whose initial value is one long message, which would
// delay all other items. Its code differs from errNoStream's, since a retry would not help.
var errOwnConnection = refuse(http.StatusMisdirectedRequest, client.CodeBudget.String(), "this value is too large to watch on a shared stream: use a mirror, or a connection of its own")

// serveItem starts st on the shared stream that r names. It responds once st has started,
// and st then outlives the request.
func (s *Server) serveItem(w http.ResponseWriter, r *http.Request, st *stream) error {
	q := r.URL.Query()
	if !q.Has("stream") || !q.Has("item") {
		return badArgument("stream=ID and item=N must be given together")
	}
	sh, n, err := s.findItem(st.a, st.o, q.Get("stream"), q.Get("item"))
	if err != nil {
		return err
	}
	outcome := make(chan error, 1)
	it, err := sh.add(n, st.o.owner(st.a), st.size(r), outcome)
	if err != nil {
		return err
	}
	st.out = it
	go it.run(st, errRestart)
	select {
	case err = <-outcome:
	case <-sh.ctx.Done(): // an item in the stream's group then has no outcome
		err = errNoStream
	case <-r.Context().Done():
		it.cancel()
		err = errNoStream
	}
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// add registers item n, which uses size bytes.
func (sh *sharedStream) add(n uint64, by owner, size int64, outcome chan<- error) (*item, error) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	switch {
	case sh.items == nil:
		return nil, errNoStream
	case sh.items[n] != nil || sh.withdrawn[n]:
		return nil, badArgument("item %d has already been used on this stream", n)
	case len(sh.items)+len(sh.ended) >= itemsMax:
		return nil, &client.Error{Code: client.CodeOverloaded, Message: fmt.Sprintf("this stream has reached its limit of %d items", itemsMax)}
	}
	if err := sh.a.share.take(openItems, 1); err != nil {
		return nil, err
	}
	if err := sh.a.takeSubscription(size); err != nil {
		sh.a.share.add(openItems, -1)
		return nil, err
	}
	it := &item{shared: sh, number: n, owner: by, size: size, outcome: outcome}
	it.ctx, it.cancel = context.WithCancel(sh.ctx)
	sh.items[n] = it
	return it, nil
}

// release undoes what sharedStream.add has charged for the item.
func (it *item) release() {
	a := it.shared.a
	a.releaseSubscription(it.size)
	a.share.add(openItems, -1)
}

// run serves st, whose last watch has ended with err, until it ends or joins the group.
func (it *item) run(st *stream, err error) {
	if err = st.resume(it.ctx, err); err != errInGroup {
		it.end(err)
	}
}

// errInGroup ends the goroutine of an item that has joined its shared stream's group.
var errInGroup = errors.New("the stream continues in its group")

// joinGroup passes st's started watch to the one goroutine that serves all live queries of
// the shared stream, because a goroutine for each would need more memory than the query.
// When the watch ends, unregister is called, and the item gets a goroutine again.
func (it *item) joinGroup(st *stream, w *watch.Watch, unregister func()) {
	stop := context.AfterFunc(it.ctx, func() {
		w.Stop()
		unregister() // the group does not deliver the end of the shared stream
	})
	it.grouped = true
	it.shared.group().Add(w, func(updates []*watch.Update, err error) bool {
		if err == nil {
			_, err = st.send(updates)
		}
		if err != nil {
			stop()
			unregister()
			it.grouped = false
			go it.run(st, err)
		}
		return err == nil
	})
}

// end removes the item once its stream has ended. If the item has not started, err is the
// response to its request.
func (it *item) end(err error) {
	sh := it.shared
	if err == nil || it.ctx.Err() != nil {
		err = errNoStream
	}
	it.cancel()
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.items != nil {
		delete(sh.items, it.number)
		it.release()
	}
	if it.outcome != nil {
		it.outcome <- err
		return
	}
	sh.ended = append(sh.ended, it.number)
	sh.flushSoon()
}

// syncWith sets the item's handler for the sync requests of the whole stream.
func (it *item) syncWith(sync syncable) {
	it.shared.mu.Lock()
	defer it.shared.mu.Unlock()
	it.sync = sync
	if sync != nil && it.wanted > 0 {
		sync.Sync(it.wanted)
		it.wanted = 0
	}
}

func (it *item) send(pieces ...[]byte) error {
	sh := it.shared
	return sh.inTurn(it.ctx, func() error {
		it.setWriting(true)
		defer it.setWriting(false)
		if it.ctx.Err() != nil { // interrupted before it could see that the item is writing
			return errStreamOver
		}
		if it.outcome != nil {
			it.outcome <- nil
			it.outcome = nil
		}
		if it.grouped { // the flush also follows a failure, and then ends the shared stream
			sh.grouped = true
		} else {
			defer sh.flushSoon()
		}
		if err := sh.out.write(fmt.Appendf(nil, "event: %d\n", it.number)); err != nil {
			return err
		}
		return sh.out.write(pieces...)
	})
}

func (it *item) setWriting(writing bool) {
	it.mu.Lock()
	defer it.mu.Unlock()
	it.writing = writing
}

// keepalive does nothing, because the shared stream has its own.
func (it *item) keepalive() error { return nil }

// interrupt ends the item. A message can't be abandoned halfway, so if the item is in the
// middle of one, the shared stream ends too.
func (it *item) interrupt() {
	it.cancel()
	it.mu.Lock()
	defer it.mu.Unlock()
	if it.writing {
		it.shared.out.interrupt()
	}
}

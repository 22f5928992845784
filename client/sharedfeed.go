package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// A sharedFeed is one watch on a sharedConn.
type sharedFeed struct {
	k      *sharedConn
	done   <-chan struct{} // of the watch's context
	asking bool            // the feed counts against asksMax
	asker  *asker          // not nil while it counts against userAsksMax
	req    wire.Request
	spec   wire.Watch

	// While the watch loads, the reader hands it one frame at a time. The watch then hands
	// the reader a function for the remaining frames.
	frames  chan []byte
	handler chan func(frame []byte) error
	closed  chan struct{}
	failed  chan error               // receives the handler's error
	handle  func(frame []byte) error // used only by the reader

	mu    sync.Mutex // held while the handler runs
	ended bool       // the handler must not run again
}

var errWatchCancelled = errors.New("the watch was cancelled")

// newFeed waits until another request may be sent. The caller has incremented k.users.
func (k *sharedConn) newFeed(ctx context.Context, acting string) *sharedFeed {
	f := &sharedFeed{
		k: k, done: ctx.Done(), frames: make(chan []byte), handler: make(chan func([]byte) error),
		closed: make(chan struct{}), failed: make(chan error, 1),
	}
	if acting != "" {
		a := k.joinAsker(acting)
		if !f.acquire(a.asks) {
			k.leaveAsker(a)
			return f
		}
		f.asker = a
	}
	f.asking = f.acquire(k.asks)
	return f
}

// acquire waits for a semaphore. It returns false if the watch or its connection has ended, which
// ask then reports.
func (f *sharedFeed) acquire(semaphore chan struct{}) bool {
	select {
	case semaphore <- struct{}{}:
		return true
	case <-f.k.broken:
	case <-f.done:
	}
	return false
}

// An asker is a user who has watch requests in flight or waiting.
type asker struct {
	name  string
	asks  chan struct{} // semaphore for userAsksMax
	feeds int           // those that hold it or wait for it; guarded by sharing.mu
}

func (k *sharedConn) joinAsker(name string) *asker {
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	a := k.askers[name]
	if a == nil {
		a = &asker{name: name, asks: make(chan struct{}, userAsksMax)}
		k.askers[name] = a
	}
	a.feeds++
	return a
}

func (k *sharedConn) leaveAsker(a *asker) {
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	a.feeds--
	if a.feeds == 0 {
		delete(k.askers, a.name)
	}
}

func (f *sharedFeed) conn() *conn { return f.k.conn }

func (f *sharedFeed) ask(req wire.Request, spec wire.Watch) (res command.Result, err error) {
	defer f.doneAsking()
	k := f.k
	k.s.mu.Lock()
	delete(k.feeds, f.req.ID) // a topic's retained events may take several requests
	f.req, f.spec = req, spec
	f.req.ID = k.send(req, spec)
	k.feeds[f.req.ID] = f
	k.s.mu.Unlock()
	timeout := time.NewTimer(responseTimeout(req))
	defer timeout.Stop()
	select {
	case frame := <-f.frames:
		_, res, err = wire.DecodeReply(frame)
		return res, err
	case <-timeout.C:
		return res, k.noResponse(responseTimeout(req))
	case <-k.broken:
		return res, k.err
	case <-f.done:
		return res, errWatchCancelled
	}
}

func (f *sharedFeed) doneAsking() {
	if f.asking {
		f.asking = false
		<-f.k.asks
	}
	if a := f.asker; a != nil {
		f.asker = nil
		<-a.asks
		f.k.leaveAsker(a)
	}
}

func (f *sharedFeed) next() ([]byte, error) {
	select {
	case frame := <-f.frames:
		return frame, nil
	case <-f.k.broken:
		return nil, f.k.err
	case <-f.done:
		return nil, errWatchCancelled
	}
}

func (f *sharedFeed) follow(handle func(frame []byte) error) error {
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.ended = true
	}()
	for {
		select {
		case f.handler <- handle: // the reader takes it with the next frame
		case err := <-f.failed:
			return err
		case <-f.k.broken:
			select {
			case err := <-f.failed: // the last frame may have said that the watch is over for good
				return err
			default:
				return f.k.err
			}
		case <-f.done:
			return errWatchCancelled
		}
	}
}

// deliver passes a frame to the watch. Only the reader calls it.
func (f *sharedFeed) deliver(frame []byte) {
	if f.handle == nil {
		select {
		case f.handle = <-f.handler:
		case f.frames <- frame:
			return
		case <-f.closed:
			return
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended {
		return
	}
	if err := f.handle(frame); err != nil {
		f.ended = true
		f.failed <- err
	}
}

func (f *sharedFeed) sync(index uint64, together bool) {
	k := f.k
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	if together {
		k.sync(f, index)
	} else {
		k.syncAlone(f, index)
	}
}

func (f *sharedFeed) close() {
	close(f.closed)
	f.doneAsking()
	k := f.k
	k.s.mu.Lock()
	k.users--
	last := k.users == 0
	if last {
		k.retire()
	} else if k.feeds[f.req.ID] == f {
		delete(k.feeds, f.req.ID)
		k.sendStop(f)
	}
	k.s.mu.Unlock()
	if last {
		k.conn.nc.Close()
	}
}

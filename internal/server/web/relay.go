package web

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/watch"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// relayBytes is the memory of a relay's watch and goroutines.
	relayBytes = 20 << 10
	// backlogBytesMax limits the updates that wait for one slow client. When memory is short, the
	// limit is backlogBytesMin, which is part of relayBytes.
	backlogBytesMin = 2 << 10
	backlogBytesMax = 4 << 20
	// stepBytes is the memory of an update, besides its values.
	stepBytes = 256
)

// A relay feeds a stream on a server without a node. It watches through the account's client,
// which handles failover.
//
// All relays share one connection to the cluster, whose reader must never wait for an HTTP client.
// So the watch only queues steps, and the stream's goroutine runs them. If the backlog grows too
// large, the watch ends, and starts again from where the stream has got to.
type relay struct {
	st   *stream
	stop context.CancelFunc // ends the watch
	wake chan struct{}      // signals a new step, or the end of the watch

	mu      sync.Mutex
	steps   []step // the first may be running
	backlog int64  // the sum of their bytes
	err     error  // why the watch has ended; no step is queued afterwards
}

// A step sends something to the stream's client.
type step struct {
	bytes int64
	run   func() error
}

// relay is like stream.watch, for a server without a node.
func (st *stream) relay(ctx context.Context) error {
	if err := st.checkCluster(); err != nil {
		return err
	}
	if err := st.a.takeSubscription(relayBytes); err != nil {
		return err
	}
	defer st.a.releaseSubscription(relayBytes)

	ctx, stop := context.WithCancel(ctx)
	r := &relay{st: st, stop: stop, wake: make(chan struct{}, 1)}
	o := r.watchOptions()
	defer st.syncWith(relayedSync{o.Sync})()

	var watching sync.WaitGroup
	watching.Go(func() {
		err := r.watch(ctx, o)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.end(err)
	})
	err := r.runSteps()
	stop()
	watching.Wait()
	r.charge(-r.backlog) // no other goroutine is left
	return err
}

// errCancelled is the response to a request whose stream has ended before its first message.
var errCancelled = &client.Error{Code: client.CodeClosed, Message: "the stream was closed before it began"}

// relayedSync implements syncable for a client's watch.
type relayedSync struct{ *client.WatchSync }

func (s relayedSync) Sync(index uint64) { s.Request(index) }

// watchOptions translates the stream's watch for the client.
func (r *relay) watchOptions() client.WatchOptions {
	st, spec := r.st, r.st.spec
	o := client.WatchOptions{
		Object: spec.Object, Topic: spec.Topic, Timeout: st.o.timeout, UntilDropped: spec.UntilDropped, Sync: new(client.WatchSync),
		Method: spec.Method, Signals: spec.Signals && spec.Topic != client.TopicAll, Shared: true, From: spec.After,
		Resume: spec.Start != wire.WatchNow, Heartbeat: time.Duration(spec.HeartbeatMs) * time.Millisecond,
	}
	if st.live != nil {
		o.Encoded = true
		o.Args, _ = client.DecodeValues(spec.Args) // nil if the arguments are invalid
		o.OnDelay = func(why *client.Error) { r.queueUpdate(&watch.Update{Delay: why.Message}) }
	} else {
		o.Path, _ = client.DecodeValues(spec.Keys) // cannot fail: setPath encoded them
	}
	if spec.Start == wire.WatchAfterNumber {
		o.From, o.AfterEvent = 0, spec.After
	}
	if spec.UntilDropped {
		o.From, o.HasValue = spec.Seen, spec.HasValue
	}
	if spec.HeartbeatMs > 0 {
		o.OnProgress = func(p client.Progress) { r.queueUpdate(&watch.Update{Index: p.Index, Seq: p.Seq, Current: p.Current}) }
	}
	if spec.Topic != "" {
		o.OnStart = func(_, seq uint64) { r.queue(0, func() error { return st.advance(seq) }) }
	}
	return o
}

// watch queues the watch's updates until it fails or ctx is done.
func (r *relay) watch(ctx context.Context, o client.WatchOptions) error {
	for e, err := range r.st.a.client.Watch(ctx, o) {
		switch {
		case errors.Is(err, client.ErrOtherCluster):
			return errReplaced("restart 'syncsh web' or the gateway to use the new one")
		case err != nil:
			return err
		case e.Kind == client.WatchValue:
			index, value := e.Index, encoded(e.Value)[1:]
			r.queue(len(value), func() error { return r.st.relayValue(index, value) })
		case e.Kind != client.WatchLagged: // a lag notice needs no record: the missed updates follow it
			r.queueUpdate(updateOf(e))
		}
	}
	return errCancelled
}

func (r *relay) queueUpdate(u *watch.Update) {
	bytes := len(u.Result)
	if u.Event != nil {
		bytes += len(u.Event.Values)
	}
	for _, c := range u.Changes {
		bytes += len(c.Path) + len(c.Value)
	}
	r.queue(bytes, func() error {
		_, err := r.st.send([]*watch.Update{u})
		return err
	})
}

// queue adds a step that holds so many bytes, or ends the watch if they don't fit.
func (r *relay) queue(bytes int, run func() error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.err != nil:
	case !r.st.a.server.answers.room(bytes):
		r.end(errNotTaken)
	case r.isBehind():
		r.end(errRestart)
	case !r.st.a.share.admitsUnread(bytes):
		r.end(errNotTaken)
	default:
		s := step{bytes: int64(bytes + stepBytes), run: run}
		r.steps = append(r.steps, s)
		r.charge(s.bytes)
		r.signal()
	}
}

// isBehind reports whether the backlog is too large. The first step doesn't count, or nothing could
// follow a large value. The caller holds mu.
func (r *relay) isBehind() bool {
	if len(r.steps) == 0 {
		return false
	}
	a, waiting := r.st.a, r.backlog-r.steps[0].bytes
	if waiting <= backlogBytesMin {
		return false
	}
	return waiting > backlogBytesMax || a.share.isFull(unreadBytes) || !a.server.answers.held.Admits(0)
}

// charge adds bytes to the backlog, or removes them. The caller holds mu.
func (r *relay) charge(bytes int64) {
	r.backlog += bytes
	r.st.a.answers().add(bytes)
}

// end stops the watch. The steps that are queued still run. The caller holds mu.
func (r *relay) end(why error) {
	r.err = cmp.Or(r.err, why)
	r.stop()
	r.signal()
}

func (r *relay) signal() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// runSteps runs steps until one fails, or the watch has ended and none is left.
func (r *relay) runSteps() error {
	var keepalive <-chan time.Time
	if _, shared := r.st.out.(*item); !shared { // a shared stream has its own
		keepalive = time.Tick(time.Second)
	}
	for {
		var err error
		select {
		case <-r.wake:
			err = r.runQueued()
		case <-keepalive:
			err = r.st.out.keepalive()
		}
		if err != nil {
			return err
		}
	}
}

// runQueued runs steps until none is left, and then returns the watch's error, if it has ended.
func (r *relay) runQueued() error {
	if !r.st.begun {
		if err := r.st.checkCluster(); err != nil {
			return err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.steps) > 0 {
		s := r.steps[0]
		r.mu.Unlock()
		err := s.run()
		r.mu.Lock()
		if err != nil {
			return err
		}
		r.steps[0] = step{}
		r.steps = r.steps[1:]
		r.charge(-s.bytes)
	}
	return r.err
}

// relayValue sends an initial value, which is in msgpack.
func (st *stream) relayValue(index uint64, value []byte) error {
	return st.load(index, func(encode pageEncoder, write func([]byte) error) error {
		text, err := encode(watch.Page{Scalar: value, First: true})
		if err != nil {
			return err
		}
		answers := st.a.answers()
		answers.add(int64(len(text)))
		defer answers.add(-int64(len(text)))
		return write(text)
	})
}

func updateOf(e client.WatchEvent) *watch.Update {
	u := &watch.Update{Index: e.Index}
	switch {
	case e.Err != nil:
		u.Result = command.AppendError(nil, e.Index, e.Err.Code, e.Err.Message, e.Err.Traceback, e.Err.Value)
	case e.Kind == client.WatchResult:
		u.Result = command.AppendOK(nil, e.Index, e.Encoded)
	case e.Kind == client.WatchEmitted:
		u.Event = &wire.Event{Index: e.Index, Seq: e.Event.Seq, Object: e.Event.Object, Topic: e.Event.Topic, Values: encoded(e.Event.Values...)}
	}
	for _, c := range e.Changes {
		change := wire.Change{Path: encoded(c.Path...), Form: c.Form}
		if !c.Removed {
			change.Value = encoded(c.Value)[1:]
		}
		u.Changes = append(u.Changes, change)
	}
	return u
}

// encoded returns values as a msgpack array. It cannot fail, because the client has just
// decoded the values. For a single value, callers may strip the one-byte array header.
func encoded(values ...any) []byte {
	b, _ := client.EncodeArgs(values...)
	return b
}

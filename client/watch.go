package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// aliveTimeout is for how long a node that is watched may say nothing: a quiet
// one says every second that it lives.
const aliveTimeout = 5 * time.Second

// TopicAll watches the events of all topics.
const TopicAll = "*"

// WatchOptions say what to watch: an object's state, a place below it, or a topic.
type WatchOptions struct {
	Object string
	Path   []any // keys below the object's state; none: all of it

	Topic string // instead of an object: what calls emit
	// Resume begins with the events after the log index From, which the cluster
	// must still keep, instead of with the next one. Of a place it makes no
	// difference but that From must not be ahead of the log: the value that the
	// watch begins with has all changes in it.
	Resume bool
	From   uint64
	// AfterEvent, if it is not 0, begins with the events after the one with this Seq
	// instead: one call can emit several at its index.
	AfterEvent uint64

	// OnStart, if set, is called once, when the watch has begun: it tells all that happens
	// after the index. seq is that of the last event of a topic up to there.
	OnStart func(index, seq uint64)
	// Timeout is for how long no node may be there to watch, 0: that of the client.
	Timeout time.Duration
	// OnOutage, if set, is called when that time is over, once in an outage, and a watch
	// that has begun goes on. Without it the watch ends then.
	OnOutage func(why error)

	// The remaining options are what a [Mirror] is built on. They need a node of this release
	// or a later one; with an older one, OnProgress is never called and UntilDropped fails.

	// OnProgress, if set, is called between events: once the watch has begun, then at every
	// Heartbeat (default 1s, at least 100ms) while the node is current, and when Sync requests it.
	OnProgress func(Progress)
	Heartbeat  time.Duration
	Sync       *WatchSync
	// UntilDropped ends the watch with CodeNotFound when the object is dropped.
	UntilDropped bool
}

// WatchKind says what a WatchEvent is.
type WatchKind uint8

// Kinds of a WatchEvent.
const (
	WatchValue   WatchKind = iota + 1 // the whole Value at Index, in JSON "picture"; what was told before is out of date
	WatchChanged                      // the Changes that one call made at Index
	WatchEmitted                      // an Event of the topic
	// WatchLagged says that the watch took too long to be told all: changes from
	// Index on are left out. Of a place its whole value follows, of a topic nothing is
	// lost: the events follow.
	WatchLagged
)

func (k WatchKind) String() string {
	return [...]string{"", "picture", "change", "event", "lagged"}[k]
}

// WatchEvent is what a watch sees.
type WatchEvent struct {
	Kind    WatchKind
	Index   uint64 // in the log
	Value   any    // of a WatchValue; nil: nothing is there
	Changes []Change
	Event   Event
}

// Change is one place that a call has given another value.
type Change struct {
	Path    []any // keys below what is watched; none: all of it
	Value   any
	Removed bool // nothing is there any more
}

// Event was emitted by a method.
type Event struct {
	Seq           uint64 // 1, 2, ... in the order of all events of the cluster
	Object, Topic string
	Values        []any
}

// errStop ends a watch whose user has had enough.
var errStop = errors.New("stopped")

// Watch returns an iterator over the changes at a state path, or the events of a topic. For a
// path it yields the initial value, then each later change once, in log order. For a topic
// without a starting point, Watch waits for a node before it returns: the iterator yields the
// events from then on, however late it is used.
//
// If its node is lost, the watch resumes on another one. Events continue without gaps or
// duplicates. A path yields its whole value again, never older than the last update.
//
// The iterator ends without an error when ctx does. Otherwise it yields CodeNotFound if the
// object doesn't exist or the next events are no longer kept, or CodeNoLeader if no node was
// usable for Timeout and OnOutage is nil. It has its own connection, so a slow loop delays
// only itself.
func (c *Client) Watch(ctx context.Context, o WatchOptions) iter.Seq2[WatchEvent, error] {
	var start *Progress
	var failed error
	if o.Topic != "" && !o.Resume && o.AfterEvent == 0 {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		now := WatchOptions{Object: o.Object, Topic: o.Topic, Timeout: o.Timeout, OnStart: func(index, seq uint64) {
			start = &Progress{Index: index, Seq: seq}
			cancel()
		}}
		if failed = c.watch(ctx, now, nil, func(WatchEvent) error { return errStop }); start != nil {
			failed = nil
		}
	}
	return func(yield func(WatchEvent, error) bool) {
		err := failed
		if err == nil {
			err = c.watch(ctx, o, start, func(e WatchEvent) error {
				if !yield(e, nil) {
					return errStop
				}
				return nil
			})
		}
		switch {
		case errors.Is(err, errStop):
		case c.ctx.Err() != nil:
			yield(WatchEvent{}, errorf(CodeClosed, "the client is closed"))
		case ctx.Err() == nil:
			yield(WatchEvent{}, err)
		}
	}
}

// watch runs a watch until it fails. start, if not nil, is where that of a topic has begun.
func (c *Client) watch(ctx context.Context, o WatchOptions, start *Progress, yield func(WatchEvent) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	w := &watch{c: c, o: o, yield: yield}
	if err := w.prepare(); err != nil {
		return err
	}
	if start != nil {
		w.spec.Start, w.spec.After = wire.WatchAfterNumber, start.Seq
		w.begin(start.Index)
	}
	return w.run(ctx)
}

// watch is a Watch that runs.
type watch struct {
	c     *Client
	o     WatchOptions
	spec  wire.Watch
	mode  Mode
	began bool
	blind bool // OnOutage was called since a node was lost
	yield func(WatchEvent) error
	last  string    // address that was asked last
	again bool      // the same node is to be asked first
	seen  uint64    // last index that was told
	live  time.Time // when frames began to follow
	// The watch was known to be current at this time, elapsed after the last request.
	current time.Time
	elapsed time.Duration
	since   time.Time // when a node was lost, or the watch began
	// answered: the node that was asked last has, and not only refused the connection.
	answered bool

	slow        bool          // the last response took more than two heartbeats
	repeatAfter time.Duration // how long a slow request is kept
}

func (w *watch) prepare() error {
	o := w.o
	if (o.Object == "") == (o.Topic == "") {
		return badArgument("a watch requires either an object or a topic")
	}
	if len(o.Topic) > wire.NameBytesMax || len(o.Object) > wire.NameBytesMax {
		return badArgument("object or topic name is longer than %d bytes", wire.NameBytesMax)
	}
	if w.o.Timeout <= 0 {
		w.o.Timeout = w.c.cfg.Timeout
	}
	w.mode, w.since = w.c.cfg.Mode, time.Now()
	w.spec = wire.Watch{Object: o.Object, Topic: o.Topic, MustExist: true}
	w.spec.Paged, w.spec.UntilDropped = o.Topic == "", o.UntilDropped
	if o.OnProgress != nil || o.Topic != "" { // progress keeps the cursor of a quiet topic from expiring
		w.spec.HeartbeatMs = uint64(millis(cmp.Or(max(o.Heartbeat, 0), time.Second)))
	}
	if o.OnProgress != nil { // the first progress rests on the read
		w.mode = Linearizable
	}
	if o.Topic != "" {
		if o.Resume {
			w.spec.Start, w.spec.After = wire.WatchAfterIndex, o.From
		}
		if o.AfterEvent > 0 {
			w.spec.Start, w.spec.After = wire.WatchAfterNumber, o.AfterEvent
		}
		return nil
	}
	keys, err := EncodeArgs(o.Path...)
	w.spec.Keys = keys
	return err
}

// run watches at one node after the other.
func (w *watch) run(ctx context.Context) error {
	var backoff Backoff
	for first := true; ; first = false {
		live := w.live
		err := w.atNode(ctx)
		if err == nil || ctx.Err() != nil || errors.Is(err, errStop) || w.final(err) {
			return err
		}
		if time.Since(w.since) >= w.o.Timeout {
			if CodeOf(err) == CodeDenied {
				return err
			}
			err := errorf(CodeNoLeader, "no node available to the watch for %v: %s", w.o.Timeout, cause(err))
			if !w.began || w.o.OnOutage == nil {
				return err
			}
			if !w.blind {
				w.blind = true
				w.o.OnOutage(err)
			}
		}
		// The first try after a loss is made at once. But a node that takes watches and ends
		// them must not be asked in a loop.
		if first || w.live.After(live) && w.since.Sub(w.live) > reconnectMax {
			backoff = Backoff{}
			continue
		}
		pause := jitter(backoff.Next())
		if !w.blind { // the outage is reported in time
			pause = min(pause, w.o.Timeout-time.Since(w.since))
		}
		if !w.c.pause(ctx, pause) {
			return err
		}
	}
}

// final tells whether another node would say the same. One that refuses the
// connection speaks for itself only.
func (w *watch) final(err error) bool {
	e := (*Error)(nil)
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	return w.c.denied != nil && err == w.c.denied || errors.As(err, &e) && (e.Code != CodeDenied || w.answered) && e.Code.Retry() == command.Never
}

// atNode watches at one node until that ends. Its error is never nil.
func (w *watch) atNode(ctx context.Context) error {
	w.answered = false
	k, err := w.connect(ctx)
	if err != nil {
		return err
	}
	defer k.nc.Close()
	defer context.AfterFunc(ctx, func() { k.nc.Close() })()
	for id := uint64(1); ; id++ {
		live, err := w.ask(k, id)
		if err != nil {
			return err
		}
		if live {
			w.live, w.blind = time.Now(), false
			defer w.serveSync(k, id)()
			return w.follow(k, id)
		}
	}
}

// connect finds a node: the one that the client uses, and after a loss the one
// behind that which was asked last.
func (w *watch) connect(ctx context.Context) (*conn, error) {
	c := w.c
	c.mu.Lock()
	addrs := slices.Clone(c.addrs)
	first := w.last
	if first == "" && c.cur != nil {
		first = c.cur.addr
	}
	if i := slices.Index(addrs, first); i >= 0 {
		if w.last != "" && !w.again {
			i++
		}
		addrs = append(addrs[i:], addrs[:i]...)
	}
	c.mu.Unlock()
	w.again = false
	k, err := c.connect(ctx, addrs)
	if err == nil {
		w.last = k.addr
	}
	return k, err
}

// ask sends the request and takes the answer. live says that frames follow.
func (w *watch) ask(k *conn, id uint64) (live bool, err error) {
	timeout := max(w.o.Timeout/tryPart, tryMin) // then another node is asked
	k.quietMax = timeout + graceMax
	spec := w.spec
	if k.node.Version < wire.WatchOptionsSince {
		if spec.WatchOptions = (wire.WatchOptions{}); w.o.UntilDropped {
			return false, fmt.Errorf("%s runs a release that does not support mirrors", k.addr)
		}
	}
	w.current, w.elapsed = time.Now(), 0
	if err := k.sendWatch(wire.Request{ID: id, Mode: w.mode, TimeoutMs: millis(timeout)}, spec); err != nil {
		return false, err
	}
	var res command.Result
	for {
		frame, err := k.frames.Next()
		if err != nil {
			return false, err
		}
		if why, err := wire.DecodeRefuse(frame); err == nil {
			return false, errorf(CodeDenied, "%s: %s", k.addr, why.Text)
		}
		if wire.DecodeAlive(frame) == nil {
			continue
		}
		if _, res, err = wire.DecodeReply(frame); err != nil {
			return false, err
		}
		break
	}
	w.answered = true
	w.noteResponse()
	if err := res.Err(); err != nil {
		return false, err
	}
	// From now on the watch must not go back, whatever the client's mode is.
	w.mode = Linearizable
	if w.o.Topic != "" {
		if live, err = w.replay(res); live {
			w.begin(res.Index)
		}
		return live, err
	}
	return true, w.picture(k, res)
}

// sendWatch sends an OpWatch on a connection that has no writer.
func (k *conn) sendWatch(req wire.Request, spec wire.Watch) error {
	req.Op, req.Payload = wire.OpWatch, wire.AppendWatch(nil, spec)
	b, mark := wire.BeginFrame(nil)
	_, err := k.nc.Write(wire.EndFrame(wire.AppendRequest(b, req), mark))
	return err
}

func (w *watch) begin(index uint64) {
	if !w.began && w.o.OnStart != nil {
		w.o.OnStart(index, w.spec.After)
	}
	w.began = true
}

// picture yields the initial value.
func (w *watch) picture(k *conn, res command.Result) error {
	if w.o.Resume && w.o.From > res.Index {
		return badArgument("there is no index %d yet, the newest is %d", w.o.From, res.Index)
	}
	if res.Index < w.seen {
		return fmt.Errorf("%s is lagging: it is at index %d, the watch at %d", w.last, res.Index, w.seen)
	}
	k.quietMax = aliveTimeout
	v, err := readPages(res.Values, func() ([]byte, error) { return w.nextPage(k) }, 0)
	if err != nil {
		return err
	}
	w.seen, w.spec.MustExist = res.Index, w.o.UntilDropped
	w.begin(res.Index)
	return w.yield(WatchEvent{Kind: WatchValue, Index: res.Index, Value: v})
}

func (w *watch) nextPage(k *conn) ([]byte, error) {
	frame, err := k.frames.Next()
	if err != nil {
		return nil, err
	}
	if kind, _ := wire.FrameType(frame); kind == wire.FrameWatchEnd {
		return nil, w.over(frame)
	}
	w.since = time.Now()
	_, page, err := wire.DecodePage(frame)
	return page, err
}

// replay tells the kept events of an answer.
func (w *watch) replay(res command.Result) (live bool, err error) {
	r, err := wire.DecodeReplay(res.Values)
	if err != nil {
		return false, unreadable(err)
	}
	for _, e := range r.Events {
		if err := w.event(e); err != nil {
			return false, err
		}
	}
	w.spec.Start, w.spec.After = wire.WatchAfterNumber, r.Last
	return r.Live, nil
}

// event tells an event and remembers it: the watch goes on behind it.
func (w *watch) event(e wire.Event) error {
	values, err := DecodeValues(e.Values)
	if err != nil {
		return badArgument("malformed event: %v", err)
	}
	if w.spec.Start == wire.WatchAfterNumber && e.Seq <= w.spec.After {
		return badArgument("events out of order: %d arrived after %d", e.Seq, w.spec.After)
	}
	w.spec.Start, w.spec.After = wire.WatchAfterNumber, e.Seq
	return w.yield(WatchEvent{Kind: WatchEmitted, Index: e.Index, Event: Event{e.Seq, e.Object, e.Topic, values}})
}

// follow tells what happens until the node ends the watch or is lost.
func (w *watch) follow(k *conn, id uint64) error {
	k.quietMax = aliveTimeout
	for {
		frame, err := k.frames.Next()
		w.since = time.Now()
		if err != nil {
			return err
		}
		kind, err := wire.FrameType(frame)
		if err != nil {
			return err
		}
		switch kind {
		case wire.FrameAlive:
			err = wire.DecodeAlive(frame)
		case wire.FrameChange:
			err = w.changed(frame)
		case wire.FrameEvent:
			var e wire.Event
			if _, e, err = wire.DecodeEventFrame(frame); err == nil {
				err = w.event(e)
			}
		case wire.FrameProgress:
			err = w.progress(frame)
		case wire.FrameReply: // to a Sync
		case wire.FrameWatchEnd:
			return w.over(frame)
		case wire.FrameRefuse:
			why, _ := wire.DecodeRefuse(frame)
			err = errors.New(why.Text)
		default:
			err = fmt.Errorf("unexpected frame type %d in watch %d", kind, id)
		}
		if err != nil {
			return err
		}
	}
}

// changed tells what one call did.
func (w *watch) changed(frame []byte) error {
	_, index, changes, err := wire.DecodeChange(frame)
	if err != nil {
		return err
	}
	e := WatchEvent{Kind: WatchChanged, Index: index, Changes: make([]Change, len(changes))}
	for i, c := range changes {
		if e.Changes[i].Path, err = DecodeValues(c.Path); err != nil {
			return err
		}
		if e.Changes[i].Removed = c.Value == nil; c.Value == nil {
			continue
		}
		r := codec.NewReader(c.Value)
		if e.Changes[i].Value = readValue(&r, 0); r.Err() != nil {
			return r.Err()
		}
	}
	w.seen = index
	return w.yield(e)
}

// over handles the last frame of a watch. Its error is never nil.
func (w *watch) over(frame []byte) error {
	end, err := wire.DecodeWatchEnd(frame)
	if err != nil {
		return err
	}
	w.again = end.Reason != wire.EndNoLeader
	switch {
	case end.Reason == wire.EndDropped:
		return errorf(CodeNotFound, "the object %q was dropped at index %d", w.o.Object, end.Index)
	case end.Reason == wire.EndLagged && w.began:
		err = w.yield(WatchEvent{Kind: WatchLagged, Index: max(end.Index, w.seen+1)})
	}
	return cmp.Or(err, error(end))
}

package web

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/watch"
	"github.com/syncsh/syncsh/internal/wire"
)

// relay is like stream.watch, for a server without a node. It watches through the
// account's client, which handles failover.
func (st *stream) relay(ctx context.Context) error {
	if err := st.checkCluster(); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	var mu sync.Mutex // guards st
	do := func(send func() error) {
		mu.Lock()
		defer mu.Unlock()
		if ctx.Err() != nil {
			return
		}
		if err := send(); err != nil {
			fail(err)
		}
	}
	send := func(updates ...*watch.Update) {
		do(func() error { _, err := st.send(updates); return err })
	}
	var keepalive sync.WaitGroup
	defer keepalive.Wait()
	defer fail(nil)
	keepalive.Go(func() {
		for sleep(ctx, time.Second) {
			send()
		}
	})

	spec, syncs := st.spec, new(client.WatchSync)
	defer st.syncWith(relayedSync{syncs})()
	o := client.WatchOptions{
		Object: spec.Object, Topic: spec.Topic, Timeout: st.o.timeout, UntilDropped: spec.UntilDropped, Sync: syncs,
		Method: spec.Method, Signals: spec.Signals,
		Resume: spec.Start != wire.WatchNow, Heartbeat: time.Duration(spec.HeartbeatMs) * time.Millisecond,
	}
	if st.live != nil {
		o.Args, _ = client.DecodeValues(spec.Args) // nil if the arguments are invalid
		o.OnDelay = func(why *client.Error) {
			do(st.checkCluster)
			send(&watch.Update{Delay: why.Message})
		}
	} else {
		o.Path, _ = client.DecodeValues(spec.Keys) // cannot fail: setPath encoded them
	}
	if o.From = spec.After; spec.Start == wire.WatchAfterNumber {
		o.From, o.AfterEvent = 0, spec.After
	}
	if spec.UntilDropped {
		o.From, o.HasValue = spec.Seen, spec.HasValue
	}
	if spec.HeartbeatMs > 0 {
		o.OnProgress = func(p client.Progress) { send(&watch.Update{Index: p.Index, Seq: p.Seq, Current: p.Current}) }
	}
	o.OnStart = func(_, seq uint64) {
		do(st.checkCluster)
		if spec.Topic != "" {
			do(func() error { return st.advance(seq) })
		}
	}
	for e, err := range st.a.client.Watch(ctx, o) {
		switch {
		case errors.Is(err, client.ErrOtherCluster):
			return errReplaced("restart 'syncsh web' to use the new one")
		case err != nil:
			return err
		case e.Kind == client.WatchValue:
			do(func() error { return st.relayValue(e) })
		case e.Kind != client.WatchLagged: // a lag notice needs no record: the missed updates follow it
			do(st.checkCluster) // retained events precede OnStart
			send(updateOf(e))
		}
	}
	return context.Cause(ctx)
}

// relayedSync implements syncable for a client's watch.
type relayedSync struct{ *client.WatchSync }

func (s relayedSync) Sync(index uint64) { s.Request(index) }

func (st *stream) relayValue(e client.WatchEvent) error {
	return st.load(e.Index, func(encode pageEncoder, write func([]byte) error) error {
		text, err := encode(watch.Page{TablePage: command.TablePage{Scalar: encoded(e.Value)[1:]}, First: true})
		answers := &st.a.server.answers
		if err != nil {
			return err
		} else if !answers.room(len(text)) {
			return errNotTaken
		}
		answers.held.Add(int64(len(text)))
		defer answers.held.Add(-int64(len(text)))
		return write(text)
	})
}

func updateOf(e client.WatchEvent) *watch.Update {
	u := &watch.Update{Index: e.Index}
	switch {
	case e.Err != nil:
		u.Result = command.AppendError(nil, e.Index, e.Err.Code, e.Err.Message, e.Err.Traceback, e.Err.Value)
	case e.Kind == client.WatchResult:
		u.Result = command.AppendOK(nil, e.Index, encoded(e.Values...))
	case e.Kind == client.WatchEmitted:
		u.Event = &wire.Event{Index: e.Index, Seq: e.Event.Seq, Object: e.Event.Object, Topic: e.Event.Topic, Values: encoded(e.Event.Values...)}
	}
	for _, c := range e.Changes {
		change := wire.Change{Path: encoded(c.Path...)}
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

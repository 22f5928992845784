package node

import (
	"errors"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
)

// subscribe handles an OpWatch from Node.Watch or from a native client.
func (s *watches) subscribe(l *loop, from replica.Replier, req wire.Request) {
	w, _ := from.(*Watch)
	if c, ok := from.(*clientConn); ok {
		w = c.watch(req)
	}
	if w != nil {
		l.replica.Submit(w, wire.Request{ID: req.ID, Op: wire.OpQuery, Mode: req.Mode, TimeoutMs: req.TimeoutMs})
	}
}

// watch opens the requested watch. It returns nil if it has already sent a response.
func (c *clientConn) watch(req wire.Request) *Watch {
	if spec, err := wire.DecodeWatch(req.Payload); err == nil && spec.Sync != 0 {
		c.out.mu.Lock()
		for w := range c.watches {
			w.Sync(spec.Sync)
		}
		c.out.mu.Unlock()
		c.Reply(req.ID, command.AppendOK(nil, 0, nil))
		return nil
	}
	w, err := c.node.watches.newWatch(c.user, req, func() { go c.conn.Close() }) // closing a TLS connection may block
	if err != nil {
		c.Reply(req.ID, errorResult(err))
		return nil
	}
	c.out.mu.Lock()
	if c.watches == nil {
		c.watches = map[*Watch]bool{}
	}
	c.watches[w] = true
	c.out.mu.Unlock()
	id := req.ID
	c.node.group.Go(func() {
		c.serveWatch(id, w)
		w.Close()
		c.out.mu.Lock()
		defer c.out.mu.Unlock()
		delete(c.watches, w)
	})
	return w
}

// serveWatch sends a watch's response and then its frames, until the watch ends.
func (c *clientConn) serveWatch(id uint64, w *Watch) {
	result := w.result(c.ctx)
	c.Reply(id, result)
	c.node.flushReplies()
	res, err := decodeResult(result)
	if r := codec.NewReader(res.Values); err != nil || w.spec.Topic != "" && r.Len() > 0 && !r.Bool() {
		return // the watch was rejected, or the Replay is partial and the client will request the rest
	}
	if w.spec.Paged && w.spec.Topic == "" && !wire.ValueOmitted(res.Values) {
		err = w.Load(c.ctx, res.Values, func(p Page) ([]byte, error) {
			if p.First && len(p.Path) == 0 { // already sent as the response
				return nil, nil
			}
			return appendFrame(nil, func(b []byte) []byte { return wire.AppendPage(b, id, p.Values) }), nil
		}, func(frame []byte) error { return c.send(0, func(b []byte) []byte { return append(b, frame...) }) })
	}
	for err == nil {
		var updates []*Update
		if updates, err = w.Next(c.ctx); err == nil {
			err = c.send(sizeOf(updates), func(b []byte) []byte { return w.appendFrames(b, id, updates) })
		}
	}
	end := wire.WatchEnd{Reason: wire.EndLagged} // used for errors that are not a WatchEnd, such as a page that exceeds the budget
	errors.As(err, &end)
	end.Request = id
	_ = c.send(0, func(b []byte) []byte { // fails if the client is gone
		return appendFrame(b, func(b []byte) []byte { return wire.AppendWatchEnd(b, end) })
	})
}

// send appends frames to the connection's output. It first waits until the client has read
// most of the buffered output and the budget has room for size bytes.
func (c *clientConn) send(size int, frames func([]byte) []byte) error {
	for c.ctx.Err() == nil {
		c.out.mu.Lock()
		if before := len(c.out.buf); !c.out.closed && c.out.waiting() < batchBytes && (size <= startFreeBytes || c.node.unfetched.Admits(size)) {
			c.out.buf = frames(c.out.buf)
			c.node.unfetched.Add(int64(len(c.out.buf) - before))
			c.out.mu.Unlock()
			c.out.flush(true)
			return nil
		}
		c.out.mu.Unlock()
		select {
		case <-c.drained:
		case <-time.After(heartbeatMin):
		}
	}
	return c.ctx.Err()
}

// appendFrames appends the frames of updates, or an Alive frame if there are none.
func (w *Watch) appendFrames(b []byte, id uint64, updates []*Update) []byte {
	if len(updates) == 0 {
		return append(b, appendAlive(nil)...)
	}
	for _, u := range updates {
		b = appendFrame(b, func(b []byte) []byte {
			switch {
			case u.Event != nil:
				return wire.AppendEvent(wire.AppendEventFrame(b, id, nil), *u.Event)
			case u.Changes != nil:
				return wire.AppendChanges(wire.AppendChange(b, id, u.Index, nil), u.Changes)
			}
			return wire.AppendProgress(b, wire.Progress{Request: id, Index: u.Index, Seq: u.Seq, ElapsedMs: uint64(max(u.Current.Sub(w.began).Milliseconds(), 0))})
		})
	}
	return b
}

func appendFrame(b []byte, body func([]byte) []byte) []byte {
	b, mark := wire.BeginFrame(b)
	return wire.EndFrame(body(b), mark)
}

// Package logqueue keeps a slow log from blocking a node. A separate goroutine passes the records to
// the real handler, in order. Records are dropped if it falls too far behind or fails.
package logqueue

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// recordsMax and bytesMax bound the records that are queued.
	recordsMax = 4096
	bytesMax   = 4 << 20
	// FlushTimeout is how long Flush waits for the queue to drain.
	FlushTimeout = time.Second
)

// Wrap returns a logger that never blocks. It returns l if that is one already.
func Wrap(l *slog.Logger) *slog.Logger {
	if _, wrapped := l.Handler().(handler); wrapped {
		return l
	}
	return slog.New(handler{l.Handler(), &queue{root: l}})
}

// Flush waits up to FlushTimeout until a logger from Wrap has no more records, and reports whether
// that happened.
func Flush(l *slog.Logger) bool {
	q := l.Handler().(handler).queue
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained == nil {
		return true
	}
	select {
	case <-drained:
		return true
	case <-time.After(FlushTimeout):
		return false
	}
}

type handler struct {
	slog.Handler
	queue *queue
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.queue}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.queue}
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	bytes := len(r.Message)
	r.Attrs(func(a slog.Attr) bool {
		bytes += len(a.Key) + len(a.Value.String())
		return true
	})
	h.queue.push(item{context.WithoutCancel(ctx), h.Handler, r.Clone(), bytes})
	return nil
}

// An item is a call of Handle that has been put off.
type item struct {
	ctx    context.Context
	to     slog.Handler
	record slog.Record
	bytes  int
}

type queue struct {
	root *slog.Logger // receives the report of dropped records

	mu      sync.Mutex
	items   []item
	bytes   int
	dropped int           // records since the last report
	drained chan struct{} // closed when drain ends; nil while it is not running
}

func (q *queue) push(it item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) >= recordsMax || q.bytes+it.bytes > bytesMax {
		q.dropped++
		return
	}
	q.items = append(q.items, it)
	q.bytes += it.bytes
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.drain()
	}
}

// drain handles the queued records until there are none. Once the handler has caught up, it reports
// how many were dropped.
func (q *queue) drain() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) > 0 {
		it := q.items[0]
		q.mu.Unlock()
		err := it.to.Handle(it.ctx, it.record)
		q.mu.Lock()
		q.items[0] = item{}
		q.items = q.items[1:]
		q.bytes -= it.bytes
		if err != nil {
			q.dropped++
		} else if dropped := q.dropped; len(q.items) == 0 && dropped > 0 {
			q.dropped = 0
			q.mu.Unlock()
			q.root.Warn("log lines dropped: the reader fell behind", "lines", dropped)
			q.mu.Lock()
		}
	}
	close(q.drained)
	q.drained = nil
}

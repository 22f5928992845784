package web

import (
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"
)

// An outlet carries a stream's messages to the client. It is the response to the stream's
// own request, or an item of a shared stream.
type outlet interface {
	// send sends one whole message, given in pieces.
	send(pieces ...[]byte) error
	// keepalive sends a comment if the connection has been idle for too long.
	keepalive() error
	// interrupt fails the send in progress, and all later ones. Any goroutine may call
	// it, and it does not block.
	interrupt()
}

// An eventWriter writes a response of server-sent events.
type eventWriter struct {
	w         http.ResponseWriter
	control   *http.ResponseController
	head      bool          // HEAD request
	heartbeat time.Duration // keepalive interval

	begun       bool
	room        int // bytes that may still be written under the current deadline
	flushed     time.Time
	interrupted atomic.Bool
}

func newEventWriter(w http.ResponseWriter, r *http.Request, o *options) *eventWriter {
	return &eventWriter{w: w, control: http.NewResponseController(w), head: r.Method == http.MethodHead, heartbeat: o.heartbeat}
}

var errStreamOver = errors.New("stream closed")

func (e *eventWriter) send(pieces ...[]byte) error {
	if err := e.write(pieces...); err != nil {
		return err
	}
	return e.flush()
}

func (e *eventWriter) keepalive() error {
	if !e.begun || time.Since(e.flushed) <= e.heartbeat-time.Second/2 { // add slack, because it is called only once a second
		return nil
	}
	return e.send([]byte(":\n\n"))
}

func (e *eventWriter) interrupt() {
	e.interrupted.Store(true)
	_ = e.control.SetWriteDeadline(time.Unix(1, 0)) // a deadline in the past aborts a blocked write
}

// write writes part of a message. The client must read at least sendBytes per writeTimeout.
// After a failure, the response may end in the middle of a message, so later writes fail too.
func (e *eventWriter) write(pieces ...[]byte) error {
	if !e.begun {
		if err := e.begin(); err != nil {
			return err
		}
	}
	for _, text := range pieces {
		for len(text) > 0 {
			if e.room == 0 {
				e.room = sendBytes
				_ = e.control.SetWriteDeadline(time.Now().Add(writeTimeout))
			}
			if e.interrupted.Load() {
				return errStreamOver
			}
			n, err := e.w.Write(text[:min(len(text), e.room)])
			if err != nil {
				e.interrupted.Store(true)
				return err
			}
			text, e.room = text[n:], e.room-n
		}
	}
	return nil
}

// begin writes the response's headers and the reconnection delay.
func (e *eventWriter) begin() error {
	h := e.w.Header()
	h.Set("Content-Type", "text/event-stream")
	// A proxy would hold messages back to compress them, and nginx to buffer them.
	h.Set("Cache-Control", "no-store, no-transform")
	h.Set("X-Accel-Buffering", "no")
	h.Set("Preference-Applied", fmt.Sprintf("heartbeat=%.0f", e.heartbeat.Seconds()))
	_ = e.control.SetReadDeadline(time.Time{}) // clear the deadline for the unused request body
	e.begun = true
	if e.head {
		e.interrupted.Store(true)
		return errStreamOver
	}
	return e.write([]byte(reconnectAfter))
}

// flush sends what is buffered.
func (e *eventWriter) flush() error {
	if e.interrupted.Load() {
		return errStreamOver
	}
	err := e.control.Flush()
	_ = e.control.SetWriteDeadline(time.Time{}) // otherwise HTTP/2 resets the idle stream at the deadline
	e.room, e.flushed = 0, time.Now()
	return err
}

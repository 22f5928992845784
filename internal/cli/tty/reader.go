package tty

import (
	"context"
	"io"
	"os"
)

// Stdin is standard input. The line editor, piped scripts and Lua's io.read all share this
// Reader, so that a read abandoned by one of them does not swallow input meant for another.
var Stdin = NewReader(os.Stdin)

// A Reader makes reads of a pipe or terminal cancellable. A cancelled read continues in
// the background, and the next call returns its data. It is safe for concurrent use.
type Reader struct {
	from     io.Reader
	turn     chan struct{} // a semaphore that guards the fields below
	inFlight chan error    // non-nil while a background read may write to r.data
	data     []byte
}

// NewReader returns a Reader that reads from r.
func NewReader(r io.Reader) *Reader { return &Reader{from: r, turn: make(chan struct{}, 1)} }

func (r *Reader) Read(p []byte) (int, error) { return r.ReadUntil(nil, p) }

// ReadUntil is like Read, but returns context.Canceled if done is closed first.
func (r *Reader) ReadUntil(done <-chan struct{}, p []byte) (int, error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-done:
		return 0, context.Canceled
	}
	if r.inFlight == nil && len(r.data) == 0 {
		result, buf := make(chan error, 1), make([]byte, len(p))
		r.inFlight = result
		go func() {
			n, err := r.from.Read(buf)
			r.data = buf[:n]
			result <- err
		}()
	}
	if r.inFlight != nil {
		select {
		case err := <-r.inFlight:
			r.inFlight = nil
			if len(r.data) == 0 {
				return 0, err
			}
		case <-done:
			return 0, context.Canceled
		}
	}
	n := copy(p, r.data)
	r.data = r.data[n:]
	return n, nil
}

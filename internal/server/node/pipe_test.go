package node

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"testing"
	"time"
)

func TestPipeDeliversAllThatPrecedesClose(t *testing.T) {
	a, b := newPipe()
	want := make([]byte, 10*pipeBytesMax+1)
	rand.NewChaCha8([32]byte{}).Read(want)
	go func() {
		defer a.Close()
		if _, err := a.Write(want[a.WriteNow(want[:100]):]); err != nil {
			t.Error(err)
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d of %d bytes, %v", len(got), len(want), err)
	}
}

func TestPipeIsBounded(t *testing.T) {
	a, _ := newPipe()
	if n := a.WriteNow(make([]byte, pipeBytesMax-1)); n != pipeBytesMax-1 {
		t.Fatalf("an empty pipe took %d bytes", n)
	}
	if n := a.WriteNow([]byte("ab")); n != 0 {
		t.Errorf("WriteNow wrote %d bytes of 2 with room for 1", n)
	}
	a.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
	if n, err := a.Write([]byte("ab")); n > 1 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Write: %d bytes, %v", n, err)
	}
}

func TestPipeWakesBlockedCallers(t *testing.T) {
	for name, c := range map[string]struct {
		unblock     func(own, other pipeEnd) error
		read, write error
	}{
		"own end closes":   {func(own, _ pipeEnd) error { return own.Close() }, io.ErrClosedPipe, io.ErrClosedPipe},
		"other end closes": {func(_, other pipeEnd) error { return other.Close() }, io.EOF, io.ErrClosedPipe},
		"deadline is set":  {func(own, _ pipeEnd) error { return own.SetDeadline(time.Now()) }, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded},
	} {
		own, other := newPipe()
		read, write := make(chan error), make(chan error)
		go func() { _, err := own.Read(make([]byte, 1)); read <- err }()
		go func() { _, err := own.Write(make([]byte, 3*pipeBytesMax)); write <- err }()
		other.Read(make([]byte, 1)) // returns once the Write above has begun
		c.unblock(own, other)
		if r, w := <-read, <-write; r != c.read || w != c.write {
			t.Errorf("%s: Read: %v, Write: %v", name, r, w)
		}
	}
}

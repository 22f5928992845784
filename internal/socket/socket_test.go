package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"testing"
	"time"
)

func tcpPair(t *testing.T) (ours, theirs *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if ours, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err == nil {
		theirs, err = l.AcceptTCP()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ours.Close(); theirs.Close() })
	return ours, theirs
}

func TestCarriesMoreThanItsBuffers(t *testing.T) {
	a, b := tcpPair(t)
	sent := bytes.Repeat([]byte("0123456789abc"), 2<<20)
	go func() {
		defer a.Close()
		from, n := Wrap(a), 0
		if w, ok := from.(PartialWriter); ok {
			n = w.WriteSome(sent)
		}
		if more, err := from.Write(sent[n:]); n+more != len(sent) || err != nil {
			t.Errorf("wrote %d + %d bytes: %v", n, more, err)
		}
	}()
	if got, err := io.ReadAll(Wrap(b)); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("read %d of %d bytes: %v", len(got), len(sent), err)
	}
}

func TestReadsAndWritesDoNotAllocate(t *testing.T) {
	a, b := tcpPair(t)
	from, to, buf := Wrap(a), Wrap(b), make([]byte, 1)
	allocs := testing.AllocsPerRun(100, func() {
		_, writeErr := from.Write(buf)
		if _, err := to.Read(buf); err != nil || writeErr != nil {
			t.Fatal(writeErr, err)
		}
	})
	if allocs > 0 {
		t.Errorf("%v allocations for a write and a read", allocs)
	}
}

// A wrapped connection must return the same errors as a plain TCP connection, because net/http and
// the client's error messages depend on their type and text.
func TestFailsLikeTCP(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("Wrap changes nothing here")
	}
	for name, breaks := range map[string]func(ours, theirs *net.TCPConn){
		"closed":   func(ours, _ *net.TCPConn) { ours.Close() },
		"deadline": func(ours, _ *net.TCPConn) { ours.SetDeadline(time.Now().Add(20 * time.Millisecond)) },
		"reset":    func(_, theirs *net.TCPConn) { theirs.SetLinger(0); theirs.Close() },
	} {
		outcome := func(wrap func(net.Conn) net.Conn) (causes [2]string) {
			ours, theirs := tcpPair(t)
			conn := wrap(ours)
			breaks(ours, theirs)
			for i, op := range []func([]byte) (int, error){conn.Read, conn.Write} {
				_, err := op(make([]byte, 1))
				e, ok := errors.AsType[*net.OpError](err)
				if !ok || os.IsTimeout(err) != (name == "deadline") {
					t.Fatalf("%s: %#v", name, err)
				}
				causes[i] = e.Op + " " + e.Net + ": " + e.Err.Error()
			}
			return causes
		}
		if got, want := outcome(Wrap), outcome(func(c net.Conn) net.Conn { return c }); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

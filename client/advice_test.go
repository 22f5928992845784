package client

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A check that can't read the catalog is retried by later calls. If it keeps failing, the client
// warns once and stops making extra requests.
func TestFailedCallCheck(t *testing.T) {
	var reads atomic.Int64
	addr := startFakeNode(t, &wiretest.Node{}, nil, func(c *wiretest.Conn, r wire.Request, b []byte) []byte {
		if r.Op == wire.OpQuery {
			reads.Add(1)
			return answerCode(b, r, CodeOverloaded, "busy")
		}
		return echo(c, r, b)
	})
	warnings := make(chan string, 100)
	c, err := Dial(t.Context(), Config{Addrs: []string{addr}, Timeout: wiretest.Patience, OnWarning: func(text string) { warnings <- text }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	call := func() {
		if _, err := c.Call(t.Context(), "counter", "inc", 1); err != nil {
			t.Fatal(err)
		}
	}
	for calls := 0; len(warnings) == 0; calls++ {
		if call(); calls == 10_000 {
			t.Fatalf("no warning after %d reads", reads.Load())
		}
	}
	call()
	if got := <-warnings; !strings.Contains(got, "counter:inc could not be checked") || reads.Load() != 11 {
		t.Errorf("got %q after %d reads", got, reads.Load())
	}
}

// Watch checks its call before the cluster has accepted the names, so they may have any length.
func TestCallCheckKeepsNoLongNames(t *testing.T) {
	var a adviser
	long := strings.Repeat("x", 1<<20)
	if a.isFirstCall(callForm{method: long}, "counter") || a.isFirstCall(callForm{method: "inc"}, long) {
		t.Error("a name of 1 MiB was recorded")
	}
}

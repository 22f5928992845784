package lab

import (
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// callAfter lets a client be idle and then make a call. It reports whether that was in a new session.
func callAfter(t *testing.T, c *Client, idle time.Duration) (replaced bool) {
	t.Helper()
	session := c.session
	awake := false
	c.w.Alarm(idle, func() { awake = true })
	for !awake {
		c.w.SkipIdle()
		c.w.Step()
	}
	must(t, c, wire.OpPropose, inc())
	return c.session != session
}

// A simulated client replaces an idle session when a real one would.
func TestIdleSessionIsReplaced(t *testing.T) {
	for _, test := range []struct{ ttl, kept, replaced time.Duration }{
		{time.Hour, 54 * time.Minute, 56 * time.Minute},
		{24 * time.Hour, 23 * time.Hour, 24*time.Hour - 4*time.Minute},
		{time.Minute, 25 * time.Second, 35 * time.Second},
	} {
		w := newCounterCluster(t, 1, nil)
		must(t, w.NewClient("admin"), wire.OpPropose, command.AppendSetting(nil, 0, 0, "session_ttl", test.ttl.Seconds()))
		c := w.NewClient("c")
		must(t, c, wire.OpPropose, inc())
		if callAfter(t, c, test.kept) {
			t.Errorf("with a ttl of %v, the session was replaced after %v", test.ttl, test.kept)
		}
		if !callAfter(t, c, test.replaced) {
			t.Errorf("with a ttl of %v, the session was kept for %v", test.ttl, test.replaced)
		}
	}
}

// After an unknown outcome, the session stays until a later call has run in it.
func TestGivenUpCallKeepsItsSession(t *testing.T) {
	w := newCounterCluster(t, 1, nil)
	c := w.NewClient("c")
	must(t, c, wire.OpPropose, inc())
	c.Do(wire.OpPropose, wire.Linearizable, time.Nanosecond, inc(), func(command.Result, error) {})
	if callAfter(t, c, 57*time.Minute) {
		t.Error("the session was replaced before a later call had run in it")
	}
	if !callAfter(t, c, 57*time.Minute) {
		t.Error("the session was kept although no call could still run")
	}
}

// A client's views share one session, whichever of them has opened it. Were it bound to that name, each
// change of name would replace it, and a lost response would leave the outcome unknown.
func TestViewsShareASession(t *testing.T) {
	c := newCounterCluster(t, 1, nil).NewClient("c")
	must(t, c.As("ann"), wire.OpPropose, inc())
	if callAfter(t, c.As("bob"), time.Second) {
		t.Error("the session was replaced for a call in another name")
	}
}

package shell

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
)

// renewalSpy is a client that records which methods are called in the mode wire.Renewal. That mode
// is meant for lease renewals, and bypasses the client session that prevents duplicate calls.
type renewalSpy struct {
	*client.Client
	methods []string
}

func (c *renewalSpy) Do(op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error)) {
	for _, method := range []string{"acquire", "prolong", "release", "configure"} {
		if mode == wire.Renewal && bytes.Contains(payload, []byte(method)) {
			c.methods = append(c.methods, method)
		}
	}
	c.Client.Do(op, mode, timeout, payload, done)
}

// A lease renewal bypasses the client session, so it may execute twice. An ordinary call must
// therefore never be sent as a renewal.
//
// The script makes two ordinary calls that could be mistaken for renewals. The first is in the
// callback that runs when a renewal finds that the lock was lost. The second is in a timer
// callback, for which the shell may reuse the task that sent the renewal.
func TestOnlyRenewalsBypassTheSession(t *testing.T) {
	effort.Long(t)
	c := &renewalSpy{Client: newLibraryClient(t)}
	out := shelltest.NewBuffer()
	s := New(Config{Cluster: c, Out: out, Err: out})
	defer s.Close()
	err := s.Input(t.Context(), "input", 1, `
		local notified = false
		lock:hold("a", "ann", 4, function() semaphore:configure("s", 1) notified = true end)
		lock:release("a", "ann")
		while not notified do sleep(0.01) end
		local fired = false
		after(0, function() semaphore:configure("s", 2) fired = true end)
		while not fired do sleep(0.01) end`)
	if got := slices.Compact(c.methods); err != nil || !slices.Equal(got, []string{"prolong"}) {
		t.Errorf("got the renewals %v and %v", got, err)
	}
}

func TestCampaignReportsDroppedObject(t *testing.T) {
	effort.Long(t)
	c, out := newLibraryClient(t), shelltest.NewBuffer()
	s := New(Config{Cluster: c, Out: out, Err: out, KeepGoing: true})
	defer s.Close()
	if err := s.Input(t.Context(), "input", 1, `election:stand("o", "a", 3600) h = election:campaign("o", "b")`); err != nil {
		t.Fatal(err)
	}
	if err := c.Drop(t.Context(), "election"); err != nil {
		t.Fatal(err)
	}
	err := s.Input(t.Context(), "input", 1, `while not h.problem do sleep(0.01) end`)
	if got := out.Take(); err != nil || !strings.Contains(got, "not_found") {
		t.Errorf("printed %q, and got %v", got, err)
	}
}

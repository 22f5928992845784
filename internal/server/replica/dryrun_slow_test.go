package replica

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

const slowScript = "local A = object 'a' function A:init() for _ = 1, 150000 do end end"

// A stoppingHost stops each trial with its error.
type stoppingHost struct{ err error }

func (h stoppingHost) Pace(raft.Index, bool) error { return h.err }

func (stoppingHost) Lend(int) error { return nil }

func (d *slowDeploy) stop(reason error) {
	run := d.leader.unlinted[len(d.leader.unlinted)-1]
	run.Lint(stoppingHost{reason})
	d.leader.r.Tried(run)
	d.c.settle()
}

// A deploy whose fork lacks memory is tried on the applier, with all its checks. A dry run is refused instead.
func TestTrialWithoutMemory(t *testing.T) {
	noMemory := errors.New("no memory")
	for source, succeeds := range map[string]bool{slowScript: true, slowScript + " function A.query:get() return amuont end": false} {
		d := newSlowDeploy(t, source)
		request := d.attempt(1, 0)
		d.stop(noMemory)
		d.stop(noMemory) // the second trial has no fork to stop
		d.want(request, succeeds, 2)
	}

	d := newSlowDeploy(t, slowScript)
	d.c.request(d.leader.id, wire.Request{Op: wire.OpCheck, Mode: wire.Stale, Payload: d.payload})
	d.stop(noMemory)
	if res := d.leader.responses[d.c.lastRequestID]; res.Code == command.CodeOK || res.Message != noMemory.Error() {
		t.Errorf("the dry run returned %+v, want the host's error", res)
	}
}

// A deploy's trial lasts while its client retries, and is abandoned soon after the last attempt has timed out.
func TestTrialIsAbandonedAfterTheLastRetry(t *testing.T) {
	d := newSlowDeploy(t, slowScript)
	abandonedAfter := func(seconds int) bool {
		for range seconds * ticksPerSecond {
			d.c.tickN(1)
			if d.leader.r.AbandonedDryRun() != 0 {
				return true
			}
		}
		return false
	}
	for attempt := range 3 {
		d.attempt(1, 0)
		if abandonedAfter(2) {
			t.Fatalf("the trial was abandoned within two seconds of attempt %d", attempt)
		}
	}
	if !abandonedAfter(2) {
		t.Fatal("the trial was not abandoned")
	}
	d.stop(ErrAbandoned)
	if queue := d.leader.r.dryRuns.queue; len(queue) != 0 {
		t.Errorf("%d dry runs remain", len(queue))
	}

	// The cancellation is no verdict, neither for a later retry nor for one that has arrived meanwhile.
	retry := d.attempt(1, 0)
	d.stop(ErrAbandoned)
	d.finish()
	d.want(retry, true, 3)
}

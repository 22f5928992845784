package replica

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

func holdRequest(id uint64) wire.Request {
	return wire.Request{ID: id, Op: wire.OpHold, Payload: wire.AppendHold(nil, wire.Hold{Session: 7})}
}

// The response to a hold waits until the earlier calls are applied. The hold then ends before its
// queue is full, and the calls enter the log in the order of their arrival.
func TestHoldGivesWayToAFillingQueue(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.r.Submit(o, holdRequest(1))
	o.wantResponses()
	o.r.Done(Done{Applied: Applied{Index: o.r.Commit()}})
	o.wantResponses("1 ok")

	o.r.budget.Queues = 1 // leaves the minimum, BatchBytesMax
	last := o.r.Status().LastIndex
	id := uint64(2)
	for ; o.r.Status().LastIndex == last && id < 1000; id++ {
		o.submit(id, 10_000, command.AppendCall(nil, 0, id, "o", "m", codec.AppendString(codec.AppendArrayLen(nil, 1), strings.Repeat("x", 10<<10))))
		o.processOutput()
	}
	o.wantResponses()
	o.ackAll(2)
	ids := o.committedRequestIDs()
	if len(ids) < 10 || len(ids) != int(id-2) {
		t.Fatalf("%d of %d calls were committed", len(ids), id-2)
	}
	for i, got := range ids {
		if got != uint64(i+2) {
			t.Fatalf("the calls were committed in the order %v", ids)
		}
	}
}

// A hold that arrives just as another ends is refused until the delayed calls are in the log.
func TestHoldDelaysNoCallTwice(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.r.Done(Done{Applied: Applied{Index: o.r.Commit()}})
	ask := func(id uint64, h wire.Hold) {
		o.r.Submit(o, wire.Request{ID: id, Op: wire.OpHold, Payload: wire.AppendHold(nil, h)})
	}
	ask(1, wire.Hold{Session: 7})
	o.submit(2, 10_000, command.AppendCall(nil, 0, 2, "o", "m", codec.AppendArrayLen(nil, 0)))
	o.processOutput()
	o.wantResponses("1 ok")

	ask(3, wire.Hold{Session: 7, Release: true})
	ask(4, wire.Hold{Session: 8})
	o.wantResponses("3 ok", "4 overloaded")

	o.processOutput()
	ask(5, wire.Hold{Session: 8})
	o.wantResponses()
	if !o.r.standsStill() {
		t.Error("the second hold has not begun")
	}
}

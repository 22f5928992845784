package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func TestRebase(t *testing.T) {
	for _, r := range []*rig{newRigV1(t), newRig(t)} {
		r.mustDeploy("b.lua", `local B = object "b"
function B.replicated:ring() emit("ring") return after(60, "ring") end`)
		session := r.openSession()
		r.apply(sessionCall(session, 1, 0, "b", "ring"), sessionCall(session, 2, 0, "b", "ring"))
		before := r.m.Index()
		if err := r.m.Rebase(1000); err != nil {
			t.Fatal(err)
		}
		r.m = restored(t, r.m)
		if res := r.apply(sessionCall(session, 2, 0, "b", "ring"))[0]; res.Code != command.CodeSession || res.Index != uint64(before)+1001 {
			t.Errorf("old session at index %d: %s", res.Index, show(res))
		}
		r.expect("timer id", show(r.call("b", "ring")), "1003")

		for _, h := range r.m.Memory().Holders {
			if h.Shed != 0 {
				t.Errorf("%s: %d items count as evicted", h.Name, h.Shed)
			}
		}

		v := r.m.Publish()
		// After Rebase, the state belongs to a new cluster, so a subscriber must not be able to
		// resume from an event number that the old cluster issued. This state has only two events,
		// but higher numbers must be rejected too, because the old cluster may have kept running
		// after this state was backed up.
		for seq := range uint64(10) {
			if _, complete := v.EventsAfter(seq, 10); complete {
				t.Errorf("the old cursor %d is accepted", seq)
			}
		}
		if events, complete := v.EventsFrom(before+1, 10); !complete || len(events) != 1 || events[0].Seq != 1003 {
			t.Errorf("after the restored index: %v, %v", events, complete)
		}
		if events, complete := v.EventsFrom(1, 10); !complete || len(events) != 3 {
			t.Errorf("all events: %v, %v", events, complete)
		}
		if _, complete := v.EventsFrom(before+2, 10); complete {
			t.Error("a cursor at a lost index is accepted")
		}
		v.Release()
	}
}

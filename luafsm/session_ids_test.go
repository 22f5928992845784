package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func TestChosenSession(t *testing.T) {
	const id = 1<<52 + 7
	r, _ := sessionRig(t)
	open := command.AppendOpenChosen(nil, id, uint64(r.m.Index()))
	call := sessionCall(id, 1, 0, "t", "inc")
	for range 2 {
		res := r.apply(open, call)
		if command.OpenedSession(res[0]) != id || show(res[1]) != "1" {
			t.Fatalf("open: %s, call: %s", show(res[0]), show(res[1]))
		}
	}

	// End the session by lowering the session limit to 1 and opening a second session. A delayed
	// retry of the original open command must not revive the evicted session, or the call would run
	// again.
	r.apply(command.AppendSetting(nil, 0, 0, "sessions", 1))
	r.openSession()
	for i, res := range r.apply(open, call) {
		if res.Code != command.CodeSession {
			t.Errorf("command %d after the session ended: %s", i, show(res))
		}
	}
	if n := r.counterValue(); n != "1" {
		t.Errorf("the call ran %s times", n)
	}

	if res := r.apply(command.AppendOpenChosen(nil, 99, uint64(r.m.Index())))[0]; command.OpenedSession(res) != 99 {
		t.Errorf("a later choice: %s", show(res))
	}
	if res := r.apply(command.AppendOpenChosen(nil, 1<<53, uint64(r.m.Index())))[0]; res.Code != command.CodeBadArgument {
		t.Errorf("an id that no number can hold: %s", show(res))
	}
}

func TestVersion1IgnoresChosenSessionID(t *testing.T) {
	r := newRigV1(t)
	if res := r.apply(command.AppendOpenChosen(nil, 99, 1))[0]; command.OpenedSession(res) != res.Index {
		t.Errorf("session %d opened at index %d", command.OpenedSession(res), res.Index)
	}
}

package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func TestOrderedSession(t *testing.T) {
	for version, r := range map[int]*rig{1: newRigV1(t), 2: newRig(t)} {
		r.mustDeploy("t.lua", sessionScript)
		opened := r.apply(command.AppendOpenOrdered(nil))[0]
		if command.OpenedOrdered(opened) != (version == 2) {
			t.Fatalf("version %d: %s", version, show(opened))
		}
		id := command.OpenedSession(opened)
		for _, step := range []struct {
			serial        uint64
			method        string
			wantIfOrdered command.Code
		}{
			{2, "inc", command.CodeOverloaded}, // rejected, because call 1 has not arrived yet
			{1, "inc", command.CodeOK},
			{2, "inc", command.CodeOK},
			{1, "inc", command.CodeOK}, // a retry of call 1 is still accepted
			{3, "fail", command.CodeScript},
			{4, "inc", command.CodeOverloaded},
			{3, "fail", command.CodeScript},
		} {
			want := step.wantIfOrdered
			if version == 1 && want == command.CodeOverloaded {
				want = command.CodeOK
			}
			if res := r.apply(sessionCall(id, step.serial, 0, "t", step.method))[0]; res.Code != want {
				t.Errorf("version %d, call %d: %s, want %v", version, step.serial, show(res), want)
			}
		}
	}
}

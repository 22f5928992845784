package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// pastedScript has a non-breaking space wherever it shows a tilde.
var pastedScript = strings.ReplaceAll(`local S = object("seats", {strict = true})
---@alias~Row
---|~"front~row"
---|~"back"

---~Books~seats.
---~@param~n~integer~how~many
---@param~row?~Row
function S.replicated:book(n, row) return "a~b" end
`, "~", "\u00a0")

// Annotations are read with non-breaking spaces too, while strings and literal types keep theirs.
func TestAnnotationsWithNonBreakingSpaces(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("seats.lua", pastedScript)
	for range 2 {
		r.expect("a right call", show(r.call("seats", "book", 3, "front\u00a0row")), "a\u00a0b")
		for _, wrong := range [][]any{{"three"}, {3, "front row"}} {
			if res := r.call("seats", "book", wrong...); res.Code != command.CodeBadArgument {
				t.Errorf("%q: got %s, expected a rejection", wrong, show(res))
			}
		}
		r.m = restored(t, r.m)
	}
	if about := string(r.query(command.AppendDescribe(nil)).Values); !strings.Contains(about, "@param n integer") {
		t.Errorf("clients can't read the annotation in %q", about)
	}
}

// A script that version 7 has deployed ignores such annotations until its source changes.
func TestDeployedScriptsKeepTheirSpaces(t *testing.T) {
	r := rigAt(t, 7)
	r.mustDeploy("seats.lua", pastedScript)
	r.cmd(command.AppendUpgrade(nil, 8))
	r.mustDeploy("other.lua", `object "other"`)
	r.m = restored(t, r.m)
	r.expect("before its next deploy", show(r.call("seats", "book", "three")), "a\u00a0b")
	r.mustDeploy("seats.lua", pastedScript+"\n")
	if res := r.call("seats", "book", "three"); res.Code != command.CodeBadArgument {
		t.Errorf("after its next deploy: got %s, expected a rejection", show(res))
	}
}

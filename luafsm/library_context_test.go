package luafsm

import (
	"regexp"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

const callerScript = `local W = object "who"
function W.replicated:id()
  assert(caller() == caller())
  return (caller())
end
function W.replicated:arm() after(0, "ring") end
function W.replicated:ring() self.rang = caller() or "nobody" end
function W.query:reader() return (caller()) end`

func callerIn(session uint64) []byte { return command.AppendCall(nil, session, 0, "who", "id", nil) }

// Scripts store "owner = caller()", so the visitors for whom one client acts must not share that value.
func TestEachNameHasItsOwnCaller(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("who.lua", callerScript)
	isID := regexp.MustCompile(`^[0-9a-f]{16}$`)
	seen := map[string]bool{"000000000000002a": true}
	for _, session := range []uint64{0, 42, 43} { // an HTTP request may have no session
		for _, name := range []string{"shop:ann", "shop:bob"} {
			id := r.applyOnBehalfOf("", name, callerIn(session))
			if !isID.MatchString(id) || seen[id] {
				t.Errorf("%s in session %d is %q; want 16 hex digits that nobody else has", name, session, id)
			}
			seen[id] = true
			r.expect("the same caller again", r.applyOnBehalfOf("", name, callerIn(session)), id)
		}
	}
	r.expect("the start of the SHA-256", r.applyOnBehalfOf("", "shop:ann", callerIn(42)), "d932ecfbe5498105")
	r.expect("the client itself", r.cmd(callerIn(42)), "000000000000002a")
	r.expect("no session and no name", r.cmd(callerIn(0)), "nil")

	r.applyOnBehalfOf("", "shop:ann", command.AppendCall(nil, 42, 0, "who", "arm", nil))
	r.expect("a query", show(r.query(command.AppendQuery(nil, "who", "reader", nil))), "nil")
	r.tick()
	r.expect("a timer", r.exec(`return who.rang`), "nobody")
}

func TestNamesShareTheCallerInVersion15(t *testing.T) {
	r := rigAt(t, 15)
	r.mustDeploy("who.lua", callerScript)
	r.expect("in a session", r.applyOnBehalfOf("", "shop:ann", callerIn(42)), "000000000000002a")
	r.expect("without one", r.applyOnBehalfOf("", "shop:ann", callerIn(0)), "nil")
}

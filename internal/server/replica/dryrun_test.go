package replica

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Calls continue while a deploy is with the linter. A second deploy waits for its turn.
func TestCallsPassTheLinter(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	leader := c.leader()
	leader.slowLint = true
	var ids []uint64
	for _, source := range []string{"object 'first'", "object 'second'"} {
		c.request(leader.id, wire.Request{Op: wire.OpDeploy, Payload: command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "a.lua", Source: source}})})
		ids = append(ids, c.lastRequestID)
	}
	for i, id := range ids {
		c.inc(leader.id)
		if _, answered := leader.responses[id]; answered || len(leader.unlinted) != i+1 {
			t.Fatalf("deploy %d: answered is %v, and the linter has got %d", i, answered, len(leader.unlinted))
		}
		d := leader.unlinted[i]
		d.Lint()
		leader.r.Tried(d)
		c.settle()
		if res, answered := leader.responses[id]; !answered || res.Code != command.CodeOK {
			t.Fatalf("deploy %d: got %+v", i, res)
		}
	}
	c.wantCounter(leader.id, wire.Linearizable, 2)
}

package rehearsal

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// meterScript takes a version and the body of migrate.
const meterScript = `local M = object("meter", {version = %d})
function M:init() self.runs, self.due = 0, now() + 1 after(1, "tick") end
function M.replicated:tick() self.runs, self.due = self.runs + 1, self.due + 1 after(self.due - now(), "tick") end
function M:migrate() %s end`

// The cluster is older than the job, which must not begin any earlier in the replay.
func TestPeriodicJobBeginsAtItsDeploy(t *testing.T) {
	meter := func(version int, migrate string) command.Script {
		return command.Script{Name: "meter.lua", Source: fmt.Sprintf(meterScript, version, migrate)}
	}
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	before := w.Deploy(historytest.BuiltIn(t, "counter"))
	w.Clock += 60_500
	w.Deploy(meter(1, ""))
	var last uint64
	for range 5 {
		last = w.Commit(tick)
	}
	for _, from := range []uint64{0, before} {
		for migrate, differs := range map[string]bool{"": false, "self.runs = 0": true} {
			r, err := open(t, "n1", fs).Rehearse(t.Context(), []command.Script{meter(2, migrate)}, from, last)
			if err != nil {
				t.Fatal(err)
			}
			if g := r.Migration; (len(g.Differences) > 0) != differs || len(g.Shared) > 0 {
				t.Errorf("from %d with %q: got the differences %q and the shared objects %q, want a difference: %v", from, migrate, g.Differences, g.Shared, differs)
			}
			if r.Calls() != 5 || len(r.Methods[0].Differences) > 0 {
				t.Errorf("from %d with %q: got %d calls, want 5 without differences", from, migrate, r.Calls())
			}
		}
	}
}

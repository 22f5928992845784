package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// readOnly runs a chunk as a query.
func (r *rig) readOnly(source string) string {
	return show(r.query(command.AppendExecQuery(nil, command.ExecReadOnly, source, nil)))
}

// Only a read-only chunk may see a half-migrated object, and only once the migration has halted. All other uses
// fail as before, and say that it has halted. A replicated text changes only with machine version 11.
func TestHaltedObject(t *testing.T) {
	const running = "inv is unavailable until its migration to version 2 has finished; see 'syncsh status'"
	const halted = "inv is unavailable until its migration to version 2 has finished, but that migration has halted; see 'syncsh status'"
	const rows = "return inv.rows[20].n, inv.rows[21].n"
	for _, c := range []struct {
		r                  *rig
		replicated, advice string
	}{
		{rigBeforeCounts(t), running, "stepwise and migrate; or drop inv"},
		{newRig(t), halted, "to resume it, correct migrate and deploy that version again"},
	} {
		r := c.r
		expectUnavailable := func(what, got, want string) {
			t.Helper()
			if !strings.HasPrefix(got, "overloaded: ") || !strings.HasSuffix(got, want) {
				t.Errorf("version %d, %s: got %q, want %q", r.m.Version(), what, got, want)
			}
		}
		r.mustDeploy("inv.lua", inventoryScript(1, 0))
		r.mustDeploy("shop.lua", `local S = object "shop" function S.query:sum() return inv.rows[1].n end`)
		r.mustDeploy("inv.lua", inventoryScript(2, 25))
		expectUnavailable("a read-only chunk before the halt", r.readOnly(rows), running)
		expectUnavailable("a call before the halt", show(r.call("inv", "ring")), running)

		r.finishMigrations()
		r.expect("a read-only chunk", r.readOnly(rows), "2 1")
		expectUnavailable("a query", r.sum("inv"), halted)
		expectUnavailable("another object's query", r.sum("shop"), halted)
		expectUnavailable("a field", r.field("inv", "rows"), halted)
		expectUnavailable("a call", show(r.call("inv", "ring")), c.replicated)
		expectUnavailable("a chunk", r.exec(rows), c.replicated)
		expectUnavailable("a query in a chunk", r.exec("return shop:sum()"), c.replicated)
		if got := string(r.query(command.AppendExecQuery(nil, command.ExecDryRun, rows, nil)).Values); !strings.Contains(got, c.replicated) {
			t.Errorf("version %d, a chunk's dry run: got %q, want %q", r.m.Version(), got, c.replicated)
		}

		rollback := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "inv.lua", Source: inventoryScript(1, 0)}})
		if got := r.cmd(rollback); !strings.HasSuffix(got, c.advice) {
			t.Errorf("version %d, a rollback: got %q, want %q", r.m.Version(), got, c.advice)
		}
		if got := string(r.m.DryRun(rollback, 0, nil)); strings.Contains(got, "drop") || !strings.Contains(got, "has halted") {
			t.Errorf("version %d, a rollback's dry run: got %q, want the halt and no drop", r.m.Version(), got)
		}
		r.mustDeploy("inv.lua", inventoryScript(2, 0))
		r.finishMigrations()
		r.expect("after following the advice", r.sum("inv"), "90 0")
	}
}

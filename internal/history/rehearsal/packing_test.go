package rehearsal

import (
	"fmt"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// Unless memory is plentiful, a migration is rehearsed on packed states, so that their copies share the rows. Other
// calls are quicker on an unpacked one.
func TestOnlyMigrationsAreReplayedPacked(t *testing.T) {
	const rows = 5000
	shop := func(version int) []command.Script {
		return []command.Script{{Name: "shop.lua", Source: fmt.Sprintf(`local S = object("shop", {version = %d})
function S:init() self.rows = {} end
function S.replicated:fill(n)
  for i = #self.rows + 1, #self.rows + n do self.rows[i] = {cents = i, owner = "user" .. i, tags = {"new"}} end
end
function S:migrate() for _, row in ipairs(self.rows) do row.cents = 0 end end`, version)}}
	}
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(shop(1)...)
	var last uint64
	for range 5 {
		last = w.Commit(historytest.Call("shop", "fill", rows/5))
	}
	p := open(t, "n1", fs)
	p.frugal = true

	migration, err := p.rehearse(t.Context(), shop(2), period{Interval: p.Interval(0, last)})
	w.Must(err)
	if weight := migration.machine.Weight(); weight > w.Machine.Weight()/2 {
		t.Errorf("a migration's replay weighs %d, and the unpacked state %d", weight, w.Machine.Weight())
	}
	want := []Loss{{Object: "shop", Removal: Removal{"shop.rows[*].cents", rows, "value"}, Witnessed: true, Before: 3 * rows, After: 3 * rows, Replayed: 3 * rows}}
	if got := migration.Migration.Losses; !slices.Equal(got, want) || migration.Sampled != 5 {
		t.Errorf("got the losses %+v and %d sampled calls, want %+v and 5", got, migration.Sampled, want)
	}

	inPlace, err := p.rehearse(t.Context(), shop(1), period{Interval: p.Interval(0, last)})
	w.Must(err)
	if weight := inPlace.machine.Weight(); weight != w.Machine.Weight() {
		t.Errorf("a replay in place weighs %d, and the unpacked state %d", weight, w.Machine.Weight())
	}
}

// The sampled calls continue from a late state of the replay, unless one of them precedes that state.
func TestSampleFindsFailuresBeforeAndAfterTheLateState(t *testing.T) {
	box := func(version int, field string) []command.Script {
		return []command.Script{{Name: "box.lua", Source: fmt.Sprintf(`local B = object("box", {version = %d})
function B:init() self.rows = {} end
function B:migrate() end
function B.replicated:put(i) self.rows[i] = {%[2]s = i} end
function B.replicated:take(i) local n = self.rows[i].%[2]s + 0 self.rows[i] = nil return n end
function B.replicated:wait() end`, version, field)}}
	}
	for _, laterCalls := range []int{0, 300} {
		fs := persist.NewMemFS()
		w := historytest.NewNode(t, "n1", fs)
		w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
		w.Deploy(box(1, "old")...)
		var last uint64
		for i := range 400 {
			last = w.Commit(historytest.Call("box", "put", i), historytest.Call("box", "take", i))
		}
		for range laterCalls {
			last = w.Commit(historytest.Call("box", "wait"))
		}
		r, err := open(t, "n1", fs).Rehearse(t.Context(), box(2, "new"), 0, last)
		w.Must(err)
		if take := r.Methods[1]; take.Name != "box:take" || take.Failures() != sampledCallsMax {
			t.Errorf("with %d later calls: %s has %d failures, want %d of box:take", laterCalls, take.Name, take.Failures(), sampledCallsMax)
		}
	}
}

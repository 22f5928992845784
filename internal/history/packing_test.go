package history

import (
	"fmt"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// A migration is rehearsed on packed states, so that their copies share the rows. Other calls are quicker on an
// unpacked one.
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
	w := newFakeNode(t, "n1", fs)
	w.commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.deploy(shop(1)...)
	var last uint64
	for range 5 {
		last = w.commit(call("shop", "fill", rows/5))
	}
	p := open(t, "n1", fs)

	migration, err := p.rehearse(t.Context(), shop(2), period{to: last})
	w.must(err)
	if weight := migration.machine.Weight(); weight > w.m.Weight()/2 {
		t.Errorf("a migration's replay weighs %d, and the unpacked state %d", weight, w.m.Weight())
	}
	want := []Loss{{Object: "shop", Removal: Removal{"shop.rows[*].cents", rows, "value"}, Witnessed: true, Before: 3 * rows, After: 3 * rows, Replayed: 3 * rows}}
	if got := migration.Migration.Losses; !slices.Equal(got, want) || migration.Sampled != 5 {
		t.Errorf("got the losses %+v and %d sampled calls, want %+v and 5", got, migration.Sampled, want)
	}

	inPlace, err := p.rehearse(t.Context(), shop(1), period{to: last})
	w.must(err)
	if weight := inPlace.machine.Weight(); weight != w.m.Weight() {
		t.Errorf("a replay in place weighs %d, and the unpacked state %d", weight, w.m.Weight())
	}
}

package rehearsal

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// till returns a script that relies on the rules of machine version 14. It takes a string for an integer, and reverts
// a declined payment by hand.
func till(version int, more string) command.Script {
	return command.Script{Name: "till.lua", Source: fmt.Sprintf(`local Till = object("till", {version = %d})
function Till:init() self.cash = 100 end
function Till:migrate() end
---@param n integer
function Till.replicated:add(n) self.cash = self.cash + n end
local function pay(self, n) self.cash = self.cash - n error("declined") end
function Till.replicated:spend(n)
  if not pcall(pay, self, n) then self.cash = self.cash + n end
  return self.cash
end
%s`, version, more)}
}

// differencesOf lists those of a rehearsal, as in "till:add fails now".
func differencesOf(r *Rehearsal) string {
	var found []string
	for _, m := range r.Methods {
		for _, d := range m.Differences {
			found = append(found, m.Name+" "+string(d.Kind))
		}
	}
	return strings.Join(slices.Compact(found), ", ")
}

// Calls that were logged before an upgrade run under the rules that the deploy of the rehearsed scripts will get.
func TestRehearsalFollowsTheRulesOfTheDeploy(t *testing.T) {
	const both = "till:add fails now, till:spend other result"
	other := command.Script{Name: "other.lua", Source: `object "other"`}
	for _, c := range []struct {
		name       string
		upgrade    bool
		later      []command.Script // deployed after the calls
		endsBefore bool             // the rehearsal ends before the upgrade
		rehearsed  []command.Script
		want       string
	}{
		{name: "an edited script", upgrade: true, rehearsed: []command.Script{till(1, "-- edited")}, want: both},
		{name: "an unchanged script", upgrade: true, rehearsed: []command.Script{till(1, "")}, want: both},
		{name: "an unchanged script beside an edited one", upgrade: true, rehearsed: []command.Script{till(1, ""), {Name: other.Name, Source: other.Source + " -- edited"}}, want: both},
		{name: "a migration", upgrade: true, rehearsed: []command.Script{till(2, "")}, want: both},
		{name: "a period before the upgrade", upgrade: true, endsBefore: true, rehearsed: []command.Script{till(1, "-- edited")}, want: both},
		{name: "the previous source", upgrade: true, later: []command.Script{till(1, "-- edited")}, rehearsed: []command.Script{till(1, "")}, want: both},
		{name: "a cluster that has not been upgraded", rehearsed: []command.Script{till(1, "-- edited")}},
	} {
		t.Run(c.name, func(t *testing.T) {
			fs := persist.NewMemFS()
			w := historytest.NewNode(t, "n1", fs)
			w.OnResult = func(_ int, result []byte) { w.Must(decode(result).Err()) }
			w.Commit(command.AppendUpgrade(nil, 14))
			w.Deploy(till(1, ""), other)
			w.Commit(historytest.Call("till", "spend", 60))
			to := w.Commit(historytest.Call("till", "add", "5"))
			if c.upgrade {
				w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
			}
			if c.later != nil {
				w.Deploy(c.later...)
			}
			last := w.Commit(command.AppendTick(nil))
			if !c.endsBefore {
				to = last
			}
			r, err := open(t, "n1", fs).Rehearse(t.Context(), c.rehearsed, 0, to)
			w.Must(err)
			if got := differencesOf(r); got != c.want || r.Calls() != 2 {
				t.Errorf("%d calls have the differences %q, expected 2 with %q", r.Calls(), got, c.want)
			}
			if r.Version != w.Machine.Version() {
				t.Errorf("it reports machine version %d, expected %d", r.Version, w.Machine.Version())
			}
		})
	}
}

// A script that is not rehearsed gets its old rules back from a logged rollback, also beside a migration.
func TestRehearsalFollowsARollbackOfAnotherScript(t *testing.T) {
	shop := func(version int) command.Script {
		return command.Script{Name: "shop.lua", Source: fmt.Sprintf(`local Shop = object("shop", {version = %d})
function Shop:migrate() end
function Shop.replicated:buy() return till:spend(60) end`, version)}
	}
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.OnResult = func(_ int, result []byte) { w.Must(decode(result).Err()) }
	w.Commit(command.AppendUpgrade(nil, 14))
	w.Deploy(till(1, ""), shop(1))
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(till(1, "-- edited"))
	w.Commit(command.AppendRollback(nil, nil, []command.Script{till(1, "")}))
	last := w.Commit(historytest.Call("shop", "buy"))
	r, err := open(t, "n1", fs).Rehearse(t.Context(), []command.Script{shop(2)}, 0, last)
	w.Must(err)
	if got := differencesOf(r); got != "" || r.Calls() != 1 {
		t.Errorf("%d calls have the differences %q, expected 1 with none", r.Calls(), got)
	}
}

// A rehearsed script has the library that its deploy will give it, even in calls from before the upgrade.
func TestRehearsalHasTheLibraryOfTheDeploy(t *testing.T) {
	shelf := func(version int, check string) command.Script {
		return command.Script{Name: "shelf.lua", Source: fmt.Sprintf(`local Shelf = object("shelf", {version = %d})
function Shelf:migrate() end
function Shelf.replicated:put(n) return (pcall(function() self.n = n %s end)) end`, version, check)}
	}
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, 15))
	w.Deploy(shelf(1, ""))
	w.Commit(historytest.Call("shelf", "put", 1))
	last := w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	for _, version := range []int{1, 2} {
		r, err := open(t, "n1", fs).Rehearse(t.Context(), []command.Script{shelf(version, "table.check_writes()")}, 0, last)
		w.Must(err)
		if got := differencesOf(r); got != "" || r.Calls() != 1 {
			t.Errorf("at version %d, %d calls have the differences %q, expected 1 with none", version, r.Calls(), got)
		}
	}
}

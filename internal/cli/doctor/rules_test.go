package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Old rules get a warning only if they leave annotations unenforced, change what a pcall does, or leave times unchecked.
func TestOutdatedRules(t *testing.T) {
	const object = "local T = object 't'\n"
	const replicated = object + "function T.replicated:try() pcall(error) end"
	const firing = `local T = object("t", {indexes = {rows = {by_due = {"due", fire = "ring"}}}})`
	list := command.Object{Name: "list"}
	for _, name := range slices.Sorted(slices.Values(builtin.Named("list").Methods.Original)) {
		list.Methods = append(list.Methods, command.Method{Name: name})
	}
	deployed := &command.Description{
		Objects: []command.Object{list, {Name: "queue"}},
		Scripts: []command.Script{
			{Name: "plain.lua", Source: object},
			{Name: "annotated.lua", Source: object},
			{Name: "replicated.lua", Source: replicated},
			{Name: "local.lua", Source: object + "function T:try() pcall(error) end"},
			{Name: "renewed.lua", Source: replicated},
			{Name: "attempt.lua", Source: "return function(f) return pcall(f) end"},
			{Name: "user.lua", Source: object + "require 'attempt'"},
			{Name: "firing.lua", Source: firing},
			{Name: "checked.lua", Source: firing},
			{Name: "list.lua", Source: replicated},
			{Name: "queue.lua", Source: replicated}, // it only has the name of a built-in object
		},
	}
	const old = savepointsVersion - 1
	own := []command.Strictness{{Object: "t"}}
	rules := []command.Rules{
		{Script: "plain.lua", Version: old, Prototypes: own},
		{Script: "annotated.lua", Version: old, Prototypes: []command.Strictness{{Object: "t", Unenforced: true}}},
		{Script: "replicated.lua", Version: old, Prototypes: own},
		{Script: "local.lua", Version: old, Prototypes: own},
		{Script: "renewed.lua", Version: savepointsVersion, Prototypes: own},
		{Script: "attempt.lua", Version: old},
		{Script: "user.lua", Version: old, Prototypes: own},
		{Script: "list.lua", Version: old, Prototypes: []command.Strictness{{Object: "list"}}},
		{Script: "queue.lua", Version: old, Prototypes: []command.Strictness{{Object: "queue"}}},
		{Script: "firing.lua", Version: checkedTimesVersion - 1, Prototypes: own},
		{Script: "checked.lua", Version: checkedTimesVersion, Prototypes: own},
	}
	var got []string
	for _, c := range outdatedRules(rules, deployed) {
		_, effects, _ := strings.Cut(c.Seen, ": ")
		got = append(got, c.Of+": "+effects)
	}
	const keeps = ": pcall keeps the writes of a function that fails"
	want := []string{"annotated.lua: the annotations of t are not enforced", "replicated.lua" + keeps, "user.lua" + keeps, "queue.lua" + keeps,
		"firing.lua: a deadline may be set to a value that never fires"}
	if !slices.Equal(got, want) {
		t.Errorf("got the warnings %q, want %q", got, want)
	}
}

// Nobody is advised to remove a leader that only waits for a deploy.
func TestUpgradeBlockers(t *testing.T) {
	s := &client.Status{
		Nodes:         []client.StatusNode{{Name: "n1", Alarms: []client.Alarm{{Name: wire.AlarmUpgradeBlocked}}}, {Name: "n2"}},
		UpgradeHeldBy: []client.UpgradeBlocker{{Name: "n1"}, {Name: "n2"}},
	}
	if checks := upgradeBlockers(s); len(checks) != 1 || checks[0].Of != "n2" {
		t.Errorf("got the checks %v, want one for n2", checks)
	}
}

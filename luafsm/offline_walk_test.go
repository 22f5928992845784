package luafsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// Cells come in the order of their keys, even where that of pairs puts the list first.
func TestCellsAreInKeyOrder(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("o.lua", `local O = object "o"
function O:init() self.list, self.mixed = {"a", "b"}, {"a", [-1] = "b", [1.5] = "c", [3] = "d", key = {}} end`)
	v := r.m.Publish()
	defer v.Release()
	var got []string
	v.Cell("o").Each(func(table Cell) {
		table.Each(func(c Cell) { got = append(got, fmt.Sprintf("%v[%v] %v %v", table.Key, c.Key, c.Value, c.InList)) })
	})
	want := []string{
		"list[1] a true", "list[2] b true",
		"mixed[-1] b false", "mixed[1] a true", "mixed[1.5] c false", "mixed[3] d false", "mixed[key] nil false",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A rehearsal compares the states itself, so its dry run makes no preview. It still needs the forgotten fields.
func TestRehearsedDeployHasNoPreview(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("o.lua", `local O = object "o" function O:init() self.a = 1 end`)
	deploy := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "o.lua", Source: `local O = object("o", {version = 2})
function O:init() self.a, self.b = 2, 0 end
function O:migrate() self.a = 2 end`}})
	if trial := r.m.Try(deploy, r.clock, true); len(trial.Preview) == 0 {
		t.Error("an ordinary dry run has no preview")
	}
	r.m.AtOnce(func() {
		if trial := r.m.Try(deploy, r.clock, true); len(trial.Preview) > 0 || len(trial.Omissions) != 1 {
			t.Errorf("got the preview %q and the forgotten fields %v, want only o.b", trial.Preview, trial.Omissions)
		}
	})
}

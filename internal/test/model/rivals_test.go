package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
)

// rivalScript defines "shop". Each source but the first needs a build of several steps, and that of failingSource
// finds a duplicate.
func rivalScript(source int) command.Script {
	indexes := ""
	if source > 0 {
		indexes = fmt.Sprintf(`rows = {slow = {"text", "list[]", "f%d"}, by_n = {"n", unique = %t}}`, source, source == failingSource)
	}
	return command.Script{Name: "shop.lua", Source: `local S = object("shop", {indexes = {` + indexes + `}})
function S:init()
  self.rows = {}
  for id = 1, 3 do
    self.rows[id] = {n = 1, text = ("\0"):rep(2500), list = {}}
    for i = 1, 40 do self.rows[id].list[i] = i end
  end
end`}
}

const failingSource = 3

// A rival is a client or a starting node that repeats its deploy until it has an outcome.
type rival struct {
	source  int
	startup bool
	command []byte
	result  *command.Result
}

// TestModelOfRivals lets deploys of one script wait for their indexes side by side. A deploy may lose only to a later
// one with another source, and a startup file only if that takes effect. No deploy may overwrite a later one.
func TestModelOfRivals(t *testing.T) {
	for seed := range effort.EachSeed[uint64](t, 36, 36, 400) {
		rivals, m := runRivals(t, seed)
		deployed := describe(m).Scripts
		newest := 0 // the source of the latest rival that has succeeded
		for i, r := range rivals {
			if r.result.Code == command.CodeOK {
				newest = r.source
			}
			mayLose := slices.ContainsFunc(rivals[i+1:], func(later *rival) bool {
				return later.source != r.source && (!r.startup || later.result.Code == command.CodeOK)
			})
			if r.result.Code != command.CodeOK && r.source != failingSource && !mayLose {
				t.Errorf("seed %d: deploy %d has failed: %s", seed, i, r.result.Message)
			}
		}
		if !slices.Contains(deployed, rivalScript(newest)) {
			t.Errorf("seed %d: source %d is not deployed", seed, newest)
		}
	}
}

// runRivals returns the rivals in the order of their first attempts. A twin that keeps restarting must agree.
func runRivals(t *testing.T, seed uint64) (rivals []*rival, m *luafsm.Machine) {
	random := rand.New(rand.NewPCG(seed, 2))
	m, twin := newMachine(), newMachine()
	commit := func(cmd []byte) command.Result {
		execute(twin, cmd)
		result := execute(m, cmd)
		if m.Digest() != twin.Digest() {
			t.Fatalf("seed %d: the twin differs at index %d", seed, m.Index())
		}
		return result
	}
	attempt := func(r *rival) {
		if result := commit(r.command); result.Code != command.CodeOverloaded {
			r.result = &result
		}
	}
	commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	commit(deploy(rivalScript(0)))
	count := 2 + random.IntN(2)
	for range 1000 {
		waiting := slices.DeleteFunc(slices.Clone(rivals), func(r *rival) bool { return r.result != nil })
		switch choice := random.IntN(4); {
		case choice == 0 && len(rivals) < count:
			r := &rival{source: 1 + random.IntN(failingSource), startup: len(rivals) == 0 && seed%2 == 0}
			r.command = deploy(rivalScript(r.source), command.Script{Name: fmt.Sprintf("own%d.lua", len(rivals)), Source: "return 1"})
			if r.startup {
				r.command = command.AppendStartup(nil, "n1", []command.Script{rivalScript(r.source)})
			}
			rivals = append(rivals, r)
			attempt(r)
			twin = restored(twin)
		case choice == 1 && len(waiting) > 0:
			attempt(waiting[random.IntN(len(waiting))])
		case len(waiting) == 0 && len(rivals) == count:
			return rivals, m
		default:
			commit(command.AppendTick(nil))
		}
	}
	t.Fatalf("seed %d: a deploy waits for ever", seed)
	return nil, nil
}

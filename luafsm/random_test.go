package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// The random numbers that a query gets depend on the version of the state that it reads. Every node
// must give the same numbers for the same version. A different version must give different numbers.
func TestRandomInQueries(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("dice.lua", `
local Dice = object "dice"
function Dice:init() self.n = 0 end
function Dice.replicated:tick() self.n = self.n + 1 end
function Dice.query:roll() return random(1e15), random() end
`)
	roll := command.AppendQuery(nil, "dice", "roll", nil)
	ask := func(m *Machine) string {
		v := m.Publish()
		defer v.Release()
		return show(decodeResult(t, NewQuerier().Query(v, roll, nil)))
	}
	seen := map[string]bool{}
	for range 20 {
		r.call("dice", "tick")
		first := ask(r.m)
		if second, other := ask(r.m), ask(restored(t, r.m)); second != first || other != first {
			t.Fatalf("one version gave %s, %s and after a restore %s", first, second, other)
		}
		seen[first] = true
	}
	if len(seen) != 20 {
		t.Errorf("20 versions gave %d different rolls", len(seen))
	}
}

// Logs replay only if each machine version keeps its generator, whatever the version of Go. The numbers
// for version 16 follow from the specification of ChaCha8, for the key that has seed 7 and index 3.
func TestRandomNumbersOfEachVersion(t *testing.T) {
	const draw = `return ("%d %d"):format(random() * 2^53, random() * 2^53)`
	for version, want := range map[int]string{15: "6012461233325039 6854065217739347", 16: "2399769949511721 5476785598609606"} {
		r := rigAt(t, version)
		r.mustExec(`random()`) // the next call must not continue its sequence
		r.expect(fmt.Sprint("version ", version), r.exec(draw), want)
	}
}

// Clients see their session ids. Those must not come directly from the seed, because SessionID is no one-way function.
func TestSessionIDHidesTheSeed(t *testing.T) {
	for version, reveals := range map[int]bool{15: true, 16: false} {
		r := rigAt(t, version)
		id := r.openSession()
		if got := id == command.SessionID(r.seed, uint64(r.m.Index())); got != reveals {
			t.Errorf("version %d: the id comes directly from the batch's seed: %v, want %v", version, got, reveals)
		}
	}
}

package shell

import (
	"testing"

	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// A seed determines the numbers that follow it, in a simulation too. Without one, sessions differ.
func TestRandomSeed(t *testing.T) {
	var unseeded, seeded []string
	for i := range 3 {
		s, out := newTestSession(t, shelltest.New())
		if i == 2 {
			s, _, out = newSessionInFakeWorld(t, Config{})
		}
		draw := func(before string) string {
			if err := s.Run(t.Context(), "a.lua", before+" print(math.random(), math.random(1e9), math.random(-9, 9))", nil); err != nil {
				t.Fatal(err)
			}
			return out.Take()
		}
		unseeded, seeded = append(unseeded, draw("")), append(seeded, draw("math.randomseed(42)"))
		if draw("") == seeded[i] || draw("math.randomseed(42.5)") == seeded[i] || draw("math.randomseed(42)") != seeded[0] {
			t.Errorf("session %d does not follow its seed", i)
		}
	}
	if unseeded[0] == unseeded[1] {
		t.Errorf("two sessions drew %s", unseeded[0])
	}
}

// Scripts that start in the same second must not draw the same numbers: they may use them as IDs.
func TestRandomSeedFromTheTime(t *testing.T) {
	s, _, out := newSessionInFakeWorld(t, Config{})
	if err := s.Run(t.Context(), "a.lua", "math.randomseed(os.time()) print(math.random())", nil); err != nil {
		t.Fatal(err)
	}
	if got := out.Take(); got != "0.25\n" {
		t.Errorf("want the simulation's number, got %q", got)
	}
}

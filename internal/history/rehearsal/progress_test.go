package rehearsal

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/persist"
)

// A rehearsal with a migration and two edited scripts names its passes. Within one, the progress never goes back.
func TestRehearsalReportsItsPasses(t *testing.T) {
	fs := persist.NewMemFS()
	g := generateHistory(historytest.NewNode(t, "n1", fs), rand.New(rand.NewPCG(1, 0)))
	g.objects[0].version++
	g.objects[1].comments++
	p := open(t, "n1", fs)
	var passes, advanced []Pass
	var reached uint64
	p.ProgressEvery = 1
	p.BeginsPass = func(pass Pass) {
		passes = append(passes, pass)
		reached = 0
	}
	p.Progress = func(done, total uint64) {
		pass := passes[len(passes)-1]
		if done < reached || done > total {
			t.Errorf("%+v: got %d of %d after %d", pass, done, total, reached)
		}
		if done > reached {
			advanced = append(advanced, pass)
		}
		reached = done
	}
	if _, err := failuresOf(t, p, g.scripts()...); err != nil {
		t.Fatal(err)
	}
	for _, want := range []Pass{
		{Task: "compare calls"},
		{Task: "sample calls"},
		{Task: "compare calls", Script: "o1.lua", Number: 2, Scripts: 2},
	} {
		if !slices.Contains(advanced, want) {
			t.Errorf("got no progress for %+v; the passes are %+v", want, passes)
		}
	}
	if got, want := passes[len(passes)-1], (Pass{Task: "verify the replay"}); got != want {
		t.Errorf("the last pass is %+v, want %+v", got, want)
	}
}

package doctor

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/client"
)

func TestColdData(t *testing.T) {
	s := &client.Status{State: &client.Usage{Bytes: 400 << 20}, Nodes: []client.StatusNode{{Name: "a"}, {Name: "b"}}}
	if got := coldData(s); got != nil {
		t.Errorf("a state that fits gives %v", got)
	}
	s.State.Spilled = true
	s.State.PinnedBytes = 30 << 20
	s.Nodes[1].Scratch = &client.ScratchUsage{ColdBytes: 350 << 20, FileBytes: 420 << 20}
	want := []Check{
		{"cold data", "", OK, "the state of 400.0 MiB is spilled; 30.0 MiB are pinned in memory", ""},
		{"cold data", "node b", OK, "350.0 MiB in a scratch file of 420.0 MiB", ""},
	}
	if got := coldData(s); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

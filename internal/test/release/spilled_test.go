package release

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A node starts from a directory that a past release wrote while its state was spilled: see testdata/spilled.sh.
// It has the rows of the snapshot, and those of the log after it.
func TestSpilledDirectoryStarts(t *testing.T) {
	effort.Integration(t)
	eachArchive(t, "spilled.tar.gz", func(t *testing.T, data, key string) {
		addr := wiretest.Addrs(t, 1)[0]
		cluster.StartNode(t, node.Config{Name: "n1", Addr: addr, Data: data, KeyFile: key, Memory: 256 << 20})
		c := cluster.Dial(t, client.Config{Addrs: []string{addr}, KeyFile: key})
		for _, row := range []int{1, 40_000, 80_100} {
			want := fmt.Sprintf("[%d 1000 80100]", row)
			if got, err := c.Query(t.Context(), "archive", "get", row); fmt.Sprint(got) != want {
				t.Errorf("row %d: got %v, %v, want %s", row, got, err, want)
			}
		}
		if s := must(c.Status(t.Context())); s.Nodes[0].Scratch == nil || s.Nodes[0].Scratch.ColdBytes == 0 {
			t.Error("the state is not spilled again")
		}
	})
}

package release

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/luafsm"
)

// A directory that a past release restored with a held timer and two held rows still holds them after the
// upgrade: see testdata/held.sh. Each fires once after a retry.
func TestHeldDirectoryStaysHeld(t *testing.T) {
	effort.Integration(t)
	eachArchive(t, "held.tar.gz", func(t *testing.T, data, key string) {
		addr := wiretest.Addrs(t, 1)[0]
		cluster.StartNode(t, node.Config{Name: "n1", Addr: addr, Data: data, KeyFile: key})
		c := cluster.Dial(t, client.Config{Addrs: []string{addr}, KeyFile: key})
		counts := func() string { return fmt.Sprint(must(c.Query(t.Context(), "mailer", "counts"))) }
		await(t, "the upgrade", func() bool { return must(c.Status(t.Context())).Machine == luafsm.MachineVersion })

		// Timers fire in the order of their times, so the overdue ones have had their turn before a new one.
		witness := client.Script{Name: "witness.lua", Source: `local W = object "witness"
function W:init() after(0, "ring") end
function W.replicated:ring() self.rung = true end
function W.query:has_rung() return self.rung == true end`}
		if _, _, err := c.Deploy(t.Context(), []client.Script{witness}); err != nil {
			t.Fatal(err)
		}
		await(t, "a new timer", func() bool { return must(c.Query(t.Context(), "witness", "has_rung"))[0] == true })
		if got := counts(); got != "[0 0]" {
			t.Fatalf("before the retry, the timer and the rows have fired %s times", got)
		}
		must(c.RetryTimers(t.Context(), client.AllTimers))
		await(t, "the timer and both rows", func() bool { return counts() == "[1 2]" })
	})
}

// eachArchive runs a test on a copy of the data directory in each release's archive of the given name.
func eachArchive(t *testing.T, name string, test func(t *testing.T, data, keyFile string)) {
	archives := must(filepath.Glob("testdata/*/" + name))
	if len(archives) == 0 {
		t.Fatalf("no release has %s", name)
	}
	for _, archive := range archives {
		fixtures := filepath.Dir(archive)
		t.Run(filepath.Base(fixtures), func(t *testing.T) {
			test(t, unpackArchive(t, archive), filepath.Join(fixtures, "cluster.key"))
		})
	}
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(wiretest.Patience); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

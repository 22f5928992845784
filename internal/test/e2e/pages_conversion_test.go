//go:build unix

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A mistake deletes the rows of several batches, and the table is then converted as docs/MIGRATIONS.md shows. The timer
// stops by itself. An undo still brings the rows back, in the new shape, and keeps the later calls.
func TestMigrationsPageUndoAcrossConversion(t *testing.T) {
	page := mustReadFile(t, "../../../docs/MIGRATIONS.md")
	stages := regexp.MustCompile("(?s)```lua\n(-- wallets.lua\n.*?)```").FindAllStringSubmatch(page, -1)
	if len(stages) != 3 {
		t.Fatalf("the page has %d versions of wallets.lua, want 3", len(stages))
	}
	c := newCluster(t, 1, "--history", "1h")
	c.env = []string{"SYNCSH_CONNECT=" + c.connect()}
	c.startAll()
	c.awaitHealthy(1)
	deploy := func(stage int) {
		file := filepath.Join(c.dir, "wallets.lua")
		noError(t, os.WriteFile(file, []byte(stages[stage][1]), 0o600))
		c.syncsh("deploy", file)
	}

	deploy(0)
	c.syncsh("exec", "for id = 1, 3000 do wallets:open() wallets:add(id, 150) end")
	mistake := c.syncsh("exec", "for id = 1201, 3000 do wallets.rows[id] = nil end return index()")
	deploy(1)
	c.syncsh("call", "wallets", "add", "1", "7")
	c.await("the end of the timer", func() bool { return !strings.Contains(c.syncsh("timers"), "convert") })
	deploy(2)
	c.syncsh("call", "wallets", "add", "2", "7")
	c.syncsh("undo", mistake, "--yes", "--data", c.nodes[0].data)

	const total = "local sum = 0 for _, row in pairs(wallets.rows) do sum = sum + row.cents end return sum"
	if got, want := c.syncsh("exec", "--read-only", total), "450014"; got != want {
		t.Errorf("after the undo, the wallets hold %s cents, want %s", got, want)
	}
}

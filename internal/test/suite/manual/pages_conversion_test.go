//go:build unix

package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A mistake deletes the rows of several batches, and the table is then converted as examples/batches/README.md shows. The timer
// stops by itself. An undo still brings the rows back, in the new shape, and keeps the later calls.
func TestBatchesExampleUndoAcrossConversion(t *testing.T) {
	page := nodetest.MustReadFile(t, "../../../../examples/batches/README.md")
	stages := regexp.MustCompile("(?s)```lua\n(-- wallets.lua\n.*?)```").FindAllStringSubmatch(page, -1)
	if len(stages) != 3 {
		t.Fatalf("the page has %d versions of wallets.lua, want 3", len(stages))
	}
	c := nodetest.NewCluster(t, 1, "--history", "1h")
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect()}
	c.StartAll()
	c.AwaitHealthy(1)
	deploy := func(stage int) {
		file := filepath.Join(c.Dir, "wallets.lua")
		nodetest.NoError(t, os.WriteFile(file, []byte(stages[stage][1]), 0o600))
		c.Syncsh("deploy", file)
	}

	deploy(0)
	c.Syncsh("exec", "for id = 1, 3000 do wallets:open() wallets:add(id, 150) end")
	mistake := c.Syncsh("exec", "for id = 1201, 3000 do wallets.rows[id] = nil end return index()")
	deploy(1)
	c.Syncsh("call", "wallets", "add", "1", "7")
	c.Await("the end of the timer", func() bool { return !strings.Contains(c.Syncsh("timers"), "convert") })
	deploy(2)
	c.Syncsh("call", "wallets", "add", "2", "7")
	c.Syncsh("undo", mistake, "--yes", "--data", c.Nodes[0].Data)

	const total = "local sum = 0 for _, row in pairs(wallets.rows) do sum = sum + row.cents end return sum"
	if got, want := c.Syncsh("exec", "--read-only", total), "450014"; got != want {
		t.Errorf("after the undo, the wallets hold %s cents, want %s", got, want)
	}
}

// The page's timer for string keys converts every row. An undo then brings deleted rows back, unless they would need
// another batch.
func TestBatchesExampleStringKeys(t *testing.T) {
	_, section, _ := strings.Cut(nodetest.MustReadFile(t, "../../../../examples/batches/README.md"), "## Keys that are not integers")
	_, convert, _ := strings.Cut(section, "```lua\n")
	convert, _, _ = strings.Cut(convert, "```")
	c := nodetest.NewCluster(t, 1)
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect()}
	c.StartAll()
	c.AwaitHealthy(1)
	deploy := func(source string) {
		file := filepath.Join(c.Dir, "wallets.lua")
		nodetest.NoError(t, os.WriteFile(file, []byte(source), 0o600))
		c.Syncsh("deploy", file)
	}

	deploy(`local Wallets = object "wallets"
function Wallets:init() self.rows = {} end`)
	c.Syncsh("exec", `for i = 1, 1700 do wallets.rows["k" .. i] = {euros = 1.5} end`)
	large := c.Syncsh("exec", `for i = 1, 500 do wallets.rows["k" .. i] = nil end return index()`)
	small := c.Syncsh("exec", `for i = 501, 550 do wallets.rows["k" .. i] = nil end return index()`)
	deploy(`local Wallets = object("wallets", {version = 2})
function Wallets:init() self.rows = {} end
function Wallets:migrate() after(0, "convert") end
local function cents_of(row) return row.euros * 100 end
local function set_cents(row, cents) row.cents, row.euros = cents, nil end
` + convert)
	c.Await("the end of the timer", func() bool { return !strings.Contains(c.Syncsh("timers"), "convert") })

	out, err := c.Command("undo", large, "--yes", "--data", c.Nodes[0].Data).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "timer") {
		t.Fatalf("an undo that needs another batch printed %q (%v), want a refusal that names the timer", out, err)
	}
	c.Syncsh("undo", small, "--yes", "--data", c.Nodes[0].Data)
	const total = "local sum = 0 for _, row in pairs(wallets.rows) do sum = sum + row.cents end return sum"
	if got, want := c.Syncsh("exec", "--read-only", total), "180000"; got != want {
		t.Errorf("after the undo, the wallets hold %s cents, want %s", got, want)
	}
}

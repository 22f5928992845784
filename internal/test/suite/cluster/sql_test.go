//go:build unix

package cluster

import (
	"bufio"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const vaultAndTill = `local Vault = object "vault"
function Vault:init()
  self.boxes = {}
  for i = 1, 20000 do self.boxes[i] = {coins = 1, note = ("x"):rep(300)} end
end
function Vault.replicated:take() self.boxes[20000].coins = self.boxes[20000].coins - 1 end

local Till = object "till"
function Till:init() self.drawers = {{coins = 0}} end
function Till.replicated:move()
  vault:take()
  self.drawers[1].coins = self.drawers[1].coins + 1
  after(0.01, "move")
end`

// Coins keep moving between two objects. The leader is killed while it serves queries that add them up.
func TestSQLThroughALeaderKill(t *testing.T) {
	effort.Rotate(t, 3)
	c := nodetest.NewCluster(t, 3)
	c.StartAll()
	c.AwaitHealthy(3)
	script := filepath.Join(t.TempDir(), "bank.lua")
	if err := os.WriteFile(script, []byte(vaultAndTill), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Syncsh("deploy", script, "-c", c.Connect())
	c.Syncsh("call", "till", "move", "-c", c.Connect())
	leader := c.Node(c.AwaitHealthy(3).Leader)

	const queries = 4
	const query = ".sql select (select sum(coins) from till.drawers) + (select sum(coins) from vault.boxes) total\n"
	cmd := c.Command("eval", "--json", "--timeout", wiretest.Patience.String(), "-c", leader.Addr+","+c.Connect(), strings.Repeat(query, queries))
	cmd.Stderr = t.Output()
	pipe, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	results := bufio.NewReader(pipe)
	results.Peek(1)
	time.Sleep(20 * time.Millisecond) // the second query has then probably chosen its version
	leader.Kill()
	got, _ := io.ReadAll(results)
	want := strings.Repeat(`[{"total":20000}]`+"\n", queries)
	if err := cmd.Wait(); err != nil || string(got) != want {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
}

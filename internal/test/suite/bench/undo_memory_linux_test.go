package bench

import (
	"flag"
	"fmt"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var undoBaseline = flag.String("undo.baseline", "", "a binary that TestUndoMemory measures beside this build")

// documents has the methods of accounts, for rows with a text of 2,000 bytes.
const documents = `local A = object "accounts"
function A:init() self.rows = {} end
function A.replicated:add(from, to)
  for i = from, to do self.rows["acct" .. i] = {id = i, cents = 5000, text = ("%08d"):format(i):rep(250)} end
end
function A.replicated:credit() self.rows.acct1.cents = self.rows.acct1.cents + 1 end`

// TestUndoMemory prints the peak memory with which this build undoes one call, beside a state that no other call
// has changed since. With -undo.baseline it measures another build too. The undos are dry runs, so that both
// get the same history.
func TestUndoMemory(t *testing.T) {
	const batch = 2000
	effort.OnRequest(t)
	for _, data := range []struct {
		name, script string
		count        int
	}{{"records", nodetest.AccountsScript, 1_000_000}, {"documents", documents, 50_000}} {
		t.Run(data.name, func(t *testing.T) {
			c := nodetest.NewCluster(t, 1, "--history", "7d,2GB")
			c.Env = append(c.Env, "GOGC=")
			c.StartAll()
			c.AwaitHealthy(1)
			cl := c.Dial(t.Context())
			defer cl.Close()
			if _, _, err := cl.Deploy(t.Context(), []client.Script{{Name: "accounts.lua", Source: data.script}}); err != nil {
				t.Fatal(err)
			}
			call := func(method string, args ...any) uint64 {
				encoded, err := client.EncodeCall("accounts", method, args...)
				if err != nil {
					t.Fatal(err)
				}
				result, err := cl.Exec(t.Context(), client.OpPropose, client.Linearizable, encoded)
				if err != nil {
					t.Fatal(err)
				}
				return result.Index
			}
			for from := 1; from <= data.count; from += batch {
				call("add", from, from+batch-1)
			}
			c.Syncsh("snapshot", "--timeout", wiretest.Patience.String(), "-c", c.Connect())
			mistake := call("credit", 1, 1, 1)

			peakMiB := func(cli string) int64 {
				c.CLI = cli
				undo := c.Command("undo", fmt.Sprint(mistake), "--dry-run", "--data", c.Nodes[0].Data, "-c", c.Connect(), "--timeout", wiretest.Patience.String())
				if out, err := undo.CombinedOutput(); err != nil {
					t.Fatalf("%s: %v\n%s", cli, err, out)
				}
				return undo.ProcessState.SysUsage().(*syscall.Rusage).Maxrss >> 10
			}
			current := peakMiB(nodetest.Binary)
			comparison := ""
			if *undoBaseline != "" {
				baseline := peakMiB(*undoBaseline)
				comparison = fmt.Sprintf(", baseline %d, ratio %.2f", baseline, float64(current)/float64(baseline))
			}
			fmt.Printf("%d %s, %d MiB of state; peak MiB: %d%s\n",
				data.count, data.name, c.AwaitEqual(1).State.Bytes>>20, current, comparison)
		})
	}
}

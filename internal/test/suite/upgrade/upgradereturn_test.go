package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

const returnShop = `local Shop = object "shop"
function Shop:init() self.paid, self.products, self.stock = {}, {}, 0 end
function Shop.replicated:pay(order)
  if self.paid[order] then return false end
  self.paid[order] = true
  return true
end
function Shop.replicated:product(row) self.products[row.id] = row.name end
function Shop.replicated:restock(n) self.stock = self.stock + n end
`

// A returningCluster is upgraded from a release of the same machine version, and returns to it.
type returningCluster struct {
	*nodetest.Cluster
	admin *client.Client
}

// A cluster is upgraded completely, and uses the new built-in objects and each form of undo. It then returns to
// a release of the same machine version node by node, under load. That release must find all data, run the new
// objects and its own on that data, and either undo an older mistake correctly or refuse to.
func TestReturnToRelease(t *testing.T) {
	released := nodetest.LastRelease(t)
	if machineVersion(t, released) < luafsm.MachineVersion {
		t.Skip("the last release has an older machine version, so only a canary can be rolled back")
	}
	clienttest.Require(t)
	c := returningCluster{Cluster: nodetest.NewCluster(t, 3, "--history", "7d")}
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect()}
	c.CLI = released
	for _, p := range c.Nodes {
		p.Binary = released
	}
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1")
	c.admin = c.Dial(t.Context())
	defer c.admin.Close()
	c.deployBuiltins()
	c.Syncsh("deploy", "../testdata/clients/tally.lua", c.file("shop.lua", returnShop))
	c.Syncsh("eval", `kv:set("visits", 1) registry:register("web", "old", 1, 3600) queue:reserve_or_wait("first")`)
	olderMistake := c.call("restock", 100)
	c.call("restock", 1)

	c.restartAll(nodetest.Binary)
	c.deployBuiltins()
	c.Syncsh("eval", `assert(kv:incr("visits") == 2 and kv:incr("recent", 5, 3600) == 5)
registry:register("web", "new", 2, 3600)
assert(registry:renew("web", "old", 3600))
queue:reserve_or_wait("second")
pqueue:reserve_or_wait("third")`)
	undone := c.undoEachWay()

	// The leader's snapshot is written by the new binary, and the others have only its log.
	c.Syncsh("snapshot", "-c", c.Node(c.AwaitHealthy(3).Leader).Addr)
	programs := append(startReleasedTally(c.Cluster, released), clienttest.StartTally(c.Cluster)...)
	clienttest.AwaitTallyIncrease(c.Cluster, 100)
	c.restartAll(released)
	clienttest.AwaitTallyIncrease(c.Cluster, 100)
	clienttest.StopAndCheckTally(c.Cluster, programs, 0)
	c.AwaitEqual(3)

	const shop = `assert(shop.paid.real and not shop.paid.test and not shop.paid.wrong)
assert(shop.products.good == "Good" and table.size(shop.products) == 1)`
	c.Syncsh("eval", shop+` assert(shop.stock == 101 and kv:incr("visits") == 3)`)

	c.deployBuiltins()
	c.Syncsh("eval", `assert(kv:get("visits") == 3 and kv:get("recent") == 5)
assert(registry:renew("web", "old", 3600) and registry:renew("web", "new", 3600))
for worker, q in pairs({second = queue, third = pqueue}) do
  assert(q:is_waiting(worker))
  q:put("job", 1)
  local job = q:reserve_or_wait(worker)
  assert(job.value == "job" and q:ack(job.receipt))
end`)

	stock := 101
	if c.undoIncluding(olderMistake, undone) {
		stock = 1
	}
	c.Syncsh("eval", fmt.Sprintf("%s assert(shop.stock == %d)", shop, stock))

	newerMistake := c.call("restock", 1000)
	c.undo(newerMistake)
	c.Syncsh("eval", fmt.Sprintf("%s assert(shop.stock == %d)", shop, stock))
	c.AwaitEqual(3)
}

// undoEachWay makes mistakes in the shop, and leaves it with the order "real" and the product "good". It
// returns the indexes that it has undone.
func (c returningCluster) undoEachWay() []string {
	wrong := c.call("pay", "wrong")
	c.undo(wrong)

	test := c.call("pay", "test")
	tooEarly := c.call("pay", "real")
	withoutEffect := c.call("pay", "real")
	c.undo(test, tooEarly, "--rerun", withoutEffect)

	c.Syncsh("import", "shop", "product", c.file("bad.csv", "id,name\nbad1,One\nbad2,Two\n"))
	c.Syncsh("import", "shop", "product", c.file("mixed.csv", "id,name\nbad3,Three\ngood,Good\n"))
	badImport, badRow := c.writer("shop.products.bad1"), c.writer("shop.products.bad3")
	c.undo("--import="+badImport, badRow)
	return []string{wrong, test, tooEarly, badImport, badRow}
}

// undoIncluding undoes a mistake from before earlier undos, whose indexes it must repeat. It reports
// whether that succeeded, since a release may refuse undos whose flags it lacks.
func (c returningCluster) undoIncluding(mistake string, undone []string) bool {
	args := append([]string{"undo", "--yes", "--import", "--data", c.Nodes[0].Data, mistake}, undone...)
	out, err := c.Command(args...).CombinedOutput()
	if err != nil && !strings.Contains(string(out), "can't be replayed") {
		c.T.Errorf("syncsh %s: %v: %s", strings.Join(args, " "), err, out)
	}
	return err == nil
}

// writer returns the log index of the last call that wrote a value.
func (c returningCluster) writer(path string) string {
	c.AwaitEqual(3)
	return strings.Fields(c.Syncsh("blame", path, "-n", "1", "--data", c.Nodes[0].Data))[0]
}

// restartAll restarts the nodes one by one with another binary, which then also runs the commands.
func (c returningCluster) restartAll(program string) {
	for _, p := range c.Nodes {
		p.Stop(c.T)
		p.Binary = program
		p.MustStart(c.T)
		c.Syncsh("status", "--wait", "60s", "--tolerates", "1")
	}
	c.CLI = program
}

// deployBuiltins deploys the built-in objects of the binary that runs the commands.
func (c returningCluster) deployBuiltins() {
	args := []string{"deploy"}
	for _, s := range scripts.All() {
		args = append(args, strings.TrimSuffix(s.Name, ".lua"))
	}
	c.Syncsh(args...)
}

// call calls a method of the shop, and returns the call's log index.
func (c returningCluster) call(method string, arg any) string {
	c.T.Helper()
	call, err := client.EncodeCall("shop", method, arg)
	if err != nil {
		c.T.Fatal(err)
	}
	result, err := c.admin.Exec(c.T.Context(), client.OpPropose, client.Linearizable, call)
	if err != nil {
		c.T.Fatal(err)
	}
	return fmt.Sprint(result.Index)
}

func (c returningCluster) undo(args ...string) {
	c.T.Helper()
	c.AwaitEqual(3)
	c.Syncsh(append([]string{"undo", "--yes", "--data", c.Nodes[0].Data}, args...)...)
}

func (c returningCluster) file(name, text string) string {
	c.T.Helper()
	path := filepath.Join(c.Dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.T.Fatal(err)
	}
	return path
}

package upgrade

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/luafsm"
)

// The undo of release 0.19 erases payments. It must not do so in the new ledger, before or after the machine version rises.
// This build refuses until both are upgraded, and then corrects a payment across an erasing undo.
func TestReleasedUndoErasesNoPaymentOfTheNewLedger(t *testing.T) {
	released := nodetest.LastRelease(t)
	c := nodetest.NewCluster(t, 1)
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect()}
	node := c.Nodes[0]
	node.Binary, c.CLI = released, released
	c.StartAll()
	c.Syncsh("status", "--wait", "60s")
	c.Syncsh("deploy", "ledger")
	pay := func(chunk string) (index string) { return strings.TrimSpace(c.Syncsh("exec", chunk+" return index()")) }
	amend := func(indexes ...string) []string {
		return append([]string{"undo", "--amend", "ledger", "--data", node.Data, "--yes"}, indexes...)
	}
	expectRefusal := func(cli, want string, args ...string) {
		t.Helper()
		c.CLI = cli
		if out, err := c.Command(args...).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s %q: got %v, want an error with %q:\n%s", cli, args, err, want, out)
		}
	}
	pay(`ledger:open("ann") ledger:open("bob") ledger:open("till") ledger:deposit("ann", 5000, "top-up")
ledger:transfer("ann", "till", 900, "sale", {tag = "plans"}) ledger:reverse("sale")`)
	older := pay(`ledger:deposit("bob", 70, "older")`)
	erased := pay(`ledger:deposit("ann", 5, "erased")`)
	c.Syncsh(amend(erased)...)
	expectRefusal("", "machine version 18 (see 'syncsh status'), and then run 'syncsh deploy ledger'", amend(older, erased)...)

	c.CLI = released
	c.Syncsh("deploy", filepath.Join(nodetest.Root, "scripts/ledger.lua"))
	newer := pay(`ledger:deposit("ann", 9, "newer")`)
	expectRefusal(released, "its payments can't be compared", amend(newer)...)
	expectRefusal("", "first upgrade all members to machine version 18", amend(newer)...)

	node.Stop(t)
	node.Binary = nodetest.Binary
	node.MustStart(t)
	c.Await("the new machine version", func() bool { return c.AwaitHealthy(1).Machine == luafsm.MachineVersion })
	expectRefusal(released, "nothing was changed", amend(newer)...)

	c.CLI = ""
	c.Syncsh(amend(older, erased, newer)...)
	const sums = `select coalesce(for_key, _key) key, count(*) n, sum(amount) amount, sum(refunded) refunded from ledger.payments
where kind = 'deposit' or tag = 'plans' group by 1 order by 1`
	got := strings.Fields(c.Syncsh("sql", "--format", "csv", sums))[1:]
	if want := "newer,2,0, older,2,0, sale,1,900,900 top-up,1,5000,"; strings.Join(got, " ") != want {
		t.Errorf("the payments are %q, want %q", got, want)
	}
}

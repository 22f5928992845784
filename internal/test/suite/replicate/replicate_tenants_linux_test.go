package replicate

import (
	"path/filepath"
	"strings"
	"testing"
)

// A login that lists its tenants is refused once there is another, and the advice of the refusal works. A copy
// under a permission by prototype follows tenants that come and go.
func TestReplicateLacksNoTenant(t *testing.T) {
	w := newWarehouse(t, 1)
	w.Key = filepath.Join(w.Dir, "cluster.key")
	w.Syncsh("keygen", w.Key)
	for _, p := range w.Nodes {
		p.Args = append(p.Args, "--key-file", w.Key)
	}
	w.start(shopScript(1, plainOrders, ""))
	as := func(user, permission string) *warehouse {
		c := *w.Cluster
		c.Key = ""
		c.Env = []string{"SYNCSH_CONNECT=" + w.Syncsh("user", "add", user, permission), "PGPASSWORD=" + postgresPassword}
		return &warehouse{Cluster: &c, pg: w.pg}
	}
	addTenant := func(name string) { w.Syncsh("eval", `object("`+name+`", "shop"):put(1, {cents = 1})`) }
	const tenants = `select _object from "@shop".orders order by 1`
	addTenant("acme")
	listed, all := as("listed", "read:shop,acme"), as("all", "read:@shop")
	listed.once(0, "", "@shop.orders")

	addTenant("globex")
	if out := listed.once(1, "permit read:@shop", "@shop.orders"); strings.Contains(out, "globex") {
		t.Errorf("the refusal names a hidden tenant: %s", out)
	}
	listed.once(0, "", "@shop.orders", "--partial")
	w.pg.expect(tenants, "acme")

	all.follow("@shop.orders")
	w.awaitRows(tenants, "acme\nglobex")
	w.Syncsh("drop", "acme")
	addTenant("initech")
	w.awaitRows(tenants, "globex\ninitech")
}

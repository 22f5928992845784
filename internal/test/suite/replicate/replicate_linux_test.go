package replicate

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
)

// A warehouse is a cluster with a PostgreSQL server to copy to.
type warehouse struct {
	*nodetest.Cluster
	pg    *postgres
	admin *client.Client
}

func newWarehouse(t *testing.T, nodes int) *warehouse {
	effort.Rotate(t, 2) // each test starts a PostgreSQL of its own
	w := &warehouse{Cluster: nodetest.NewCluster(t, nodes)}
	w.pg = startPostgres(t)
	w.Env = []string{"SYNCSH_CONNECT=" + w.Connect(), "PGPASSWORD=" + postgresPassword}
	return w
}

func (w *warehouse) start(script string) *warehouse {
	w.StartAll()
	w.Syncsh("status", "--wait", "60s")
	w.admin = w.Dial(w.T.Context())
	w.T.Cleanup(func() { w.admin.Close() })
	w.deploy(script)
	return w
}

func (w *warehouse) deploy(script string) {
	w.T.Helper()
	file := filepath.Join(w.Dir, "app.lua")
	nodetest.NoError(w.T, os.WriteFile(file, []byte(script), 0o600))
	w.Syncsh("deploy", file)
}

// call calls a method, and returns its log index and its first result.
func (w *warehouse) call(object, method string, args ...any) (index uint64, first any, err error) {
	call, err := client.EncodeCall(object, method, args...)
	if err != nil {
		return 0, nil, err
	}
	result, err := w.admin.Exec(w.T.Context(), client.OpPropose, client.Linearizable, call)
	if values, _ := client.DecodeValues(result.Values); len(values) > 0 {
		first = values[0]
	}
	return result.Index, first, err
}

// follow starts syncsh replicate.
func (w *warehouse) follow(args ...string) *nodetest.Process {
	p := &nodetest.Process{Name: "replicate", Binary: nodetest.Binary, Args: append([]string{"replicate", "--to", w.pg.url}, args...)}
	nodetest.NoError(w.T, p.Start(w.Env...))
	w.T.Cleanup(func() {
		p.Kill()
		if w.T.Failed() {
			w.T.Logf("replicate printed:\n%s", nodetest.Tail(p.Log(), 20))
		}
	})
	return p
}

// once runs syncsh replicate --once, and checks its exit code and its output.
func (w *warehouse) once(code int, want string, args ...string) string {
	w.T.Helper()
	cmd := w.Command(append([]string{"replicate", "--once", "--to", w.pg.url}, args...)...)
	out, _ := cmd.CombinedOutput()
	if got := cmd.ProcessState.ExitCode(); got != code || !strings.Contains(string(out), want) {
		w.T.Fatalf("replicate %q: got exit code %d and %q, want %d and %q", args, got, out, code, want)
	}
	return string(out)
}

func (w *warehouse) awaitRows(sql, want string) {
	w.T.Helper()
	w.Await(fmt.Sprintf("%.200q from %s", want, sql), func() bool {
		got, err := w.pg.query(sql)
		return err == nil && got == want
	})
}

// awaitSame waits until PostgreSQL gives a query the result that syncsh sql gives it. No value may have a comma.
func (w *warehouse) awaitSame(sql string) {
	w.T.Helper()
	lines := strings.Split(strings.NewReplacer("\r", "", ",", "|").Replace(w.Syncsh("sql", sql, "--format", "csv")), "\n")[1:]
	slices.Sort(lines)
	w.awaitRows(sql, strings.Join(lines, "\n"))
}

// shopScript returns a script from its version, the type of its orders, and the body of its migrate.
func shopScript(version int, orders, migrate string) string {
	stepwise := strings.Contains(migrate, "cursor")
	parameters := "from"
	if stepwise {
		parameters = "from, cursor"
	}
	return fmt.Sprintf(`---@class Shop: syncsh.Object<Shop>
---@field orders %s
local Shop = object("shop", {version = %d, schema = "Shop", stepwise = %t})
function Shop:init() self.orders = {} end
function Shop:migrate(%s) %s end
function Shop.replicated:put(key, order) self.orders[key] = order end
function Shop.replicated:double() for _, order in pairs(self.orders) do order.cents = 2 * order.cents end end
`, orders, version, stepwise, parameters, migrate)
}

const plainOrders = "table<integer, {cents: integer}>"

// No method emits anything. The copy follows calls, undo, exec, migrations, a load, instances and drops.
func TestReplicateFollowsEveryWriter(t *testing.T) {
	w := newWarehouse(t, 1).start(shopScript(1, plainOrders, ""))
	w.Syncsh("eval", `for i = 1, 50 do shop:put(i, {cents = i}) end object("acme", "shop"):put(1, {cents = 7})`)
	follower := w.follow("shop.orders", "@shop.orders")
	same := func() {
		t.Helper()
		w.awaitSame("select _key, cents from shop.orders")
		w.awaitSame(`select _object, _key, cents from "@shop".orders`)
	}
	same()
	backup := filepath.Join(w.Dir, "before.snap")
	w.Syncsh("backup", backup)

	mistake, _, err := w.call("shop", "double")
	nodetest.NoError(t, err)
	same()
	for _, args := range [][]string{
		{"undo", fmt.Sprint(mistake), "--data", w.Nodes[0].Data, "--yes"},
		{"exec", "shop.orders[5] = nil shop.orders[6].cents = 0"},
		{"eval", `object("zeta", "shop"):put(2, {cents = 9})`},
		{"drop", "acme"},
		{"load", backup, "shop", "--replace"},
		{"status", "--wait", "60s"},
		{"exec", "shop.orders = {[9] = {cents = 1}}"},
	} {
		w.Syncsh(args...)
		same()
	}
	w.deploy(shopScript(2, plainOrders, "for _, order in pairs(self.orders) do order.cents = order.cents + 1 end"))
	same()
	w.deploy(shopScript(3, plainOrders, "cursor = (cursor or 0) + 1 self.orders[cursor] = {cents = 3} if cursor < 20 then return cursor end"))
	w.awaitRows(`select count(*) from "@shop".orders where cents = 3`, "40")
	same()

	w.Syncsh("drop", "zeta", "shop")
	w.awaitRows(`select (select count(*) from shop.orders), count(*) from "@shop".orders`, "0|0")
	if code := follower.Stop(t); code != 0 {
		t.Errorf("after SIGTERM, replicate exited with %d", code)
	}
}

// A user's index, view, grant and column survive a repair and three deploys. A view that prevents a drop or a retype stops
// the copy at its index, until it is dropped.
func TestReplicateFollowsTheSchema(t *testing.T) {
	w := newWarehouse(t, 1).start(shopScript(1, "table<integer, {cents: integer, zip: integer, paid: boolean}>", ""))
	w.Syncsh("eval", "for i = 1, 10 do shop:put(i, {cents = i, zip = i, paid = true}) end")
	w.once(0, "shop.orders: 10 read, 10 written, 0 deleted", "shop.orders")
	w.pg.must(`create index mine on shop.orders (zip);
		create view sums as select sum(cents), count(paid) from shop.orders;
		create view zips as select zip from shop.orders;
		grant select on shop.orders to analyst;
		alter table shop.orders add note text default 'mine';
		update shop.orders set zip = 0 where _key = 5;
		insert into shop.orders (_key) values (99)`)
	w.once(0, `"tables":[{"table":"shop.orders","read":10,"written":1,"deleted":1,"altered":0}]`, "shop.orders", "--json")

	w.follow("shop.orders")
	w.deploy(shopScript(2, "table<integer, {cents: integer, zip: integer, rate: number}>", "for _, o in pairs(self.orders) do o.paid, o.rate = nil, 0.5 end"))
	w.awaitRows("select error like '%view sums%drop what depends on it%' from syncsh.replication", "t")
	w.pg.expect("select * from sums", "55|10")
	w.pg.must("drop view sums")
	w.awaitSame("select _key, zip, rate from shop.orders")
	w.pg.expect("select count(*) from pg_attribute where attrelid = 'shop.orders'::regclass and attname = 'paid'", "0")

	w.deploy(shopScript(3, "table<integer, {cents: integer, zip: string}>", "for _, o in pairs(self.orders) do o.rate, o.zip = nil, 'D' .. o.zip end"))
	w.awaitRows("select error like '%view zips%' from syncsh.replication", "t")
	w.pg.expect("select sum(zip), count(rate) from shop.orders", "55|10")
	w.pg.must("drop view zips")
	w.awaitSame("select _key, zip from shop.orders")
	w.pg.expect(`select to_regclass('shop.mine') is not null, has_table_privilege('analyst', 'shop.orders', 'select'),
		(select count(note) from shop.orders), error from syncsh.replication`, "t|t|10|")

	w.deploy(shopScript(4, "table<string, {cents: integer, zip: string}>", "local old = self.orders self.orders = {} for k, o in pairs(old) do self.orders['o' .. k] = o end"))
	w.awaitRows("select error like '%your column note depends on them%' from syncsh.replication", "t")
	w.pg.expect("select count(note) from shop.orders", "10")
	w.pg.must("alter table shop.orders drop note")
	w.awaitSame("select _key, zip from shop.orders")
}

// Two rows swap a value on which the user has a unique index. The error's advice gets the copy going again.
func TestReplicateWithAUniqueIndex(t *testing.T) {
	w := newWarehouse(t, 1).start(shopScript(1, plainOrders, ""))
	w.Syncsh("eval", "shop:put(1, {cents = 1}) shop:put(2, {cents = 2})")
	w.once(0, "", "shop.orders")
	w.pg.must("create unique index mine on shop.orders (cents)")
	w.Syncsh("exec", "shop.orders[1].cents, shop.orders[2].cents = 2, 1")
	w.once(1, "make that constraint deferrable", "shop.orders")
	w.pg.must("drop index shop.mine; alter table shop.orders add unique (cents) deferrable")
	w.once(0, "2 written", "shop.orders")
}

const oddScript = `---@class Odd: syncsh.Object<Odd>
---@field order table<string, {text?: string, x?: number, list?: string[], map?: table<integer, string>, xmin?: integer}>
local Odd = object("odd", {schema = "Odd"})
function Odd:init() self.order = {} end
function Odd.replicated:fill(prefix)
  local rows = {
    plain = {text = "'; drop table x; --\\N\t\r\n\\.", x = -1e308, list = {}, map = {"a"}, xmin = 3},
    nul = {text = "a\0b"}, latin = {text = "caf\233"}, deep = {list = {"\0"}}, ["k\0"] = {}, ["k\255"] = {}, [("k"):rep(3000)] = {},
  }
  for key, row in pairs(rows) do self.order[prefix .. key] = row end
end
function Odd.replicated:clear() for key in pairs(self.order) do self.order[key] = nil end end
local Loose = object "loose"
function Loose:init() self.bag = {"one", ["1"] = {a = 1}, [true] = false} end
`

// Every row arrives, by a scan and as a change. One that its columns can't hold has its line of an export in _exact.
func TestReplicateLosesNoValue(t *testing.T) {
	w := newWarehouse(t, 1).start(oddScript)
	w.Syncsh("eval", `odd:fill("scanned ")`)
	follower := w.follow("odd.order", "loose.bag")
	w.awaitRows("select _key, _value from loose.bag", `"1"|{"a": 1}`+"\n"+`1|"one"`+"\ntrue|false")
	w.Syncsh("eval", `odd:fill("changed ")`)
	w.awaitRows(`select count(*) from odd."order"`, "14")

	var odd []string
	for line := range strings.SplitSeq(w.Syncsh("export", "odd.order"), "\n") {
		if !strings.Contains(line, `plain"`) {
			odd = append(odd, line)
		}
	}
	slices.Sort(odd)
	w.pg.expect(`select _exact from odd."order" where _exact is not null`, strings.Join(odd, "\n"))
	text, _ := json.Marshal("'; drop table x; --\\N\t\r\n\\.")
	w.pg.expect(`select distinct to_json(text)::text, x, list, map from odd."order" where _exact is null`, string(text)+`|-1e+308|[]|{"1": "a"}`)
	if n := strings.Count(follower.Log(), "whole in the column _exact"); n != 1 {
		t.Errorf("got %d warnings, want 1:\n%s", n, follower.Log())
	}
	w.Syncsh("eval", "odd:clear()")
	w.awaitRows(`select count(*) from odd."order"`, "0")
}

// After a restore, the copy is the only record of the lost calls. It stays until --replace is given, and that flag
// doesn't cover the cluster after the next, even for a standby that has written nothing yet.
func TestReplicateStaysWithItsCluster(t *testing.T) {
	w := newWarehouse(t, 1).start(shopScript(1, plainOrders, ""))
	node, backup := w.Nodes[0], filepath.Join(w.Dir, "old.snap")
	restore := func() {
		node.Kill()
		nodetest.NoError(t, os.RemoveAll(node.Data))
		w.Syncsh("restore", backup, "--data", node.Data, "--name", node.Name, "--addr", node.Addr)
		node.MustStart(t)
		w.Syncsh("status", "--wait", "60s")
	}
	loseACall := func(args ...string) {
		follower := w.follow(append(args, "shop.orders")...)
		w.awaitRows("select count(*) from shop.orders", "1")
		standby := w.follow(append(args, "shop.orders")...)
		standby.AwaitLine(t, "standing by")
		w.Syncsh("eval", "shop:put(2, {cents = 2})")
		w.awaitRows("select count(*) from shop.orders", "2")
		restore()
		follower.AwaitLine(t, "start the command with --replace")
		w.awaitRows("select error like '%--replace%' from syncsh.replication", "t")
		follower.Kill()
		w.Await("the standby's refusal", func() bool {
			w.pg.expect("select count(*) from shop.orders", "2")
			return strings.Contains(standby.Log(), "start the command with --replace")
		})
		standby.Kill()
		w.awaitRows("select count(*) from pg_locks where locktype = 'advisory'", "0")
		w.once(1, "start the command with --replace", "shop.orders")
		w.pg.expect("select count(*) from shop.orders", "2")
	}
	w.Syncsh("eval", "shop:put(1, {cents = 1})")
	w.Syncsh("backup", backup)
	loseACall()
	loseACall("--replace")
}

// A reader's login suffices, with TLS and a password file. The command leaves a user's table alone, even one
// that takes a copy's place, and prints no password.
func TestReplicateAsDeployed(t *testing.T) {
	w := newWarehouse(t, 3)
	w.Key = filepath.Join(w.Dir, "cluster.key")
	w.Syncsh("keygen", w.Key)
	for _, p := range w.Nodes {
		p.Args = append(p.Args, "--key-file", w.Key)
	}
	w.start(shopScript(1, plainOrders, "") + `object "other"`)
	w.Syncsh("eval", "shop:put(1, {cents = 1})")
	passwords := filepath.Join(w.Dir, "pgpass")
	nodetest.NoError(t, os.WriteFile(passwords, []byte("*:*:*:etl:"+postgresPassword), 0o600))
	as := func(user, permission string) *warehouse {
		c := *w.Cluster
		c.Key = ""
		c.Env = []string{"SYNCSH_CONNECT=" + w.Syncsh("user", "add", user, permission), "PGPASSFILE=" + passwords, "PGSSLMODE=verify-full", "PGSSLROOTCERT=" + w.pg.cert}
		return &warehouse{Cluster: &c, pg: w.pg}
	}
	reader, stranger := as("etl", "read:shop"), as("eve", "read:other")

	const mine = "create table shop.orders (_key bigint primary key, cents bigint, _exact text); insert into shop.orders values (7, 7)"
	w.pg.must("create schema shop; " + mine)
	reader.once(1, "rename it", "shop.orders")
	w.pg.must("alter table shop.orders rename to own")
	reader.once(1, "no such table: shop.ordres", "shop.ordres")
	reader.once(0, "1 written", "shop.orders")
	stranger.once(5, "", "shop.orders")
	stranger.once(5, "", "@shop.orders")
	w.pg.expect("select _key from shop.orders union all select _key from shop.own", "1\n7")

	nodetest.OutputIn(t, w.Dir, nodetest.Binary, "cert", "127.0.0.1")
	reader.once(1, "certificate", "shop.orders", "--to", w.pg.url+"?sslrootcert="+filepath.Join(w.Dir, "tls.crt"))
	for to, code := range map[string]int{
		"postgres://etl:hunter2@" + w.pg.addr + "/warehouse":  1,
		"postgres://etl:hun/ter2@" + w.pg.addr + "/warehouse": 2,
		w.pg.url + "?password=hunter2&sslmode=no":             2,
	} {
		cmd := reader.Command("replicate", "--once", "shop.orders")
		cmd.Env = append(cmd.Env, "SYNCSH_TO="+to)
		out, _ := cmd.CombinedOutput()
		if got := cmd.ProcessState.ExitCode(); got != code || strings.Contains(string(out), "ter2") {
			t.Errorf("got exit code %d and %q, want %d and no password", got, out, code)
		}
	}

	reader.follow("shop.orders")
	w.awaitRows("select ssl from pg_stat_ssl join pg_locks using (pid) where locktype = 'advisory'", "t")
	w.Syncsh("eval", "shop:put(2, {cents = 2})")
	w.awaitRows("select count(*) from shop.orders", "2")
	reader.follow("shop.orders").AwaitLine(t, "standing by")
	w.pg.must("drop table shop.orders; " + mine)
	w.Syncsh("eval", "shop:put(7, {cents = 9})")
	w.Await("a refusal", func() bool {
		out, _ := reader.Command("replicate", "--once", "--to", w.pg.url, "shop.orders").CombinedOutput()
		return strings.Contains(string(out), "was not created by")
	})
	w.pg.expect("select _key, cents from shop.orders", "7|7")
}

// TestReplicatePage copies two tables, follows an exec, and reads the lag.
func TestReplicatePage(t *testing.T) {
	t.Parallel()
	pg := startPostgres(t)
	if steps, _ := pagetest.RunDocument(t, "docs/REPLICATE.md", "WAREHOUSE="+pg.url, "PGPASSWORD="+postgresPassword); !t.Failed() && steps < 9 {
		t.Errorf("the page has only %d steps", steps)
	}
}

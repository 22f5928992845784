package replicate

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

const firmScript = `---@class Firm: syncsh.Object<Firm>
---@field orgs table<integer, {name: string}>
---@field bills table<integer, {org: integer, cents: integer}>
local Firm = object("firm", {schema = "Firm"})
function Firm:init()
  self.orgs = {{name = "Acme"}, {name = "Globex"}}
  self.bills = {{org = 1, cents = 5}, {org = 2, cents = 7}}
end
`

// awaitError waits until the status of every table has an error with the given text.
func (w *warehouse) awaitError(text string) {
	w.T.Helper()
	w.awaitRows(fmt.Sprintf("select bool_and(coalesce(error like '%%%s%%', false)) from syncsh.replication", text), "t")
}

// A cascade or a trigger that would make the copy wrong stops it at its index, with the user's data. Harmless ones work.
func TestReplicateWithCascadesAndTriggers(t *testing.T) {
	w := newWarehouse(t, 1).start(firmScript)
	follower := w.follow("firm.bills", "firm.orgs")
	same := func() {
		t.Helper()
		w.awaitSame("select _key, name from firm.orgs")
		w.awaitSame("select _key, org, cents from firm.bills")
	}
	same()
	w.insist(`alter table firm.bills add note text default 'mine', add touched boolean,
			add constraint owner foreign key (org) references firm.orgs on delete cascade;
		create table firm.archive () inherits (firm.orgs);
		insert into firm.archive values (1, 'Old'), (9, 'Older');
		create function touch() returns trigger language plpgsql as
			$$ begin update firm.bills set touched = true where _key = new._key; return null; end $$;
		create trigger touch after update of cents on firm.bills for each row execute procedure touch()`)
	w.Syncsh("exec", "firm.orgs[1], firm.orgs[3], firm.bills[1] = nil, {name = 'Initech'}, {org = 3, cents = 6}")
	w.awaitRows("select _key, org, note, touched from firm.bills", "1|3|mine|t\n2|2|mine|")
	w.pg.expect("select count(*) from firm.archive", "2")
	w.insist("drop table firm.archive")
	if log := follower.Log(); strings.Contains(log, "would make") || strings.Contains(log, "was changed") {
		t.Errorf("harmless changes caused a warning:\n%s", log)
	}

	w.Syncsh("exec", "firm.orgs[2] = nil")
	w.awaitError(`would make "firm"."bills" differ`)
	w.pg.expect("select count(note), (select count(*) from firm.orgs) from firm.bills", "2|2")
	w.insist("alter table firm.bills drop constraint owner")
	same()

	w.insist(`create function double() returns trigger language plpgsql as $$ begin new.cents = 2 * new.cents; return new; end $$;
		create trigger double before insert on firm.bills for each row execute procedure double()`)
	w.Syncsh("exec", "firm.bills[3] = {org = 3, cents = 1}")
	w.awaitError("remove that action or trigger")
	w.pg.expect("select count(*) from firm.bills", "2")
	w.insist("drop trigger double on firm.bills")
	same()

	// Without any change in the cluster, only the sum shows an edit.
	w.insist("update firm.bills set cents = 0 where _key = 1")
	same()
	w.pg.expect("select count(note) from firm.bills", "3")
}

// A cascade may not delete from the copy of another command. The status names a constraint, but not the row.
func TestReplicateBesideAnotherCommand(t *testing.T) {
	w := newWarehouse(t, 1).start(firmScript)
	w.once(0, "", "firm.bills", "firm.orgs")
	w.pg.must("alter table firm.bills add foreign key (org) references firm.orgs on delete cascade; alter table firm.orgs add constraint short check (length(name) < 7)")
	w.Syncsh("exec", "firm.orgs[1].name = 'Top Secret'")
	w.once(1, "Top Secret", "firm.orgs")
	w.pg.expect("select error like '%short%', error like '%Secret%' from syncsh.replication where error is not null", "t|f")
	w.Syncsh("exec", "firm.orgs[1] = nil")
	w.once(1, "rows of firm.bills, which another command copies", "firm.orgs")
	w.pg.expect("select count(*) from firm.bills", "2")
}

// The user's values stay when a schema is added, and when a table without one may have been renamed.
func TestReplicateKeepsTheUsersValues(t *testing.T) {
	const loose = "local Shop = object 'shop'\nfunction Shop:init() self.orders = {} end"
	w := newWarehouse(t, 1).start(loose)
	w.Syncsh("exec", "shop.orders = {{cents = 1}, {cents = 2}}")
	w.once(0, "2 written", "shop.orders")
	w.pg.must("alter table shop.orders add note text; update shop.orders set note = 'called' where _key = '2'")

	w.Syncsh("exec", "shop.sales, shop.orders = shop.orders, nil")
	w.once(1, "your column note depends on its rows; if they were deleted, make it an empty table", "shop.orders")
	w.Syncsh("exec", "shop.sales, shop.orders = nil, shop.sales")
	w.deploy(shopScript(2, plainOrders, ""))
	w.once(0, "0 deleted", "shop.orders")
	w.pg.expect("select _key + 1, cents, note from shop.orders", "2|1|\n3|2|called")
	w.Syncsh("exec", "shop.orders = {}")
	w.once(0, "2 deleted", "shop.orders")
}

// A cluster whose disk was put back counts as another one, even after its index has passed the copy's.
func TestReplicateNoticesAClusterThatWentBack(t *testing.T) {
	w := newWarehouse(t, 1).start(shopScript(1, plainOrders, ""))
	node := w.Nodes[0]
	earlier := filepath.Join(w.Dir, "earlier")
	restart := func(between func()) {
		node.Stop(t)
		between()
		node.MustStart(t)
		w.Syncsh("status", "--wait", "60s")
	}
	restart(func() { nodetest.NoError(t, os.CopyFS(earlier, os.DirFS(node.Data))) })
	w.Syncsh("eval", "for i = 1, 30 do shop:put(i, {cents = i}) end")
	w.once(0, "30 written", "shop.orders")
	restart(func() {
		nodetest.NoError(t, os.RemoveAll(node.Data))
		nodetest.NoError(t, os.Rename(earlier, node.Data))
	})
	w.once(1, "before it went back", "shop.orders")
	w.Syncsh("eval", "for i = 1, 60 do shop:put(1, {cents = i}) end")
	w.once(1, "start the command with --replace", "shop.orders")
	w.pg.expect("select count(*) from shop.orders", "30")
	w.once(0, "29 deleted", "shop.orders", "--replace")
	w.once(0, "0 written", "shop.orders")
}

const accountsScript = `---@class Guest
---@field hash? string
---@field [string] any

---@class App: syncsh.Object<App>
---@field users table<integer, {name: string, hash: string}>
---@field guests table<string, Guest>
local App = object("app", {schema = "App"})
function App:init()
  self.users = {{name = "a\0b", hash = "secret"}}
  self.guests = {g = {hash = "secret", seen = 4}}
end
local Other = object "other"
function Other:init() self.users = {} end
`

// An omitted field leaves every column, and only --replace brings it back.
func TestReplicateOmitsAField(t *testing.T) {
	w := newWarehouse(t, 1).start(accountsScript)
	tables := []string{"app.users", "app.guests", "--schema", "Staging"}
	with := func(flags ...string) []string { return append(flags, tables...) }
	const secrets = `select count(*) from (select u::text from "Staging".users u union all select g::text from "Staging".guests g) r (text) where text like '%secret%'`
	w.once(1, `no schema declares the field "hsah"`, with("--omit", "app.users.hsah")...)
	w.once(0, "", tables...)
	w.pg.expect(secrets, "2")
	w.pg.must("alter table syncsh.replication drop omitted") // as release 0.17 created it
	w.once(0, "", tables...)

	omit := with("--omit", "app.users.hash", "--omit", "app.guests.hash")
	follower := w.follow(omit...)
	w.awaitRows(secrets, "0")
	w.Syncsh("exec", "app.users[2] = {name = 'c', hash = 'secret'}")
	w.awaitRows(`select count(*), count(_exact), (select _value from "Staging".guests) from "Staging".users`, `2|1|{"seen": 4}`)
	follower.Stop(t)
	w.awaitRows("select count(*) from pg_locks where locktype = 'advisory'", "0")
	w.once(1, "pass --omit for it, or --replace to copy it", tables...)
	w.pg.expect(secrets, "0")
	w.once(0, "", with("--replace")...)
	w.pg.expect(secrets, "3")
	w.once(1, "is a copy of app.users", "other.users", "--schema", "Staging")
}

// Row security stops the command only on a copy, and not on a table that a trigger writes.
func TestReplicateWithRowSecurityOnAnAuditTable(t *testing.T) {
	w := newWarehouse(t, 1).start(firmScript)
	w.once(0, "", "firm.orgs")
	w.pg.must(`create table firm.audit (name text);
		alter table firm.audit enable row level security, force row level security;
		create policy anyone on firm.audit using (true);
		create function audit() returns trigger language plpgsql as $$ begin insert into firm.audit values (new.name); return null; end $$;
		create trigger audit after insert on firm.orgs for each row execute procedure audit()`)
	w.Syncsh("exec", "firm.orgs[3] = {name = 'Initech'}")
	w.once(0, "", "firm.orgs")
	w.pg.expect("select name from firm.audit", "Initech")

	w.pg.must("alter table firm.orgs enable row level security, force row level security; create policy readers on firm.orgs for select using (true)")
	w.Syncsh("exec", "firm.orgs[3] = nil")
	w.once(1, "without FORCE ROW LEVEL SECURITY", "firm.orgs")
	w.pg.must("alter table firm.orgs no force row level security")
	w.once(0, "1 deleted", "firm.orgs")
}

// The command outlasts a role's timeout, row security and a new password, and lets the server freeze old rows.
func TestReplicateOnAStrictServer(t *testing.T) {
	w := newWarehouse(t, 1).start(firmScript)
	admin := func(sql string) string {
		t.Helper()
		got, err := w.pg.queryAt(w.pg.adminURL(), sql)
		nodetest.NoError(t, err)
		return got
	}
	passwords := filepath.Join(w.Dir, "pgpass")
	setPassword := func(password string) {
		nodetest.NoError(t, os.WriteFile(passwords, []byte("*:*:*:etl:"+password), 0o600))
	}
	setPassword(postgresPassword)
	w.Env = []string{"SYNCSH_CONNECT=" + w.Connect(), "PGPASSFILE=" + passwords, "PGOPTIONS=-c statement_timeout=1500"}
	w.once(0, "", "firm.orgs")
	w.pg.must(`create function slow() returns trigger language plpgsql as $$ begin perform pg_sleep(2); return null; end $$;
		create trigger slow after insert on firm.orgs for each row execute procedure slow();
		alter table firm.orgs enable row level security, force row level security`)
	w.Syncsh("exec", "firm.orgs[3] = {name = 'Initech'}")

	// The tables have a copy, so the command is not wrong, and waits for the cause to go.
	follower := w.follow("firm.orgs")
	w.awaitError("row-level security")
	w.insist("alter table firm.orgs no force row level security")
	w.awaitSame("select _key, name from firm.orgs")

	const oldestStage = "select min(relfrozenxid::text::bigint) from pg_class where relpersistence = 't' and relkind = 'r'"
	w.awaitRows("select ("+oldestStage+") > "+w.pg.must("select txid_current()"), "t")

	admin("alter role etl password 'rotated'")
	admin("select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'syncsh replicate'")
	follower.AwaitLine(t, "password authentication failed")
	setPassword("rotated")
	w.Await("a session with the new password", func() bool { return admin("select count(*) from pg_locks where locktype = 'advisory'") == "1" })

	admin("create database latin owner etl encoding 'LATIN1' template template0")
	w.once(1, "use one with UTF8", "firm.orgs", "--to", "postgres://etl@"+w.pg.addr+"/latin")
}

// The user's collation hides no change, and an update is no insert.
func TestReplicateUpdatesInPlace(t *testing.T) {
	w := newWarehouse(t, 1).start(shopScript(1, "table<string, {name: string}>", ""))
	w.Syncsh("exec", "shop.orders = {a = {name = 'de la cruz'}, b = {name = 'x'}}")
	w.once(0, "2 written", "shop.orders")
	if _, err := w.pg.query("create collation shop.anycase (provider = icu, locale = 'und-u-ks-level2', deterministic = false)"); err != nil {
		t.Skipf("needs PostgreSQL 12 with ICU: %v", err)
	}
	w.pg.must(`alter table shop.orders alter name type text collate shop.anycase, alter _key type text collate shop.anycase, add number serial;
		create table shop.arrivals (name text);
		create function shop.arrive() returns trigger language plpgsql as $$ begin insert into shop.arrivals values (new._key); return new; end $$;
		create trigger arrive before insert on shop.orders for each row execute procedure shop.arrive()`)

	w.Syncsh("exec", "shop.orders.a.name = 'De La Cruz' shop.orders.B, shop.orders.b = shop.orders.b, nil")
	follower := w.follow("shop.orders") // which begins with a scan
	w.awaitRows("select _key, name, number from shop.orders", "B|x|3\na|De La Cruz|1")
	w.Syncsh("exec", "shop.orders.a.name = 'DE LA CRUZ' shop.orders.b, shop.orders.B = shop.orders.B, nil")
	w.awaitRows("select _key, name, number from shop.orders", "a|DE LA CRUZ|1\nb|x|4")
	w.pg.expect("select * from shop.arrivals", "B\nb")
	if log := follower.Log(); strings.Contains(log, "retrying") {
		t.Errorf("a round has failed:\n%s", log)
	}
}

// A table from a dump is still a copy, with the user's column and the omitted field. A lookalike is not.
func TestReplicateRecognizesARestoredTable(t *testing.T) {
	w := newWarehouse(t, 1).start(firmScript)
	w.once(0, "", "firm.bills", "--omit", "firm.bills.org")
	w.pg.must("alter table firm.bills add note text default 'mine'; comment on table firm.bills is 'also mine'")
	dump := filepath.Join(w.Dir, "bills.dump")
	nodetest.NoError(t, w.pg.client("pg_dump", "--format", "custom", "-t", "firm.bills", "-f", dump))
	w.Syncsh("exec", "firm.bills[1].cents = 6")
	nodetest.NoError(t, w.pg.client("pg_restore", "--clean", dump))

	w.once(1, "was copied without the field", "firm.bills")
	w.once(0, "1 written", "firm.bills", "--omit", "firm.bills.org")
	w.pg.expect("select cents, note from firm.bills", "6|mine\n7|mine")
	w.pg.expect("select relation, omitted, error from syncsh.replication", `firm.bills|["org"]|`)

	w.pg.must("alter table firm.bills rename to old; create table firm.bills (like firm.old including all)")
	w.once(1, "was not created by", "firm.bills", "--omit", "firm.bills.org")
}

// Release 0.18 left the column of a removed field as NULL, and wrote no label. A view on that column stops nothing.
func TestReplicateKeepsAnAbandonedColumn(t *testing.T) {
	w := newWarehouse(t, 1).start(firmScript)
	w.once(0, "", "firm.bills")
	w.pg.must(`alter table firm.bills add former text, add recent text default 'filled';
		comment on constraint bills_pkey on firm.bills is null;
		update syncsh.replication set columns = columns || '["former", "recent"]';
		create view report as select cents, former from firm.bills`)
	for range 2 {
		w.once(0, "0 written", "firm.bills")
	}
	w.pg.expect("select attname from pg_attribute where attrelid = 'firm.bills'::regclass and attname in ('former', 'recent')", "former")
	w.pg.must("drop view report; alter table firm.bills drop former")
	w.once(0, "0 written", "firm.bills")
}

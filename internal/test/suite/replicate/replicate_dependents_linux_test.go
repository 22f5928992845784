package replicate

import (
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// The copy stalls rather than drop a column that another table stores as part of a row, however deeply.
func TestReplicateKeepsStoredRows(t *testing.T) {
	w := newWarehouse(t, 1).start(shopScript(1, "table<string, {cents: integer, note?: string}>", ""))
	w.Syncsh("exec", "shop.orders.a = {cents = 5, note = 'cash'}")
	w.once(0, "1 written", "shop.orders")
	w.pg.must(`create table a (old shop.orders); insert into a select o from shop.orders o;
		create table b (olds shop.orders[]);
		create type change as (old shop.orders); create table c (changes change[]);
		create view whole as select o from shop.orders o; create table d (nested whole);
		create materialized view e as select o from shop.orders o;
		create function cents_of(shop.orders) returns bigint language sql as 'select $1.cents'`)
	w.Syncsh("exec", "shop.orders.a = {cents = 6}")
	w.deploy(shopScript(2, "table<string, {cents: integer}>", ""))
	for _, step := range [][2]string{
		{"changes of c", "drop table c"},
		{"nested of d", "drop table d"},
		{"o of e", "drop materialized view e"},
		{"old of a", "alter table a alter old type jsonb using to_jsonb(old)"},
		{"olds of b", "drop table b"},
	} {
		w.once(1, step[0]+" stores rows", "shop.orders")
		w.pg.expect("select cents, note from shop.orders", "5|cash")
		w.pg.must(step[1])
	}
	w.once(0, "1 written", "shop.orders") // the view, the type and the function store nothing
	w.pg.expect("select old ->> 'note', (select to_jsonb(o) ? 'note' from shop.orders o) from a", "cash|f")
}

// The user's comment on the primary key stays, and a dump is recognized although that comment has replaced the label.
func TestReplicateKeepsACommentOnTheKey(t *testing.T) {
	w := newWarehouse(t, 1).start(firmScript)
	const key = "from pg_constraint where conname = 'bills_pkey'"
	const begins = "select obj_description(oid, 'pg_constraint') like E'The bill''s number.\\n\\nWritten by%' " + key
	follower := w.follow("firm.bills")
	w.awaitSame("select _key, cents from firm.bills")
	w.insist("comment on constraint bills_pkey on firm.bills is 'The bill''s number.'")
	w.awaitRows(begins, "t")
	follower.Stop(t)
	w.awaitRows("select count(*) from pg_locks where locktype = 'advisory'", "0")

	dump := filepath.Join(w.Dir, "bills.dump")
	nodetest.NoError(t, w.pg.client("pg_dump", "--format", "custom", "-t", "firm.bills", "-f", dump))
	nodetest.NoError(t, w.pg.client("pg_restore", "--clean", dump))
	w.Syncsh("exec", "firm.bills[1].cents = 6")
	w.once(0, "", "firm.bills", "--omit", "firm.bills.org") // which changes the label
	w.pg.expect("select cents from firm.bills", "6\n7")
	w.pg.expect(begins, "t")
}

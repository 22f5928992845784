package replicate

import (
	"context"
	"strings"
	"sync"
	"testing"
)

// A conversion of several steps renames a field, and changes another. Readers in PostgreSQL see all old rows or all new ones.
func TestReplicateShowsAConversionAtOnce(t *testing.T) {
	const (
		summary = `select count(*), sum(n), count(coalesce(to_jsonb(o)->>'cents', to_jsonb(o)->>'mills')) from shop.orders o`
		before  = "2000|2000|2000"
		after   = "2000|4000|2000"
	)
	w := newWarehouse(t, 1).start(shopScript(1, "table<integer, {cents: integer, n: integer}>", ""))
	w.Syncsh("exec", "for i = 1, 2000 do shop:put(i, {cents = i, n = 1}) end")
	w.follow("shop.orders")
	w.awaitRows(summary, before)

	ctx, stop := context.WithCancel(t.Context())
	var reader sync.WaitGroup
	defer reader.Wait()
	defer stop()
	reader.Go(func() {
		for ctx.Err() == nil {
			if got, err := w.pg.query(summary); err != nil || (got != before && got != after) {
				t.Errorf("a reader got %q (%v), want %q or %q", got, err, before, after)
				return
			}
		}
	})
	w.deploy(strings.Replace(shopScript(2, "table<integer, {mills: integer, n: integer}>", ""), "version = 2", `version = 2, convert = {orders = {[2] = function(order)
  for _ = 1, 500 do end
  return {mills = 10 * order.cents, n = 2}
end}}`, 1))
	w.awaitRows(summary, after)
	w.Syncsh("exec", "shop.orders[1].mills = 7")
	w.awaitSame("select _key, mills from shop.orders")
}

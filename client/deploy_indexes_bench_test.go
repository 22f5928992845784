package client_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
)

const largeShop = `local S = object("shop", {%s})
function S:init() self.rows = {{email = "e1", age = 1}} end
function S.replicated:fill(first, n) for i = first, first + n - 1 do self.rows[i] = {email = "e" .. i, age = 1} end end
function S:migrate(_, first)
  first = first or 1
  for i = first, math.min(first + 9999, #self.rows) do self.rows[i].age = 2 end
  return self.rows[first + 10000] and first + 10000
end`

// BenchmarkCallsBesideBuild reports the slowest call while a unique index is built and dropped, and while the same rows
// are migrated in steps of at most 10,000. Run it with -benchtime 1x.
func BenchmarkCallsBesideBuild(b *testing.B) {
	b.Run("rows=1000000", func(b *testing.B) {
		callsBesideBuild(b, func(c *client.Client) string {
			const batch = 5000
			for first := 1; first <= 1_000_000; first += batch {
				_, err := c.Call(b.Context(), "shop", "fill", first, batch)
				check(err)
			}
			return "shop"
		})
	})
	b.Run("instances=50000", func(b *testing.B) {
		callsBesideBuild(b, func(c *client.Client) (last string) {
			for i := range 50_000 {
				last = fmt.Sprintf("shop%05d", i)
				check(c.Create(b.Context(), last, "shop"))
			}
			return last
		})
	})
}

// callsBesideBuild takes a function that adds the data, and returns the object that is migrated last.
func callsBesideBuild(b *testing.B, fill func(*client.Client) string) {
	data := b.TempDir()
	nodes := cluster.Start(b, 1, func(_ int, cfg *node.Config) { cfg.Data = data })
	c, caller := nodes.Dial(client.Config{Timeout: time.Minute}), nodes.Dial(client.Config{Timeout: time.Minute})
	deploy := func(options string) { cluster.Deploy(b, c, "shop.lua", fmt.Sprintf(largeShop, options)) }
	cluster.DeployBuiltins(b, c, "counter")
	deploy("")
	last := fill(c)
	var build, migration time.Duration
	for version := 1; b.Loop(); version++ {
		build = max(build, slowestCall(b, caller, func() {
			deploy(fmt.Sprintf(`version = %d, indexes = {rows = {by_email = {"email", unique = true}}}`, version))
			deploy(fmt.Sprintf("version = %d", version))
		}))
		migration = max(migration, slowestCall(b, caller, func() {
			deploy(fmt.Sprintf("version = %d, stepwise = true", version+1))
			_, err := c.Get(b.Context(), last, "rows", 1) // it waits for the migration
			check(err)
		}))
	}
	b.ReportMetric(build.Seconds()*1000, "ms-beside-build")
	b.ReportMetric(migration.Seconds()*1000, "ms-beside-migration")
	b.ReportMetric(build.Seconds()/migration.Seconds(), "build/migration")
}

// slowestCall makes one call after the other while work runs.
func slowestCall(b *testing.B, c *client.Client, work func()) time.Duration {
	result := make(chan time.Duration)
	go func() {
		var slowest time.Duration
		for b.Context().Err() == nil {
			began := time.Now()
			if _, err := c.Call(b.Context(), "counter", "inc"); err != nil {
				b.Error(err)
			}
			slowest = max(slowest, time.Since(began))
			select {
			case result <- slowest:
				return
			case <-time.After(time.Millisecond):
			}
		}
	}()
	work()
	return <-result
}

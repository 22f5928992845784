package replicate

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/sleep"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/scripts"
)

// ledgerOfRelease017 returns the ledger's script from that release's backup.
func ledgerOfRelease017(t *testing.T) string {
	snapshot, err := persist.OpenSnapshotFile("../../release/testdata/2955ab37/backup.snap", nil)
	nodetest.NoError(t, err)
	defer snapshot.Close()
	m, err := luafsm.Restore(snapshot, luafsm.Options{})
	nodetest.NoError(t, err)
	deployed := m.Setup().Scripts()
	return deployed[slices.IndexFunc(deployed, func(s command.Script) bool { return s.Name == "ledger.lua" })].Source
}

// While a ledger is converted, each report on its payments fails, and a copy of its former table keeps its rows.
// The deploy waits for the conversion, so the reports that follow it are complete.
func TestReportsOnALedgerAreNeverShort(t *testing.T) {
	w := newWarehouse(t, 1).start(`object "unused"`)
	old := filepath.Join(t.TempDir(), "ledger.lua")
	nodetest.NoError(t, os.WriteFile(old, []byte(ledgerOfRelease017(t)), 0o600))
	w.Syncsh("deploy", old)
	for _, prefix := range []string{"a", "b", "c"} {
		w.Syncsh("exec", `ledger:open("ann") for i = 1, 1000 do ledger:deposit("ann", 2, "`+prefix+`-key" .. i) end`)
	}
	w.once(0, "3000 written", "ledger.keys")

	ledger, _ := scripts.Get("ledger.lua")
	ledger.Source = strings.Replace(ledger.Source, "conversion_pause = 0.005", "conversion_pause = 3600", 1)
	_, _, err := w.admin.Deploy(t.Context(), []client.Script{ledger})
	nodetest.NoError(t, err)
	const incomplete = "ledger.payments is incomplete"
	for _, args := range [][]string{
		{"sql", "select sum(amount) from ledger.payments"},
		{"sql", `select count(*) from "@ledger".payments`},
		{"export", "ledger.payments"},
	} {
		if out, err := w.Command(args...).CombinedOutput(); err == nil || !strings.Contains(string(out), incomplete) {
			t.Errorf("%q: got %.200q and %v, want the error %q", args, out, err, incomplete)
		}
	}
	w.once(1, incomplete, "ledger.payments")
	w.once(1, "keys is not a table in ledger", "ledger.keys") // the only error at which release 0.17 stops too
	w.pg.expect("select count(*) from ledger.keys", "3000")

	_, _, err = w.admin.Deploy(t.Context(), []client.Script{{Name: "ledger.lua", Source: strings.Replace(ledger.Source, "= 3600", "= 0.2", 1)}})
	nodetest.NoError(t, err)
	w.Syncsh("call", "ledger", "expire")
	w.Syncsh("deploy", "ledger")
	w.once(0, "3000 written", "ledger.payments")
	w.pg.expect(`select sum(amount), min("to"), pg_typeof(min(amount)) from ledger.payments`, "6000|ann|bigint")
}

const bookshop = `local Shop = object "shop"
function Shop:init() self.price = 20 end
function Shop.replicated:set_price(price) self.price = price end
function Shop.replicated:sell(key) ledger:transfer("ann", "till", self.price, key, {tag = "books"}) end`

// A wrong price is repaired on three nodes while customers buy. No row changes its amount, and the plain sums are right, both
// in SQL and in a copy that has followed the mistake and its repair.
func TestWrongPriceIsRepairedUnderTraffic(t *testing.T) {
	w := newWarehouse(t, 3).start(`object "unused"`)
	w.Syncsh("deploy", "ledger")
	w.deploy(bookshop)
	w.Syncsh("exec", `ledger:open("ann") ledger:open("till") ledger:deposit("ann", 1e9, "top-up") shop:sell("first") ledger:refund("first", 5, "torn")`)
	w.follow("ledger.payments")

	var sales atomic.Int64
	stop := nodetest.InBackground(t, func(ctx context.Context) {
		for sleep.For(ctx, 20*time.Millisecond) {
			if _, _, err := w.call("shop", "sell", fmt.Sprint("order/", sales.Load())); err != nil {
				t.Errorf("a customer's purchase has failed: %v", err)
			}
			sales.Add(1)
		}
	})
	awaitSales := func() {
		enough := sales.Load() + 10
		w.Await("ten more sales", func() bool { return sales.Load() >= enough })
	}
	awaitSales()
	mistake, _, err := w.call("shop", "set_price", 200)
	nodetest.NoError(t, err)
	awaitSales()
	w.Syncsh("undo", fmt.Sprint(mistake), "--amend", "ledger", "--data", w.Nodes[1].Data, "--yes")
	awaitSales()
	stop()

	gross := 20 * (sales.Load() + 1)
	const byTag = `select tag, sum(amount), sum(refunded) from ledger.payments where tag is not null group by tag`
	w.awaitSame(byTag)
	w.pg.expect(byTag, fmt.Sprintf("books|%d|5", gross))
	w.awaitSame(`select "to", sum(amount), count(*), count(undoes), count(undone) from ledger.payments group by "to"`)
	w.pg.expect(`select count(*) >= 10, min(amount), max(amount) from ledger.payments where undone is not null`, "t|200|200")
	if got, want := strings.TrimSpace(w.Syncsh("call", "ledger", "balance", "till")), fmt.Sprint(gross-5); got != want {
		t.Errorf("the till has %s, want %s", got, want)
	}
	w.AwaitEqual(3)
}

func TestCopyKeepsATableThatTheSchemaHasLost(t *testing.T) {
	w := newWarehouse(t, 1).start(`object "unused"`)
	path := filepath.Join(t.TempDir(), "box.lua")
	deploy := func(source string) {
		nodetest.NoError(t, os.WriteFile(path, []byte(source), 0o600))
		w.Syncsh("deploy", path)
	}
	deploy(`local Box = object("box")
function Box:init() self.old = {a = 1} end`)
	w.once(0, "1 written", "box.old")
	deploy(`local Box = object("box", {version = 2, schema = "State"})
---@class State
---@field new table<string, integer>

function Box:init() self.new = {} end
function Box:migrate() self.new, self.old = copy(self.old), nil end`)
	w.once(1, "the schema does not have it", "box.old")
	w.pg.expect("select count(*) from box.old", "1")
}

package repl

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/service"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/test/effort"
)

const orderScript = `---@alias Size "s"|"m"

---@class Order
---@field who string the customer
---@field size? Size

local Shop = object("shop", {indexes = {orders = {by_who = {"who", "n"}}}})
function Shop:init()
  self.orders = {x = {who = "ann", n = 7}, y = {who = "bob", n = 6}, z = {who = "ann", n = 5}}
  self["old orders"], self.open = {}, true
end
function Shop.replicated:fill(rows, bytes)
  for _ = 1, rows do
    table.insert(self.orders, {who = "cid", n = #self.orders + 1, note = ("x"):rep(bytes)})
  end
end`

// A shopPrompt is a console on a real node, since that has the cursors.
type shopPrompt struct {
	*client.Client
	t       *testing.T
	console *Console
	out     *shelltest.Buffer
	// onPage, if set, is called before each page of a selection is requested, and returns the query to send.
	onPage func(q command.SelectQuery) []byte
}

func newShopPrompt(t *testing.T, pretty *luatext.Pretty) *shopPrompt {
	e, err := StartEmbedded(t.Context(), service.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	if _, _, err := e.Client.Deploy(t.Context(), []client.Script{{Name: "shop.lua", Source: orderScript}}); err != nil {
		t.Fatal(err)
	}
	p := &shopPrompt{Client: e.Client, t: t, out: shelltest.NewBuffer()}
	s := shell.New(shell.Config{Cluster: p, Out: p.out, Err: p.out, Pretty: pretty})
	t.Cleanup(s.Close)
	p.console = NewConsole(s, p, "input", nil)
	p.check(`all = table.with_index(shop, "by_who") of = {ann = all:where("ann"), cid = all:where("cid")}`, "")
	return p
}

func (p *shopPrompt) Do(op client.Op, mode client.Mode, timeout time.Duration, payload []byte, done func(command.Result, error)) {
	d := codec.NewDecoder(payload)
	if kind, _ := command.DecodeQueryKind(&d); op == client.OpQuery && kind == command.Select {
		if q, _ := command.DecodeSelect(&d); q.Cursor != 0 && p.onPage != nil {
			payload = p.onPage(q)
		}
	}
	p.Client.Do(op, mode, timeout, payload, done)
}

// check requires that the output or the error of an input ends with want, apart from its spacing.
func (p *shopPrompt) check(input, want string) {
	p.t.Helper()
	if _, err := p.console.Lines(p.t.Context(), input); err != nil {
		fmt.Fprint(p.out, err)
	}
	got := strings.Join(strings.Fields(p.out.Take()), " ")
	if !strings.HasSuffix(got, want) || (want == "" && got != "") {
		p.t.Errorf("%s: got %q, want it to end with %q", input, got[max(len(got)-300, 0):], want)
	}
}

func TestTableListsASelection(t *testing.T) {
	p := newShopPrompt(t, nil)
	p.check(".table of.ann", "KEY n who z 5 ann x 7 ann (2 rows)")
	p.check("_[2][1]", "x")
	p.check(".table of.ann:range{from = 6} n", "KEY n x 7 (1 row)")
	p.check(".table all n | where n < 7 | sort n desc", "KEY n y 6 z 5 (2 rows)")
	p.check(".table of.cid", "(0 rows)")
	p.check(".json on\n.table of.ann", `[["z",{"n":5,"who":"ann"}],["x",{"n":7,"who":"ann"}]]`)
}

func TestTableReadsALargeSelectionFromOneVersion(t *testing.T) {
	effort.Long(t)
	p := newShopPrompt(t, &luatext.Pretty{Width: func() int { return 80 }})
	p.check("for _ = 1, 11 do shop:fill(1000, 0) end", "")
	p.check(".table of.cid n", "50 50 (the first 50 rows; .page shows more)")
	p.check(".all", "11000 11000 (11000 rows)")
	p.check(".table of.cid:range{offset = 5, reverse = true} | count", "10995")

	// Between two pages, the last row becomes the first.
	moveLast := func(q command.SelectQuery) []byte {
		if q.At != 0 {
			if _, err := p.ExecLua(t.Context(), "shop.orders[11000].n = 0"); err != nil {
				t.Error(err)
			}
		}
		return command.AppendSelect(nil, q)
	}
	p.onPage = moveLast
	p.check(".table of.cid n | where KEY == 10000 or KEY == 11000", "KEY n 10000 10000 11000 11000 (2 rows)")

	p.onPage = func(q command.SelectQuery) []byte {
		q.Cursor += q.At << 32 // as on another node, which doesn't know the cursor
		return moveLast(q)
	}
	p.check(".table of.cid | count", "than the node has the memory to keep")
	p.check(".table of.ann | count", "2")
}

// The second row fits in a message only without the first.
func TestTableReadsASelectionOfLargeRows(t *testing.T) {
	p := newShopPrompt(t, nil)
	if err := p.SetSetting(t.Context(), "message_bytes", 100_000); err != nil {
		t.Fatal(err)
	}
	p.check("shop:fill(1, 40000) shop:fill(2, 80000)", "")
	p.check(".table of.cid n", "KEY n 1 1 2 2 3 3 (3 rows)")
}

func TestHelpShowsTablesAndTypes(t *testing.T) {
	t.Cleanup(extendTabTimeout())
	p := newShopPrompt(t, nil)
	p.check("?shop", `tables: "old orders", orders index by_who on orders (who, n)`)
	p.check("?Order", "Order: a record, declared in shop.lua who string the customer size? Size")
	p.check("?Size", `Size: "s"|"m", declared in shop.lua`)
	p.check("?Warehouse", "no object or function 'Warehouse'")
}

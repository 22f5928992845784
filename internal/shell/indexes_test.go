package shell

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

const indexedScript = `local Shop = object("shop", {indexes = {orders = {
  by_customer = {"customer", "cents"}, by_code = {"code", unique = true}, by_tag = {"tags[]"},
}}})
function Shop:init()
  self.orders = {
    {customer = "ann", cents = 30, code = "a", tags = {"gift"}},
    {customer = "bob", cents = 20, code = false},
    {customer = "ann", cents = 10},
  }
end
function Shop.replicated:raise(id) self.orders[id].cents = self.orders[id].cents + 100 end
function Shop.replicated:fill(n) for _ = 1, n do table.insert(self.orders, {customer = "cid"}) end end
function Shop.query:first() return table.with_index(self, "by_customer"):where("ann"):page{limit = 1} end
function Shop:gifts() return table.with_index(self, "by_tag"):where("gift"):count() end`

// indexedSession returns a session with two selections, and a function that returns an input's output or error.
func indexedSession(t *testing.T) (*Session, func(string) string) {
	c, out := shelltest.New(), shelltest.NewBuffer()
	if _, _, err := c.Deploy(t.Context(), []command.Script{{Name: "shop.lua", Source: indexedScript}}); err != nil {
		t.Fatal(err)
	}
	s := New(Config{Cluster: c, Out: out, Err: out})
	t.Cleanup(s.Close)
	if err := s.Refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	run := func(source string) string {
		if err := s.Input(t.Context(), "input", 1, source); err != nil {
			return "! " + err.Error()
		}
		return strings.Join(strings.Fields(out.Take()), " ")
	}
	run(`all = table.with_index(shop, "by_customer") ann = all:where("ann")`)
	return s, run
}

func TestSelectionsInClientCode(t *testing.T) {
	_, run := indexedSession(t)
	for _, c := range [][2]string{
		{`all:count(), ann:count(), ann:where(10):count(), ann:count{from = 11}`, "3 2 1 1"},
		{`local row, id = table.with_index(shop, "by_code"):get(false) return row.cents, id`, "20 2"},
		{`table.with_index(shop, "by_code"):get("z")`, "nil nil"},
		{`for id, row in ann:range{reverse = true} do print(id, row.cents) end`, "1 30 3 10"},
		{`for id in all:where("nobody"):range() do print(id) end`, ""},
		{`shop:gifts()`, "1"},
		{`ann`, "selection of shop; read it with :get, :count, :page or :range"},
		// A method's cursor is valid in the client.
		{`local _, cursor = shop:first() return ann:page{limit = 5, ids = true, cursor = cursor}`, "{1} nil"},
		// A loop reads one version, so it does not meet the rows that it moves again.
		{`for id in ann:range() do print(id) shop:raise(id) end`, "3 1"},
	} {
		if got := run(c[0]); got != c[1] {
			t.Errorf("%s: got %q, want %q", c[0], got, c[1])
		}
	}
}

func TestMistakesInASelectionAreRefused(t *testing.T) {
	_, run := indexedSession(t)
	for source, want := range map[string]string{
		`table.with_index(shop, "by_cod"):count()`:   "shop has no index 'by_cod'",
		`table.with_index(shop.orders, "by_code")`:   "object expected",
		`table.with_index(shop, "by_code", "a")`:     "pass values to :where or :get",
		`table.with_index(shop, "by_code"):get(nil)`: "not nil",
		`all:where(nil)`:                "takes one value",
		`all:where("ann", 10)`:          "takes one value",
		`all.where("ann")`:              "with a colon",
		`ann:where(1):where(2):count()`: "has no field after",
		`ann:get(10)`:                   "is not unique",
		`ann:count{form = 1}`:           "option 'form'",
		`ann:page{}`:                    "needs a limit",
		`ann[1]`:                        "has only the methods",
		`#ann`:                          "attempt to get length",
		`for _ in pairs(ann) do end`:    "table expected",
	} {
		got := run(source)
		if !strings.HasPrefix(got, "! ") || !strings.Contains(got, want) || strings.Contains(got, "'?'") {
			t.Errorf("%s: got %q, want an error with %q", source, got, want)
		}
	}
}

// A loop over too many rows must not end as if it had seen them all. Its advice leads to all of them.
func TestLongRangeOfASelection(t *testing.T) {
	_, run := indexedSession(t)
	run(`for _ = 1, 10 do shop:fill(1000) end`)
	for _, c := range [][2]string{
		{`local n = 0 for _ in all:where("cid"):range() do n = n + 1 end return n`, "10000"},
		{`for _ in all:range() do end`, "only 10000 rows of this range fit in one response; read it with :page and its cursor"},
		{`local n, ids, cursor = 0 repeat ids, cursor = all:page{limit = 4000, ids = true, cursor = cursor} n = n + #ids until not cursor return n`, "10003"},
	} {
		if got := run(c[0]); !strings.HasSuffix(got, c[1]) {
			t.Errorf("%s: got %q, want %q", c[0], got, c[1])
		}
	}
}

func TestHelpListsIndexes(t *testing.T) {
	s, run := indexedSession(t)
	run(`object("outlet", "shop")`)
	const want = "unique index by_code on orders (code) index by_customer on orders (customer, cents) index by_tag on orders (tags[])"
	for _, name := range []string{"shop", "outlet"} {
		err := s.Help(t.Context(), name)
		if got := run("do end"); err != nil || !strings.HasSuffix(got, want) {
			t.Errorf("?%s: got %q and %v, want it to end with %q", name, got, err, want)
		}
	}
}

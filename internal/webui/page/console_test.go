package page

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/server/service"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/scripts"
)

var tableRows = flag.Int("rows", 5000, "size of the table in TestRecordsOfALargeTable, a multiple of 5000")

const shopSource = `local Shop = object "shop"

function Shop:init()
  self.orders, self.placed = {}, 0
end

local customers = {"Ann Lee", "Bo Andersen", "Chidi Okafor", "Dana Weiss", "Emre Kaya"}
local states = {"paid", "shipped", "open"}

function Shop.replicated:fill(count)
  for id = self.placed + 1, self.placed + count do
    self.orders[id] = {customer = customers[id % 5 + 1], cents = id * 7919 % 20000, state = states[id % 3 + 1], items = {"tea", "cup"}}
  end
  self.placed = self.placed + count
end

function Shop.replicated:ship(id) self.orders[id].state = "shipped" end
function Shop.replicated:put(key, value) self[key] = copy(value) end
function Shop.replicated:fail(why) error(why, 0) end
function Shop.replicated:later(seconds, method, arg) after(seconds, method, arg) end

--- Returns a part of an order's price.
---@param id integer
---@param cents number at most the price
---@param reason "damaged"|"late"
---@param note? string
---@return number left
function Shop.replicated:refund(id, cents, reason, note)
  local order = self.orders[id]
  order.cents = order.cents - cents
  order.refund = {reason = reason, note = note, by = select(2, caller())}
  return order.cents
end

function Shop.query:count() return self.placed end
`

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func deployScript(t *testing.T, c *client.Client, name, source string) {
	t.Helper()
	if _, err := deploy.Run(t.Context(), c, []client.Script{{Name: name, Source: source}}); err != nil {
		t.Fatal(err)
	}
}

// startShop starts a node with an object named shop. It returns an administrator's client, and a
// function that adds a user with the given permissions and returns a client logged in as that user.
func startShop(t *testing.T) (admin *client.Client, newUserClient func(permissions ...string) *client.Client) {
	t.Helper()
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte(secure.NewKey().Line()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := cluster.StartNode(t, node.Config{Name: "n1", Addr: "127.0.0.1:0", Expect: 1, KeyFile: key})
	dial := func(cfg client.Config) *client.Client {
		cfg.Addrs = []string{n.Addr()}
		return cluster.Dial(t, cfg)
	}
	admin = dial(client.Config{KeyFile: key})
	deployScript(t, admin, "shop.lua", shopSource)
	return admin, func(permissions ...string) *client.Client {
		return dial(client.Config{User: "anna", Secret: must(admin.AddUser(t.Context(), "anna", permissions...))})
	}
}

// newConsole returns a Console whose timeouts are long enough for a busy test host.
func newConsole(t *testing.T, c *client.Client) *Console {
	console := NewConsole(c)
	console.lookTimeout = patience
	console.idleMax = patience
	console.Timeout = patience
	t.Cleanup(console.Close)
	return console
}

// openConsole returns a Console that acts as if one web page had been opened, so that tests can
// send it requests without a browser.
func openConsole(t *testing.T, c *client.Client) *Console {
	console := newConsole(t, c)
	console.Ask(t.Context(), []byte(`{"op": "new"}`))
	return console
}

// requestView sends the request r to the console server c, as the console's web page would. It
// returns the decoded response (the data for one view of the page), or else the error message that
// the page would show to the user.
func requestView[T any](t *testing.T, c *Console, r consoleRequest) (view T, errorMessage string) {
	t.Helper()
	r.World = 1
	a := consoleAnswer{View: &view}
	if err := json.Unmarshal(c.Ask(t.Context(), must(json.Marshal(r))), &a); err != nil || a.Error != "" {
		t.Fatal(err, a.Error)
	}
	return view, a.Problem
}

// shopRecords reads one page of rows from the table at the given path in the shop object.
func shopRecords(t *testing.T, c *Console, q recordsQuery, path ...string) recordsPage {
	t.Helper()
	q.location = location{"shop", path}
	r, problem := requestView[recordsPage](t, c, consoleRequest{Op: "records", Records: q})
	if problem != "" {
		t.Fatal(problem)
	}
	return r
}

// formatRange summarises a page of table rows as "FIRST..LAST", using the keys of its first and
// last row. It prepends "<" if the table has rows before this page, and appends ">" if it has rows
// after it.
func (r recordsPage) formatRange() string {
	if len(r.Rows) == 0 {
		return "empty"
	}
	text := r.Rows[0].Label + ".." + r.Rows[len(r.Rows)-1].Label
	if r.Earlier {
		text = "<" + text
	}
	if r.Later {
		text += ">"
	}
	return text
}

// The console splits a large Lua table into pages of rows, and can jump directly to any page. Where
// the large table appears as a field of its parent, the console must show only its size, not its
// contents.
func TestRecordsOfALargeTable(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	n := *tableRows
	for range n / 5000 {
		must(admin.ExecLua(t.Context(), `local n = #shop.orders for id = n + 1, n + 5000 do shop.orders[id] = {cents = id} end`))
	}
	c := openConsole(t, admin)
	root := shopRecords(t, c, recordsQuery{})
	if orders := root.Rows[0].Value; root.formatRange() != "orders..placed" || orders.Size != n || orders.Text != "" {
		t.Errorf("the object: %s, orders is %+v", root.formatRange(), orders)
	}
	number := strconv.Itoa
	for _, step := range []struct {
		q    recordsQuery
		want string
	}{
		{recordsQuery{}, "1..50>"},
		{recordsQuery{Key: number(50)}, "<51..100>"},
		{recordsQuery{Key: number(51), Backward: true}, "1..50>"},
		{recordsQuery{Backward: true}, fmt.Sprintf("<%d..%d", n-49, n)},
		{recordsQuery{Key: number(n - 50)}, fmt.Sprintf("<%d..%d", n-49, n)},
		{recordsQuery{Seek: "4321"}, "<4321..4370>"},
		{recordsQuery{Seek: "nothing"}, "empty"},
	} {
		r := shopRecords(t, c, step.q, "orders")
		if r.formatRange() != step.want || r.Size != n {
			t.Errorf("%+v: got %s of %d, want %s", step.q, r.formatRange(), r.Size, step.want)
		}
	}
}

// This test covers how the web console shows Lua tables with unusual keys and values. Keys of
// different types, such as 5 and "5", must look different, and the user must be able to open the
// value under each key. Large values must be truncated, so that the response stays small and all
// rows still fit on one page.
func TestRecordsOfUnusualTables(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	must(admin.ExecLua(t.Context(), `
		shop.keys = {[true] = 1, [5] = 2, ["5"] = 3, ["a b"] = 4, ["true"] = 5, ["\255\0"] = 6, [""] = 7}
		shop.digits = {["10"] = 1, ["20"] = 2, ["30"] = 3}
		shop.mixed = {{a = 1, id = 1}, {b = "x", id = 2}, 3}
		shop.by_user = {ann = {[7] = {show = "Aida"}}, bob = {[9] = {show = "Tosca"}}}
		shop.only_ann = {ann = {x7 = {show = "Aida"}}, bob = {}}
		shop.wide, shop.large = {}, {}
		for i = 1, 30 do shop.wide[i] = {["field" .. i] = i} end
		for i = 1, 4 do shop.large[i] = i % 2 == 0 and ("x"):rep(50000) or {("y"):rep(50000), 2} end`))
	c := openConsole(t, admin)

	var got []string
	for _, r := range shopRecords(t, c, recordsQuery{}, "keys").Rows {
		got = append(got, r.Label+"="+shopRecords(t, c, recordsQuery{}, "keys", r.Key).Value.Text)
	}
	if want := []string{`true=1`, `5=2`, `""=7`, `"5"=3`, `"a b"=4`, `"true"=5`, `"\255\000"=6`}; !slices.Equal(got, want) {
		t.Errorf("keys: got %v, want %v", got, want)
	}
	if got := shopRecords(t, c, recordsQuery{Seek: "20"}, "digits").formatRange(); got != `<"20".."30"` {
		t.Errorf("digits as a string key: %s", got)
	}
	if got := shopRecords(t, c, recordsQuery{Seek: `"5"`}, "keys").Rows[0].Label; got != `"5"` {
		t.Errorf("a quoted key: %s", got)
	}
	if r := shopRecords(t, c, recordsQuery{}, "mixed"); len(r.Columns) != 3 || r.Rows[1].Cells[0] != nil || r.Rows[1].Cells[1].Text != `"x"` || r.Rows[2].Value.Text != "3" {
		t.Errorf("records with different fields: %s", must(json.Marshal(r)))
	}
	for _, name := range []string{"by_user", "only_ann"} {
		if r := shopRecords(t, c, recordsQuery{}, name); len(r.Columns) != 0 || !strings.Contains(r.Rows[0].Value.Text, "Aida") {
			t.Errorf("%s, records by id: %s", name, must(json.Marshal(r)))
		}
	}
	if r := shopRecords(t, c, recordsQuery{}, "wide"); len(r.Columns) != 0 || r.Rows[29].Value.Text != "{field30 = 30}" {
		t.Errorf("too many fields: %s", must(json.Marshal(r)))
	}
	r := shopRecords(t, c, recordsQuery{}, "large")
	if size := len(must(json.Marshal(r))); r.formatRange() != "1..4" || r.Rows[2].Value.Size != 2 || !r.Rows[3].Value.Clipped || size > 2000 {
		t.Errorf("large values: %s in %d bytes", r.formatRange(), size)
	}
	late := tableReader{timeline: c.timeline, object: "shop", path: command.Path{codec.AppendString(nil, "large")}}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if got := must(late.records(ctx, recordsQuery{})).formatRange(); got != "1..1>" {
		t.Errorf("a page that has used up its time: %s", got)
	}
}

// The console lets the user review a deploy before confirming it. The review changes nothing, and
// confirming must not overwrite another deploy that was made after the review.
func TestDeployMatchesReview(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	c := openConsole(t, admin)
	deployed := func() string {
		s, _ := requestView[script](t, c, consoleRequest{Op: "source", Name: "shop"})
		return s.Source
	}
	mine, theirs := "local cron = require('syncsh.cron')\n"+shopSource, shopSource+"-- theirs\n"
	r, problem := requestView[review](t, c, consoleRequest{Op: "review", Name: "shop.lua", Text: mine})
	if !slices.Contains(r.Diff, "+local cron = require('syncsh.cron')") || !slices.Contains(r.Report, "also deploys the built-in module syncsh.cron.lua") || deployed() != shopSource {
		t.Fatal(r, problem)
	}
	deployScript(t, admin, "shop.lua", theirs)
	_, problem = requestView[[]string](t, c, consoleRequest{Op: "deploy", Name: "shop.lua", Text: mine, Base: r.Base})
	if !strings.Contains(problem, "review it again") || deployed() != theirs {
		t.Fatalf("a stale review: %q", problem)
	}
	if r, _ = requestView[review](t, c, consoleRequest{Op: "review", Name: "shop.lua", Text: mine}); !slices.Contains(r.Diff, "--- theirs") {
		t.Errorf("the second diff: %q", r.Diff)
	}
	if _, problem = requestView[[]string](t, c, consoleRequest{Op: "deploy", Name: "shop.lua", Text: mine, Base: r.Base}); problem != "" || deployed() != mine {
		t.Errorf("a current review: %q", problem)
	}
}

// The review names a risk, which then stops the deploy.
func TestReviewNamesRisks(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	deployScript(t, admin, "box.lua", "---@class Box\nobject('box', {schema = 'Box'})")
	c := openConsole(t, admin)
	r, problem := requestView[review](t, c, consoleRequest{Op: "review", Name: "box.lua", Text: "object 'box'"})
	if !slices.ContainsFunc(r.Report, func(line string) bool { return strings.HasPrefix(line, "risk: ") }) {
		t.Errorf("no risk in %q %s", r.Report, problem)
	}
	_, problem = requestView[[]string](t, c, consoleRequest{Op: "deploy", Name: "box.lua", Text: "object 'box'", Base: r.Base})
	if !strings.Contains(problem, "[schema-lost]\nnothing was changed") {
		t.Errorf("the deploy got %q", problem)
	}
}

// The review shows each diagnostic once, and knows the types that deployed modules declare.
func TestReviewWarnsOnce(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	c := openConsole(t, admin)
	deployScript(t, admin, "types.lua", "---@class Item\n---@field id integer\nreturn {}")
	for _, row := range []struct {
		name, source string
		warnings     int
	}{
		{"vault.lua", "local V = object('vault', {strict = false})\n---@private\nfunction V.replicated:wipe() end", 1},
		{"box.lua", "local types = require('types')\nlocal B = object 'box'\n---@param item Item\nfunction B.replicated:put(item) self.item = item end", 0},
	} {
		r, problem := requestView[review](t, c, consoleRequest{Op: "review", Name: row.name, Text: row.source})
		if report := strings.Join(r.Report, "\n"); problem != "" || strings.Count(report, "warning: ") != row.warnings {
			t.Errorf("%s: want %d warnings, got %s%s", row.name, row.warnings, problem, report)
		}
	}
}

// A user who may call only one method sees the object's name in the console, but neither its state
// nor its timers.
func TestConsoleWithOneMethod(t *testing.T) {
	t.Parallel()
	_, login := startShop(t)
	c := openConsole(t, login("call:shop.ship"))
	if l, problem := requestView[objectList](t, c, consoleRequest{Op: "objects"}); l.Matches != 1 {
		t.Error(l, problem)
	}
	for _, r := range []consoleRequest{{Op: "records", Records: recordsQuery{location: location{Object: "shop"}}}, {Op: "timers", Name: "shop"}} {
		if _, problem := requestView[any](t, c, r); !strings.Contains(problem, "anna may not read the state of shop") {
			t.Errorf("%s: %q", r.Op, problem)
		}
	}
}

// This test sends requests to the web console without a browser. First, tab completion must work
// even before the user has run any input. Second, when the browser stops polling, the console must
// stop the timers and watches that the user started. Otherwise they could keep writing to the
// cluster after the user has left.
func TestConsoleWithoutBrowser(t *testing.T) {
	t.Parallel()
	e, err := repl.StartEmbedded(t.Context(), service.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	if _, err := deploy.Run(t.Context(), e.Client, scripts.Default()); err != nil {
		t.Fatal(err)
	}
	c := NewConsole(e.Client)
	defer c.Close()
	await := func(request, want string) {
		t.Helper()
		for by := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
			got := string(c.Ask(t.Context(), []byte(request)))
			if strings.Contains(got, want) {
				return
			} else if time.Now().After(by) {
				t.Fatalf("%s: got %s, want %s", request, got, want)
			}
		}
	}
	await(`{"op": "new"}`, `"world":1`)
	await(`{"op": "hint", "world": 1, "text": "counter:i"}`, `"inc("`)
	await(`{"op": "input", "world": 1, "text": "every(0.05, function() counter:inc() end)"}`, `"world":1`)
	await(`{"op": "move", "world": 1}`, `"end"`)
	c.idleMax = time.Millisecond
	await(`{"op": "move", "world": 1}`, "timers and watches were stopped")
}

// The chart of memory has the whole process, which is far more than the budget of an idle node holds.
func TestTrendHasTheProcess(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	if got := openConsole(t, admin).monitor.samples()[0].Memory["n1"]; got < 4<<20 {
		t.Errorf("got %d bytes, want at least 4 MiB", got)
	}
}

package rehearsal

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// shopScript has data of several shapes. Its prices in cents collide with each other, and with the ids.
const shopScript = `local S = object "shop"
function S:init()
  self.people, self.orders, self.likes, self.tags, self.prices = {}, {}, {}, {}, {}
  for i = 1, 200 do
    local login = "u" .. i
    self.people[login] = {login = login, name = "Name " .. i, admin = i % 2 == 0, level = i % 5, status = i % 3 == 0 and "idle" or "busy"}
    self.orders[i] = {id = 201 - i, code = "c" .. i, price = i / 4, buyer = login}
    self.likes[login] = i % 4 == 0 or nil
    self.tags[i] = "t" .. i
    self.prices[1000 + i] = i * 1000
  end
end
object "archive"`

// rehearseMigration runs the body of a migrate on the state of shopScript. There is no replay.
func rehearseMigration(t *testing.T, body string) *Migration {
	t.Helper()
	m := machineWith(t, "shop.lua", shopScript)
	source := fmt.Sprintf(`local S = object("shop", {version = 2})
local function each(t, f) for k, v in pairs(t) do f(v, k) end end
function S:migrate() %s end
object "archive"`, body)
	final, err := new(Past).migrate(context.Background(), m, []command.Script{{Name: "shop.lua", Source: source}}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	g, err := final.compare(replay{})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// addDefaults adds more values than any of the migrations below removes.
const addDefaults = ` each(self.orders, function(o) o.currency, o.at, o.paid, o.note, o.tries = "EUR", now(), false, "", 0 end)`

func TestRowsThatDisappearAreALoss(t *testing.T) {
	for name, body := range map[string]string{
		"a table":                        `self.people = nil`,
		"a table read with ipairs":       `local new = {} for k, p in ipairs(self.people) do new[k] = p end self.people = new`,
		"one row":                        `self.people["u" .. 7] = nil`,
		"one item of a list":             `table.remove(self.tags)`,
		"a set of known names":           `self.likes = nil`,
		"rows that get the same key":     `local by = {} each(self.orders, function(o) by[o.id % 50] = o end) self.orders = by`,
		"a table, while adding defaults": `self.tags = nil` + addDefaults,
		"rows, while stamping the rest":  `for i = 1, 20 do table.remove(self.orders) end each(self.orders, function(o) o.at = o.id + 0.1 end)`,
		"rows, while adding an index":    `table.remove(self.orders) self.by = {} each(self.orders, function(o) self.by[o.code:upper()] = {o.id} end)`,
		"rows, while moving the others":  `archive.tags = {unpack(self.tags, 1, 150)} self.tags = nil`,
	} {
		if g := rehearseMigration(t, body); len(g.Losses) != 1 || g.Losses[0].Object != "shop" {
			t.Errorf("losing %s: got the losses %+v, want one of shop", name, g.Losses)
		}
	}
}

func TestFieldsThatDisappearAreOnlyListed(t *testing.T) {
	for name, c := range map[string]struct{ path, body string }{
		"a field":                        {"shop.people[*].name", `each(self.people, function(p) p.name = nil end)`},
		"a flag":                         {"shop.people[*].admin", `each(self.people, function(p) p.admin = nil end)`},
		"a field with small numbers":     {"shop.people[*].level", `each(self.people, function(p) p.level = nil end)`},
		"a field, overwritten":           {"shop.people[*].name", `each(self.people, function(p) p.name = p.nmae or "" end)`},
		"numbers, overwritten":           {"shop.prices[*]", `each(self.prices, function(_, k) self.prices[k] = 0 end)`},
		"a field of a list made a map":   {"shop.orders[*].buyer", `local by = {} each(self.orders, function(o) by[o.code] = {id = o.id, price = o.price} end) self.orders = by`},
		"a field, while adding defaults": {"shop.people[*].name", `each(self.people, function(p) p.name = nil end)` + addDefaults},
		"a field, while adding an index": {"shop.people[*].name", `self.by_code = {} each(self.orders, function(o) self.by_code[o.code] = o.buyer end) each(self.people, function(p) p.name = nil end)`},
		"a field, while converting":      {"shop.people[*].name", `each(self.people, function(p) p.name = nil end) each(self.orders, function(o) o.code = o.code:upper() end)`},
	} {
		g := rehearseMigration(t, c.body)
		if want := (Removal{c.path, 200, "value"}); len(g.Losses) > 0 || !slices.Contains(g.Disappears, want) {
			t.Errorf("%s: got the losses %+v and the removals %v, want no loss and %v", name, g.Losses, g.Disappears, want)
		}
	}
}

func TestMigrationsThatLoseNothing(t *testing.T) {
	const reindex = `local by = {} each(self.orders, function(o) o = copy(o) %s end) self.orders = by`
	for name, c := range map[string]struct {
		body      string
		converted bool
	}{
		"nothing":                      {``, false},
		"defaults":                     {addDefaults, false},
		"a renamed table":              {`self.users, self.people = self.people, nil`, false},
		"a renamed field":              {`each(self.people, function(p) p.title, p.name = p.name, nil end)`, false},
		"a move to another object":     {`archive.people, self.people = self.people, nil`, false},
		"a list to a map by a string":  {fmt.Sprintf(reindex, `by[o.code] = o o.code = nil`), false},
		"a list to a map by 1 to n":    {fmt.Sprintf(reindex, `by[o.id] = o o.id = nil`), true},
		"a list to a map by a new key": {fmt.Sprintf(reindex, `by[o.code:upper()] = o o.code = nil`), true},
		"rows grouped by a field":      {`local by = {} each(self.people, function(p, k) by[p.level] = by[p.level] or {} by[p.level][k] = p p.level = nil end) self.people = by`, false},
		"a map to a list":              {`local list = {} each(self.prices, function(n, k) list[#list + 1] = {sku = k, cents = n} end) self.prices = list`, false},
		"a field that repeats its key": {`each(self.people, function(p) p.login = nil end)`, true},
		"a list to a set":              {`local set = {} each(self.tags, function(tag) set[tag] = true end) self.tags = set`, false},
		"a set to a list":              {`local list = {} each(self.likes, function(_, k) list[#list + 1] = k end) self.likes = list`, true},
		"a set to a flag":              {`each(self.likes, function(_, k) self.people[k].liked = true end) self.likes = nil`, false},
		"records to pairs":             {`self.pairs = {} each(self.orders, function(o, i) self.pairs[i] = {o.id, o.code, o.price, o.buyer} end) self.orders = nil`, false},
		"euros to cents":               {`each(self.orders, function(o) o.price = o.price * 100 end)`, true},
		"milliseconds to seconds":      {`each(self.prices, function(n, k) self.prices[k] = n / 1000 end)`, true},
		"numbers to strings":           {`each(self.prices, function(n, k) self.prices[k] = tostring(n) end)`, true},
		"a split string":               {`each(self.people, function(p) p.first, p.last = p.name:match("(%S+) (%S+)") p.name = nil end)`, true},
		"constants to flags":           {`each(self.people, function(p) p.busy, p.status = p.status == "busy", nil end)`, true},
		"small numbers to constants":   {`each(self.people, function(p) p.level = ({"a", "b", "c", "d", "e"})[p.level + 1] end)`, true},
	} {
		g := rehearseMigration(t, c.body)
		if converted := len(g.Converted) > 0; len(g.Losses) > 0 || converted != c.converted {
			t.Errorf("%s: got the losses %+v and the conversions %v, want no loss and converted=%v", name, g.Losses, g.Converted, c.converted)
		}
	}
}

// A migration that only adds or moves values needs no sheet. Any other gets one.
func TestMovesNeedNoSheet(t *testing.T) {
	for name, c := range map[string]struct {
		body       string
		needsSheet bool
	}{
		"defaults":              {addDefaults, false},
		"a renamed field":       {`each(self.people, function(p) p.title, p.name = p.name, nil end)`, false},
		"swapped fields":        {`each(self.people, function(p) p.login, p.name = p.name, p.login end)`, false},
		"one value not moved":   {`each(self.people, function(p, k) p.title, p.name = k ~= "u" .. 7 and p.name or nil, nil end)`, true},
		"a value under new key": {`self.prices[1], self.prices[1001] = self.prices[1001], nil`, true},
		"a removed table":       {`self.likes = nil`, true},
	} {
		if g := rehearseMigration(t, c.body); (g.values != nil) != c.needsSheet {
			t.Errorf("%s: got a sheet: %v, want %v", name, g.values != nil, c.needsSheet)
		}
	}
}

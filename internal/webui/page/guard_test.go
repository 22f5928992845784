package page

import (
	"errors"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// An edit never lands on another record after a list has shifted, however much the records resemble each other. That
// holds whether the list shifts before the console reads it again, or just before the chunk runs.
func TestEditNeverLandsOnAnotherRecord(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	c := openConsole(t, admin)
	const shift = `table.remove(shop.l, 1)`
	const large = `("x"):rep(300000), ("y"):rep(300000)`
	for _, row := range []struct{ name, list, path, meanwhile string }{
		{"only a number differs", `{{n = 1, s = "open"}, {n = 2, s = "open"}}`, "1/s", shift},
		{"only a nested table differs", `{{s = "open", t = {1}}, {s = "open", t = {2}}}`, "1/s", shift},
		{"a new record has the same strings", `{{n = 1, s = "open"}}`, "1/s", `shop.l = {{n = 2, s = "open"}}`},
		{"a new record has the same fields", `{{s = "open", t = {1}}}`, "1/t/1", `shop.l = {{s = "open", t = {1, 2}}}`},
		{"a new record has another id", `{{id = 1, s = "open"}}`, "1/s", `shop.l = {{id = 2, s = "open"}}`},
		{"the ids repeat", `{{id = 1, s = "open", t = {1}}, {id = 1, s = "open", t = {2}}}`, "1/s", shift},
		{"outer items differ in a string", `{{s = "a", l = {{v = 0}}}, {s = "b", l = {{v = 0}}}}`, "1/l/1/v", shift},
		{"outer items differ in a number", `{{s = "a", n = 1, l = {{v = 0}}}, {s = "a", n = 2, l = {{v = 0}}}}`, "1/l/1/v", shift},
		{"outer items differ in a long string", `{{s = ("a"):rep(200), l = {{v = 0}}}, {s = ("b"):rep(200), l = {{v = 0}}}}`, "1/l/1/v", shift},
		{"outer items differ in a table", `{{s = "a", l = {{v = 0}, 1}}, {s = "a", l = {{v = 0}, 2}}}`, "1/l/1/v", shift},
		{"an outer item has a field more", `{{s = "a", l = {{v = 0}}}, {s = "a", z = "b", l = {{v = 0}}}}`, "1/l/1/v", shift},
		{"a new outer item has another id", `{{id = 1, s = "a", l = {{v = 0}}}}`, "1/l/1/v", `shop.l[1] = {id = 2, s = "a", l = {{v = 0}}}`},
		{"the inner list shifts", `{{s = "a", l = {{v = 0, n = 1}, {v = 0, n = 2}}}}`, "1/l/1/v", `table.remove(shop.l[1].l, 1)`},
		{"the next outer item takes over a status", `{{n = 1, s = "packing", l = {{id = 7, v = 1}}}, {n = 2, s = "waiting", l = {{id = 7, v = 1}}}}`,
			"1/l/1/v", shift + ` shop.l[1].s = "packing"`},
		{"the next large item takes over a status", `{{n = 1, s = "packing", v = 1, a = {` + large + `}}, {n = 2, s = "waiting", v = 1, a = {` + large + `}}}`,
			"1/v", shift + ` shop.l[1].s = "packing"`},
		{"rows of a matrix", `{{0, 1}, {0, 2}}`, "1/1", shift},
	} {
		must(admin.ExecLua(t.Context(), `shop.l = `+row.list))
		at := location{"shop", strings.Split("l/"+row.path, "/")}
		d := must(c.draft(t.Context(), at))
		found := must(c.readEditable(t.Context(), at, false))
		must(admin.ExecLua(t.Context(), row.meanwhile))
		args := command.Path{found.guarded, found.value}.Append(nil)
		_, late := write(t.Context(), admin, command.AppendExec(nil, editChunk("shop", found, false), args))
		_, early := c.edit(t.Context(), edit{location: at, Digest: d.Digest, Text: "99"})
		if late == nil || !errors.Is(early, errChanged) {
			t.Errorf("%s: got the errors %v and %v, want two refusals", row.name, early, late)
		}
	}
}

// What neither identifies the record nor is edited may change between a draft and its edit.
func TestEditIgnoresOtherChanges(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	deployScript(t, admin, "depot.lua", `---@class Depot: syncsh.Object<Depot>
		---@field sites {name: string, paid: integer, stock: table<integer, {left: integer}>, customers: table[]}[]
		local Depot = object("depot", {schema = "Depot"})
		function Depot:init()
			self.sites = {}
			for i, name in ipairs({"North", "South"}) do
				self.sites[i] = {name = name, paid = 0, stock = {{left = 5}, {left = 5}}, customers = {}}
				for c = 1, 300 do self.sites[i].customers[c] = {name = "c" .. c, city = "Voss", paid = 0} end
				self.sites[i].customers[9].id = 9
			end
		end
		function Depot.replicated:pay(c)
			local site = self.sites[1]
			site.paid, site.customers[c].paid = site.paid + 1, site.customers[c].paid + 1
			site.stock[2].left = site.stock[2].left - 1
			table.insert(site.customers, {name = "new"})
		end`)
	c := openConsole(t, admin)
	for _, row := range []struct {
		path, text string
		payer      int
		byNames    bool
		applies    bool
	}{
		{"customers/2/city", `"Oslo"`, 1, false, true},
		{"customers/3", `{name = "Cy"}`, 1, false, true},
		{"customers/4/phone", `"555"`, 1, false, true},
		{"stock/1/left", `9`, 1, false, true},
		{"customers/9/city", `"Oslo"`, 9, false, true},
		{"customers/1/city", `"Oslo"`, 1, false, false},
		{"customers/1/city", `"Oslo"`, 1, true, true},
		{"customers/1/paid", `-1`, 1, true, false},
		{"name", `"East"`, 1, true, true},
	} {
		at := location{"depot", strings.Split("sites/1/"+row.path, "/")}
		digest := must(c.draft(t.Context(), at)).Digest
		if row.byNames {
			digest = must(c.draft(t.Context(), at)).ByNames.Digest
		}
		must(admin.Call(t.Context(), "depot", "pay", row.payer))
		_, err := c.edit(t.Context(), edit{location: at, Digest: digest, ByNames: row.byNames, Text: row.text})
		if (err == nil) != row.applies || errors.Is(err, errChanged) == row.applies {
			t.Errorf("%+v: got the error %v", row, err)
		}
	}
}

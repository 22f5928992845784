package page

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A table that is declared as a map has no gap to close, whatever its keys are. Any other may be a list.
func TestDeclaredMapIsNoList(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	deployScript(t, admin, "blog.lua", `---@class Blog: syncsh.Object<Blog>
		---@field map table<integer, string[]>
		---@field list table<integer, string>[]
		---@field plain table
		local Blog = object("blog", {schema = "Blog"})
		function Blog:init()
			local function nested() return {{"a", "b"}, {}, {}} end
			self.map, self.list, self.plain = nested(), nested(), nested()
		end`)
	c := openConsole(t, admin)
	for path, later := range map[string]int{"map/1": 0, "map/1/1": 1, "list/1": 2, "list/1/1": 0, "plain/1": 2, "plain/1/1": 1} {
		at := location{"blog", strings.Split(path, "/")}
		d := must(c.draft(t.Context(), at))
		_, err := c.edit(t.Context(), edit{location: at, Digest: d.Digest, Delete: true, CloseGap: true, DryRun: true})
		if isList := later > 0; d.InList != isList || d.Later != later || (err == nil) != isList {
			t.Errorf("%s: got the draft %+v and, for closing the gap, the error %v; want %d later items", path, d, err, later)
		}
	}
}

// An edit inside an item that is too large to compare still notices that another item has taken its place.
func TestEditInsideALargeItem(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	c := openConsole(t, admin)
	const rotate = `table.insert(shop.stores, table.remove(shop.stores, 1))`
	for _, row := range []struct {
		identity, meanwhile string
		applies             bool
	}{
		{`"store " .. i`, `shop.stores[1].sales = 1 shop.stores[1].customers[2].city = "Bodø"`, true},
		{`"store " .. i`, rotate, false},
		{`i`, rotate, false},
		{`"store " .. i`, `table.insert(shop.stores, {})`, true},
		{`"store " .. i`, `table.remove(shop.stores[1].customers, 1)`, false},
	} {
		must(admin.ExecLua(t.Context(), fmt.Sprintf(`
			shop.stores = {}
			for i = 1, 2 do
				local large = ("x"):rep(300000)
				shop.stores[i] = {a = large, b = large, id = %s, sales = 0, customers = {{city = "Voss", n = 1}, {city = "Voss", n = 2}}}
			end`, row.identity)))
		at := location{"shop", []string{"stores", "1", "customers", "1", "city"}}
		d := must(c.draft(t.Context(), at))
		found := must(c.readEditable(t.Context(), at, false))
		must(admin.ExecLua(t.Context(), row.meanwhile))
		args := command.Path{found.guarded, found.value}.Append(nil)
		_, late := write(t.Context(), admin, command.AppendExec(nil, editChunk("shop", found, false), args))
		_, early := c.edit(t.Context(), edit{location: at, Digest: d.Digest, Text: "1"})
		if (late == nil) != row.applies || errors.Is(early, errChanged) == row.applies {
			t.Errorf("%+v: got the errors %v and %v", row, early, late)
		}
	}
	must(admin.ExecLua(t.Context(), `shop.stores[3], shop.stores[1].id, shop.stores[2].id = nil`))
	if _, err := c.draft(t.Context(), location{"shop", []string{"stores", "1", "sales"}}); !strings.Contains(fmt.Sprint(err), "no field tells it") {
		t.Errorf("large items with equal fields: got the error %v, want a refusal", err)
	}
}

func TestEditErrorsHaveAPosition(t *testing.T) {
	for text, want := range map[string]string{
		`{a = = 1}`:                  "line 1, column 6: syntax error near '='",
		"{\n  a = 1\n  name = 2,\n}": "line 3, column 3: syntax error near 'name'",
		"{\n  a = {b = Oslo},\n}":    "line 2: expected a Lua value",
		"{a = 1":                     "at the end",
	} {
		if _, err := (edit{Text: text}).replacement(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got the error %v, want %q", text, err, want)
		}
	}
}

package page

import (
	"fmt"
	"strings"
	"testing"
)

// A record that is too large to read still shows its fields, on a page and in a search.
func TestLargeRecordShowsItsFields(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	must(admin.ExecLua(t.Context(), `
		local large = ("x"):rep(300000)
		shop.t = {{body = large, n = 1, parts = {large, large}, title = "a"}}`))
	c := openConsole(t, admin)
	found, problem := matches{Running: true}, ""
	for found.Running && problem == "" {
		found, problem = requestView[matches](t, c, consoleRequest{Op: "search", Search: searchQuery{location: location{"shop", []string{"t"}}, Filter: "n == 1"}})
	}
	for name, g := range map[string]grid{"page": shopRecords(t, c, recordsQuery{}, "t").grid, "search": found.grid} {
		var got []string
		for i, cell := range g.Rows[0].Cells {
			got = append(got, fmt.Sprintf("%s=%.3s/%d/%v", g.Columns[i].Key, cell.Text, cell.Size, cell.Clipped))
		}
		if want := `body="xx/0/true n=1/0/false parts=/2/true title="a"/0/false`; strings.Join(got, " ") != want || g.Rows[0].Others != 0 {
			t.Errorf("%s: got %s and %d more, want %s", name, got, g.Rows[0].Others, want)
		}
	}
}

func TestFormShowsTuples(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	deployScript(t, admin, "map.lua", `local Map = object "map"
		---@param path {points: [number, ["<", string]][]}
		---@return [integer, integer]? corner
		function Map.query:first(path) end`)
	const want = `map:first(path: {points: [number, ["<", string]][]}) -> corner: [integer, integer]?`
	if got := must(openConsole(t, admin).methods(t.Context(), "map", "first")).Form.Signature; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A new script is named after its first object, whatever its comments and strings say.
func TestReviewNamesANewScript(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	c := openConsole(t, admin)
	for source, want := range map[string]string{
		"-- Like the object \"shop\"\nobject 'books' object 'authors'": "books.lua false",
		`local s = [[object "shop"]] object([[books]], {version = 2})`: "books.lua false",
		`object("outlet", "shop")`:                                     "outlet.lua false",
		shopSource:                                                     "shop.lua true",
	} {
		r, problem := requestView[review](t, c, consoleRequest{Op: "review", Text: source})
		if got := fmt.Sprint(r.Name, " ", r.Replaces); got != want {
			t.Errorf("%.40q: got %s %s, want %s", source, got, problem, want)
		}
	}
}

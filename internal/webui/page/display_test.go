package page

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/memnet"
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

// Over a slow link, reading the fields of large tables neither times a page out nor holds up a search.
func TestLargeRecordsOverASlowLink(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := startOutageRig(t, 1)
		must(r.admin.ExecLua(t.Context(), `
			shop.users = {}
			for i = 1, 200 do shop.users["u" .. i] = {bio = ("x"):rep(3000)} end
			shop.teams = {copy(shop.users), copy(shop.users)}`))
		memnet.Of(t).Delay(func(memnet.Packet) time.Duration { return 50 * time.Millisecond })
		for _, path := range [][]string{nil, {"teams"}} {
			at := location{"shop", path}
			if a := r.ask(consoleRequest{Op: "records", Records: recordsQuery{location: at}}, nil); a.Problem != "" || a.Lag != "" {
				t.Errorf("%q: got the problem %q and the lag %q", path, a.Problem, a.Lag)
			}
			began := time.Now()
			r.await(consoleRequest{Op: "search", Search: searchQuery{location: at, Filter: "true", Run: 1 + len(path)}}, `"running":false`)
			if took := time.Since(began); took > 10*time.Second {
				t.Errorf("%q: the search took %v", path, took)
			}
		}
	})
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

package sqlquery

import (
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

const typedShop = `---@class Order
---@field price integer
---@field note? string
---@field lines? {sku: string, n?: integer}[]

---@class Shop: syncsh.Object<Shop>
---@field orders table<string, Order>
---@field returns Order[]
---@field archive? Order[]
---@field notes {note: string}[]
---@field twins {id: integer, name?: string, Name?: string}[]
---@field counts table<string, integer>
---@field loose table<string, table>
---@field owner? string
local Shop = object("shop", {schema = "Shop"})
function Shop:init()
  self.orders = {a = {price = 5}, b = {price = 7}}
  self.notes = {{note = "n"}}
  self.twins = {{id = 1}}
  self.returns, self.counts, self.loose = {}, {}, {}
end`

func newTypedShop(t *testing.T) *fixture {
	f := newFixture(t, "club", club)
	_, _, err := f.client.Deploy(f.ctx, []client.Script{{Name: "shop.lua", Source: typedShop}})
	f.must(err)
	return f
}

func TestDeclaredColumns(t *testing.T) {
	f := newTypedShop(t)
	f.exec(`shop.orders.a.lines = {{sku = "tea"}}`)
	f.must(f.client.Create(f.ctx, "branch", "shop"))
	for text, want := range map[string]string{
		`select price, note from shop.orders`:                             "5,null;7,null",
		`select count(NOTE) from shop.orders where note is null`:          "0",
		`select price from shop.orders where note = 'x'`:                  "",
		`select sum(price), max(note) from shop.returns`:                  "null,null",
		`select count(*), sum(price), max(_value) from shop.archive`:      "0,null,null",
		`select sku, n from shop."orders.a.lines"`:                        `"tea",null`,
		`select count(note) from branch.orders`:                           "0",
		`select count(*), count(note) from "@shop".orders`:                "4,0",
		`select count(price) from "@shop".archive`:                        "0",
		`select anything from shop.loose`:                                 "",
		`select 1 from shop.notes where 1 in (select n from shop.orders)`: "! no such column",

		// A name means the same before and after some row has the field.
		`select price as note from shop.orders where note > 0`:                     "",
		`select note from shop.orders, shop.notes`:                                 "! ambiguous",
		`select 1 from shop.notes where note in (select note from shop.orders)`:    "",
		`select note from shop.orders right join shop.notes using (note)`:          `"n"`,
		`select ntoe from shop.orders`:                                             "! the schema declares no such field for shop.orders; did you mean",
		`select prise from shop.returns`:                                           "! the schema declares no such field for shop.returns; did you mean",
		`select prise from shop.archive`:                                           "! the schema declares no such field",
		`select n from shop.counts`:                                                "! the schema declares no such field",
		`select 1 from shop.returns join club.members using (id)`:                  "! the schema declares no such field",
		`select name from shop.twins`:                                              "! write _value ->> 'name'",
		`select * from shop.owner`:                                                 "! no such table",
		`select * from shop.archiv`:                                                "! no such table",
		`select * from shop."orders.c.lines"`:                                      "! no such table",
		`select count(fee) from shop.returns left join club.members on price = id`: "0",
	} {
		f.check(text, want)
	}
}

func TestStarLacksDeclaredColumns(t *testing.T) {
	f := newTypedShop(t)
	for text, want := range map[string]string{
		`select * from shop.orders limit 1`:                                            "_key price a 5",
		`select * from shop.orders where note is null limit 1`:                         "_key price a 5",
		`select *, note, lines from shop.orders limit 1`:                               "_key price note lines a 5",
		`select * from (select * from shop.orders) where note is null limit 1`:         "_key price a 5",
		`select * from (select note from shop.orders) limit 1`:                         "note",
		`select o.*, n.* from shop.orders o, shop.notes n where o.note isnull limit 1`: "_key_1 price _key_2 note a 5 1 n",
		`select * from shop.orders right join shop.notes using (note)`:                 "_key_1 price note _key_2 n 1",
	} {
		if got := f.piped(text + ";"); got != want+" (1 row)" {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestSchemaListsTypes(t *testing.T) {
	f := newTypedShop(t)
	const order = "price: integer, note?: string, lines?: {sku: string, n?: integer}[]"
	for _, input := range []string{".schema", ".schema shop"} {
		got := f.piped(input)
		for _, want := range []string{
			"shop.archive 0 _key: integer, " + order + " shop.counts 0 _key: string, _value: integer shop.",
			"shop.orders 2 _key: string, " + order + " shop.",
			"shop.twins 1 _key: integer, id: integer, _value: {",
		} {
			if !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want it to contain %s", input, got, want)
			}
		}
	}
	if _, names := new(Prompt).Candidates(f.source(), nil, "select ", " from shop.returns"); !slices.Contains(names, "note") {
		t.Errorf("Tab offers %q, want note among them", names)
	}
}

// Rows may have other fields while a rollback has suspended the checks.
func TestSuspendedSchemaRulesOutNoColumn(t *testing.T) {
	f := newTypedShop(t)
	f.exec(`shop.orders.a.note = "kept"`)
	older := []command.Script{{Name: "shop.lua", Source: strings.Replace(typedShop, "---@field note? string\n", "", 1)}}
	_, err := f.client.Exec(f.ctx, wire.OpDeploy, client.Linearizable, command.AppendSuspend(nil, nil, older))
	f.must(err)
	f.check(`select note, lines from shop.orders limit 1`, `"kept",null`)
	f.check(`select note from shop.returns`, "")
	if got, want := f.piped(".schema shop"), "integer}[], note shop.returns"; !strings.Contains(got, want) {
		t.Errorf("got %s, want it to contain %s", got, want)
	}
	if got, want := f.piped("?shop"), "schema Shop (not checked until the next deploy of shop.lua):"; !strings.Contains(got, want) {
		t.Errorf("got %s, want it to contain %s", got, want)
	}
}

package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// The annotations of a method or schema that many objects share are read once.
func TestSharedAnnotationsAreReadOnce(t *testing.T) {
	source := func(objects int, options string) command.Script {
		return command.Script{Name: "t.lua", Source: fmt.Sprintf(`
---@class Row
---@field n? integer

local function logged(f) return function(self, ...) return f(self, ...) end end
for i = 1, %4d do
  local T = object("t" .. i, {%-30s})
  --- Stores a row, which has to fit its class.
  ---@param row Row
  function T.replicated:put(row) end
  T.replicated.wrapped = logged(function(self) end)
end`, objects, options)}
	}
	extra := func(objects int) int64 {
		return newRig(t).deployCharge(source(objects, "strict = true, schema = 'Row'")) - newRig(t).deployCharge(source(objects, "strict = false, version = 1"))
	}
	const few, many = 10, 2000
	const captured = 1 // each wrapper's variable is examined, since it may hold another function
	if got, want := extra(many)-extra(few), int64(captured*(many-few)); got != want {
		t.Errorf("%d more objects cost %d instructions, want %d", many-few, got, want)
	}
	r := newRig(t)
	r.deployScripts(source(many, ""))
	r.expect("the last object", show(r.call("t2000", "put", 1)), "bad_argument: t2000:put: row: expected Row, got number")
}

// Objects that share a wrapper may wrap different functions, one of which tries to be private.
func TestSharedWrapperCannotExpose(t *testing.T) {
	got := newRig(t).deployAll("t.lua", `local function logged(f) return function(self) return f(self) end end
local function harmless(self) end
---@private
local function wipe(self) end
for name, f in pairs({a = harmless, b = wipe}) do
  object(name).replicated.run = logged(f)
end`)
	if !strings.Contains(got, "t.lua:3:1: @private applies to nothing") {
		t.Errorf("got %s", got)
	}
}

// The fields that a partial class inherits are optional, in arguments and in schemas. Its own are not.
func TestPartialClass(t *testing.T) {
	const source = `---@class Order
---@field price integer

---@class (exact, partial) Draft: Order
---@field author string

---@class Shop
---@field draft? Draft
local Shop = object("shop", {schema = "Shop", strict = true})
---@param draft Draft
function Shop.replicated:save(draft) self.draft = draft end`
	r := rigAt(t, laxVersion)
	r.mustDeploy("shop.lua", source)
	r.mustApply(command.AppendUpgrade(nil, MachineVersion))
	save := func(fields ...any) string { return show(r.call("shop", "save", pairsOf(fields...))) }
	r.expectPart("under the old rules", save("author", "ann"), "draft.price: expected integer, got nil")
	r.mustDeploy("shop.lua", source)
	r.expect("without the inherited field", save("author", "ann"), "")
	r.expectPart("with a wrong one", save("author", "ann", "price", "9"), "draft.price: expected integer, got string")
	r.expectPart("without its own", save("price", 9), "draft.author: expected string, got nil")
}

// A class in use is refused if a script and its module define it differently.
func TestClassOfTwoFiles(t *testing.T) {
	const rival = "Row is defined differently at m.lua:1; rename one, or write ---@class (partial) Row"
	const module = "---@class Row\n---@field a? string\n---@field b? string\n\n---@class Base\n\nreturn {}"
	uses := []string{
		"object('t', {schema = 'Row'})",
		"local T = object 't'\n---@param rows Row[]\nfunction T.replicated:put(rows) end",
	}
	for class, want := range map[string]string{
		"---@class Row\n---@field c? string":                                 rival,
		"---@class Row: Base":                                                rival,
		"---@class (partial) Row\n---@field c? string":                       "t: new",
		"---@class Row\n---@field b? string the second\n---@field a? string": "t: new",
		"---@class Row": "t: new",
	} {
		deploy := func(r *rig, use string) string {
			return r.deployAll("m.lua", module, "t.lua", "require 'm'\n"+class+"\n\n"+use)
		}
		for _, use := range uses {
			r := newRig(t)
			r.expectPart(class, deploy(r, use), want)
		}
		r := newRig(t)
		r.expectPart(class+", unused", deploy(r, "local T = object 't' function T.query:get() end"), "t: new")
		r = rigAt(t, laxVersion)
		r.expectPart(class+", in an old log", deploy(r, uses[0]), "t: new")
	}
}

package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

const cafeScript = `---@enum Size
local Size = {small = "s", large = 'l', huge = "l"}

---@enum (key) Milk
local Milk = {
  oat = 1, -- the dearest
  ["soy bean"] = 2;
}

---@enum Sugar
local Sugar =
  {-1, 2.5, 0x1F}

---@class Cafe
---@field cups Size[]
local Cafe = object("cafe", {schema = "Cafe"})
function Cafe:init() self.cups = {} end
---@param size Size
---@param milk? Milk
---@param sugar? Sugar
function Cafe.replicated:order(size, milk, sugar) table.insert(self.cups, size) return #self.cups end
function Cafe.replicated:spill() self.cups[1] = "small" end`

// An @enum allows the values of its table, as a parameter's type and in a schema.
func TestEnumIsAType(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("cafe.lua", cafeScript)
	for range 2 {
		for _, accepted := range [][]any{{"s"}, {"l", "oat", -1}, {"l", "oat", 31}, {"l", "soy bean", 2.5}} {
			if res := r.call("cafe", "order", accepted...); res.Code != command.CodeOK {
				t.Errorf("%v: %s", accepted, show(res))
			}
		}
		for _, refused := range [][]any{{"small"}, {1}, {"s", 1}, {"s", "oat", 1}} {
			if res := r.call("cafe", "order", refused...); res.Code != command.CodeBadArgument {
				t.Errorf("%v: got %s, want it refused", refused, show(res))
			}
		}
		r.expectPart("a write of a key", show(r.call("cafe", "spill")), `"s"|"l"`)
		r.m = restored(t, r.m)
	}
}

// The values of any other table are unknown before the script runs, so its @enum can't be used.
func TestEnumNeedsLiterals(t *testing.T) {
	const use = "\nlocal T = object 't'\n---@param x E\nfunction T.replicated:m(x) end"
	for _, table := range []string{
		"local E = {}", "local E = {a = 1 + 1}", "local E = {a = 'x' .. 'y'}", "local E = {a = math.pi}", "local E = {a = {}}",
		"local E = {a = [[x]]}", `local E = {a = '"x"'}`, `local E = {a = "\65"}`, "local E = setmetatable({a = 1}, {})", "local E",
	} {
		r := newRig(t)
		r.expectPart(table, show(r.deploy("t.lua", "---@enum E\n"+table+use)), "a strict object can't check")
	}
	r := newRig(t)
	r.expectPart("two tables", show(r.deploy("t.lua", "---@enum E\nlocal A = {a = 1}\n---@enum E\nlocal B = {a = 2}"+use)), "E is declared twice")
}

func libraryScript(dashes string) string {
	return "local Library = object 'library'\n" + dashes + " @param isbn the book\nfunction Library.replicated:lend(isbn) return isbn end"
}

func TestLDocCommentIsAdvisedTwoDashes(t *testing.T) {
	r := newRig(t)
	r.expectPart("three dashes", show(r.deploy("library.lua", libraryScript("---"))), "begin it with two dashes")
	r.mustDeploy("library.lua", libraryScript("--"))
	r.expect("a call", show(r.call("library", "lend", 7)), "7")
}

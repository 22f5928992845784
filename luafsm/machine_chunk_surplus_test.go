package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

const refundsScript = `local Till, Lax = object "till", object("lax", {strict = false})
function Till:init() self.refunds = 0 end
function Till.replicated:refund(key) self.refunds = self.refunds + 1 return key end
function Till.replicated:close() end
function Till.replicated:log(...) return select("#", ...) end
function Till.replicated:relay(method, ...) return (self[method](self, ...)) end
function Till.query:find(key) return key end
function Lax.replicated:refund(key) return key end
object("branch", "till")`

func newRefundsRig(t *testing.T, version int) *rig {
	r := rigAt(t, version)
	r.mustDeploy("till.lua", refundsScript)
	return r
}

func TestChunkMayNotPassSurplusArguments(t *testing.T) {
	const refund = "till:refund: too many arguments: it takes (key?)"
	current, old := newRefundsRig(t, MachineVersion), newRefundsRig(t, 15)
	for source, want := range map[string]string{
		`till:refund("sale", 40)`:                                         refund,
		`till:refund("sale", false)`:                                      refund,
		`till:refund("sale", nil, 40)`:                                    refund,
		`return till:refund("sale", 40)`:                                  refund,
		`till:refund("sale", tonumber("40"))`:                             refund,
		`till:refund(...)`:                                                refund,
		`local function f(...) till:refund(...) end f(...)`:               refund,
		`local f = till.refund f(till, "sale", 40)`:                       refund,
		`for _, n in ipairs{false, 40} do till:refund("a", n or nil) end`: refund,
		`pcall(till.refund, till, "sale", 40)`:                            refund,
		`return pcall(till.refund, till, ...)`:                            refund,
		`local try = pcall try(pcall, till.refund, till, "a", 1)`:         refund,
		`pcall(function() till:refund("sale", 40) end)`:                   refund,
		`till:close(0)`:                                                   "till:close: too many arguments: it takes ()",
		`till:find("sale", 40)`:                                           "till:find: too many arguments: it takes (key?)",
		`branch:refund("sale", 40)`:                                       "branch:refund: too many arguments: it takes (key?)",
	} {
		current.expect(source, current.exec(`till:refund("first") `+source, "sale", 40), "bad_argument: exec:1: "+want)
		if res := old.apply(command.AppendExec(nil, source, args("sale", 40)))[0]; res.Code != command.CodeOK {
			t.Errorf("version 15 refuses %s: %s", source, show(res))
		}
	}
	current.expect("the refunds", current.exec(`return till.refunds`), "0")
	current.expect("a read-only chunk", current.readOnly(`return till:find("sale", 40)`), "bad_argument: exec:1: till:find: too many arguments: it takes (key?)")
}

func TestChunkKeepsLuasAdjustmentOfArguments(t *testing.T) {
	r := newRefundsRig(t, MachineVersion)
	for source, want := range map[string]string{
		`return till:refund("sale", nil)`:                        "sale",
		`return till:refund()`:                                   "nil",
		`return till:refund(("a b"):gsub(" ", "_"))`:             "a_b",
		`return till:refund(string.gsub(...))`:                   "a_b",
		`return till:refund("sale", till:close())`:               "sale",
		`return pcall(till.refund, till, string.gsub(...))`:      "true a_b",
		`return till:log(1, 2, 3)`:                               "3",
		`return till:relay("refund", "sale", 40)`:                "sale",
		`return lax:refund("sale", 40)`:                          "sale",
		`local function own(o) return 1 end return own(till, 2)`: "1",
		`local function own() return 1 end return own(2)`:        "1",
		`return (pcall(pcall))`:                                  "false",
		`return (pcall(5, till, 1))`:                             "false",
	} {
		r.expect(source, r.exec(source, "a b", " ", "_"), want)
	}
}

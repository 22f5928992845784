package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func (r *rig) deployAll(namesAndSources ...string) string {
	var list []command.Script
	for i := 0; i < len(namesAndSources); i += 2 {
		list = append(list, command.Script{Name: namesAndSources[i], Source: namesAndSources[i+1]})
	}
	return show(r.deployChecked(list))
}

const shopWithModule = `local money = require("lib.money")
local Shop = object "shop"
function Shop.replicated:price(n) return money.gross(n), money == require_again end
function Shop.query:quote(n) return money.gross(n) end
function Shop.replicated:cheat() money.rate = 0 end`

func TestModules(t *testing.T) {
	r := newRig(t)
	shop := `local require_again = require "lib.money" ` + shopWithModule
	money := `local M = {rate = require("rates").vat} function M.gross(n) return n + n * M.rate end return M`
	r.expect("deploy", r.deployAll("shop.lua", shop, "lib.money.lua", money, "rates.lua", `return {vat = 0.5}`), "shop: new, version 1 (shop.lua)")
	r.expect("call", show(r.call("shop", "price", 10)), "15 true")
	r.expect("a module is frozen", show(r.call("shop", "cheat")), "script: shop.lua:5: tables of the script can't be changed by methods; keep data in self")

	r.expect("deploy of a module alone", r.deployAll("rates.lua", `return {vat = 1}`), "")
	r.m = restored(t, r.m)
	r.expect("after a restore", show(r.query(command.AppendQuery(nil, "shop", "quote", args(10)))), "20")

	for source, want := range map[string]string{
		`require("nothing") return {}`:   "rates.lua:1: require: module 'nothing' is not deployed",
		`require("lib.money") return {}`: "module 'lib.money' requires itself",
		`local vat = 1`:                  "rates.lua returns nothing",
		`error("broken")`:                "rates.lua:1: broken",
		`while true do end`:              "instruction limit",
		`require({})`:                    "must be the name of a module",
		`local t = {} t.require("utf8")`: "require: not available",
	} {
		if got := r.deployAll("rates.lua", source); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", source, got, want)
		}
	}
	r.expect("after refused deploys", show(r.call("shop", "price", 10)), "20 true")
}

func TestRequireInMethods(t *testing.T) {
	r := newRig(t)
	const source = `local A = object "a"
function A.replicated:builtin() return require("bit32").band(6, 3) end
function A.replicated:script(name) return require(name) end`
	r.deployAll("a.lua", source, "m.lua", "return {}")
	r.expect("built-in", show(r.call("a", "builtin")), "2")
	r.expect("script", show(r.call("a", "script", "m")), "script: a.lua:3: "+RequireInMethod)
	r.expect("lint", r.deployAll("a.lua", strings.Replace(source, "require(name)", `require("m")`, 1)), "bad_argument: a.lua:3:43: "+RequireInMethod)
}

// An error in a module fails the deploy even if a pcall catches it.
func TestCaughtModuleError(t *testing.T) {
	got := newRig(t).deployAll("a.lua", `pcall(function() require("m") end) object "a"`, "m.lua", `error("broken")`)
	if !strings.Contains(got, "m.lua:1: broken") {
		t.Error(got)
	}
}

// Version 1 of the state machine does not support require. A script written for that version may
// try to load an optional module, and carry on without the module if that fails. Such a script must
// still load and behave the same under later versions.
func TestRequireBeforeVersion2(t *testing.T) {
	const optionalRequireScript = `local lpeg = require and require("lpeg") local ok = pcall(require, "bit32")
local A = object "a" function A.replicated:has() return lpeg, ok end`
	for _, r := range []*rig{newRigV1(t), newRig(t)} {
		r.deployAll("a.lua", optionalRequireScript)
		r.expect("guarded", show(r.call("a", "has")), "nil false")
	}
	r := newRigV1(t)
	r.expect("version 1", show(r.deploy("a.lua", `require("bit32")`)), "script: a.lua:1: require: not available in replicated code; deploy scripts together")
}

func TestUUIDsAreReplicated(t *testing.T) {
	var got [2]string
	for i := range got {
		r := newRig(t)
		r.mustDeploy("a.lua", `local uuid, A = require("syncsh.uuid"), object "a" function A.replicated:new() return uuid.v4(), uuid.v4(), uuid.v7() end`)
		got[i] = show(r.call("a", "new")) + " " + show(r.call("a", "new"))
	}
	distinct := map[string]bool{}
	for id := range strings.FieldsSeq(got[0]) {
		distinct[id] = true
	}
	// Both replicas must generate the same six distinct UUIDs. A version 7 UUID must start with the
	// log entry's timestamp, which here is 1,000,000 ms, or f4240 in hex.
	if got[0] != got[1] || len(distinct) != 6 || !strings.Contains(got[0], " 0000000f-4240-7") {
		t.Errorf("two replicas made\n%s\n%s", got[0], got[1])
	}
}

// All queries of one version would draw the same UUID, so they can't draw one.
func TestQueriesRefuseRandomUUIDs(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("a.lua", `local uuid, A = require("syncsh.uuid"), object "a"
function A.query:draw(version) return #uuid[version]() end
function A.query:named() return #uuid.v5("6ba7b810-9dad-11d1-80b4-00c04fd430c8", "a") end
function A.replicated:new(version) return self:draw(version) end`)
	for _, version := range []string{"v4", "v7"} {
		r.expectPart(version+" in a query", show(r.query(command.AppendQuery(nil, "a", "draw", args(version)))), "a.lua:2: uuid: v4 and v7 are not available in query methods")
		r.expect(version+" in a query method that a replicated one calls", show(r.call("a", "new", version)), "36")
	}
	r.expect("v5 in a query", show(r.query(command.AppendQuery(nil, "a", "named", nil))), "36")
}

// A call to a function of a built-in Lua module must be charged steps in proportion to the size of
// its input.
func TestModulesAreMetered(t *testing.T) {
	r := newRig(t)
	for _, call := range []string{
		`require("syncsh.hash").sha256(s)`, `require("syncsh.hash").hmac_sha256(s, "")`, `require("syncsh.hash").hmac_sha256("", s)`,
		`require("syncsh.base64").encode(s)`, `require("syncsh.base64").decode(s)`, `pcall(require("syncsh.time").parse, s)`,
		`require("syncsh.uuid").v5("6ba7b810-9dad-11d1-80b4-00c04fd430c8", s)`, `require("utf8").len(s)`, `require("utf8").offset(s, #s)`,
	} {
		r.mustDeploy("a.lua", `local A = object "a" function A.replicated:run(s) `+call+` end`)
		if n := r.steps("a", "run", strings.Repeat("a", 1<<20)); n < 1<<20/16 {
			t.Errorf("%s of 1 MiB: %d steps", call, n)
		}
	}
}

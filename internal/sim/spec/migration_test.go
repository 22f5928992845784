package spec

import "testing"

// t:deploy adds the built-in objects that its scripts call or have instances of, but none that the project defines.
func TestDeploySuppliesBuiltInObjects(t *testing.T) {
	dir := writeProject(t, map[string]string{
		"shop.lua": `local S = object "shop" function S.replicated:order() return 0 end`,
		"door.lua": `local L = object "lock" function L.query:whose() return "ours" end`,
		"next/shop.lua": `local S = object "shop"
object("mail", "queue")
function S.replicated:order() mail:put("thanks") return counter:inc() end`,
		"locked/shop.lua": `local S = object "shop" function S.replicated:order() return lock:whose() end`,
		"shop_spec.lua": `test("built in", function(t)
  t:deploy("next")
  t:equal(shop:order(), 1)
  t:deploy("next")
  t:equal(shop:order(), 2)
end)
test("own", function(t)
  pcall(t.deploy, t, "locked")
  t:deploy("door.lua", "locked")
  t:equal(shop:order(), "ours")
end)`,
	})
	if r, text := defaultConfig(2).run(t, load(t, dir)); !r.Tests[0].Passed || !r.Tests[1].Passed {
		t.Error(text)
	}
}

// An object whose name is computed, as by a module, is the deploy's own. The built-in one would clash with it.
func TestDeployKeepsObjectsWithComputedNames(t *testing.T) {
	dir := writeProject(t, map[string]string{
		"shop.lua":      `local S = object "shop" function S.replicated:order() return 0 end`,
		"next/shop.lua": `local S = object "shop" function S.replicated:order() return counter:inc() end`,
		"next/lib/tally.lua": `local line = require("lib.line")
return function(name)
  local T = object(name)
  function T.replicated:inc() return line.most and 42 end
end`,
		"next/made.lua":      `require("lib.tally")("counter")`,
		"next/prototype.lua": `local T = object "tally" function T.replicated:inc() return 42 end`,
		"next/listed.lua":    `for _, name in ipairs{"counter", "visits"} do object(name, "tally") end`,
		"shop_spec.lua": `test("made", function(t)
  t:deploy("next/made.lua", "next/shop.lua")
  t:equal(shop:order(), 42)
end)
test("listed", function(t)
  t:deploy("next/prototype.lua", "next/listed.lua", "next/shop.lua")
  t:equal(shop:order(), 42)
end)`,
	})
	if r, text := defaultConfig(0).run(t, load(t, dir)); !r.Tests[0].Passed || !r.Tests[1].Passed {
		t.Error(text)
	}
}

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

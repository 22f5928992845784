local function limit(t, target)
  watch(target, function(n) t:truthy(n <= 5, "too many") end)
  shop:set(1)
end

for name, target in pairs {path = "shop.n", query = "shop:get()", topic = "stock"} do
  test(name, function(t)
    limit(t, target)
    shop:set(20)
  end)
end

test("async", function(t)
  limit(t, "shop:get()")
  shop.async:set(20)
end)

test("outage", function(t)
  limit(t, "shop:get()")
  shop:set(20)
  for _, node in ipairs(t:nodes()) do t:kill(node) end
end)

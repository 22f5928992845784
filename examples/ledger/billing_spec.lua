-- Run with: syncsh test examples/ledger
local function tenants(t)
  billing:pay("anna", 10, "anna's payment")
  billing:pay("ben", 20, "ben's payment")
  return t:user("anna", "call:billing.buy,billing.mine"), t:user("ben", "call:billing.buy,billing.mine")
end

test("each tenant spends and sees only their own money", function(t)
  local anna, ben = tenants(t)
  t:equal(anna:run(function() return billing:buy(3, "order 1", "tea") end), 7)
  t:equal(ben:run(function() return billing:buy(3, "order 1", "cake") end), 17, "keys are per tenant")
  t:equal(anna:run(function() return billing:mine() end), {
    {text = "paid in", amount = 10, balance = 10}, {text = "tea", amount = -3, balance = 7}})
  t:equal(ben:run(function() return billing:mine(1) end), {{text = "cake", amount = -3, balance = 17}})
end)

test("a tenant has no other way to the data", function(t)
  tenants(t):run(function()
    t:fails("denied", function() return billing:statement("ben") end)
    t:fails("denied", function() return billing:charge("ben", 1, "key", "text") end)
    t:fails("denied", function() return billing:pay("anna", 1000, "key") end)
    t:fails("denied", function() return billing.statements end)
    t:fails("denied", function() return ledger:balance("ben") end)
    t:fails("denied", function() watch(billing, print) end)
    t:fails("denied", function() watch("*", print) end)
  end)
end)

test("a tenant can't take the key of a monthly charge", function(t)
  tenants(t):run(function() billing:buy(1, "2026-11 ben", "tea") end)
  t:equal(billing:charge("ben", 5, "2026-11 ben", "2026-11"), 15)
end)

test("a declined charge records no key, so its retry pays once there are funds", function(t)
  tenants(t)
  t:fails("script", function() billing:charge("anna", 15, "2026-11 anna", "2026-11") end)
  billing:pay("anna", 10, "anna's second payment")
  t:equal(billing:charge("anna", 15, "2026-11 anna", "2026-11"), 5)
  t:equal(billing:charge("anna", 15, "2026-11 anna", "2026-11"), 5, "only now is a retry without effect")
end)

test("only whole, positive amounts are spent", function(t)
  tenants(t):run(function()
    for _, amount in ipairs({"1", 0.5, 0 / 0}) do
      t:fails("bad_argument", function() billing:buy(amount, "key", "tea") end)
    end
    t:fails("script", function() billing:buy(-5, "key", "tea") end)
  end)
  t:equal(ledger:balance("anna"), 10)
end)

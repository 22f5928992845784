local day = 86400
local month = 30 * day

local function subscribe(funds)
  ledger:open("ann")
  ledger:deposit("ann", funds, "top-up")
  return plans:subscribe("ann", 900, month)
end

test("a term is held when it begins, and captured when it ends", function(t)
  t:equal(subscribe(20000), "active")
  t:equal({ledger:balance("ann"), ledger:available("ann")}, {20000, 19100})
  t:sleep(12 * month + day)
  t:equal({plans:state("ann"), ledger:balance("shop"), ledger:available("ann")}, {"active", 12 * 900, 20000 - 13 * 900})
end)

test("a declined renewal is tried again", function(t)
  subscribe(1000)
  t:sleep(month + day)
  t:equal({plans:state("ann"), ledger:balance("shop")}, {"declined", 900})
  ledger:deposit("ann", 800, "second top-up")
  t:sleep(3 * day)
  t:equal({plans:state("ann"), ledger:available("ann")}, {"active", 0})
end)

test("three declines end a subscription", function(t)
  t:equal(subscribe(1), "declined")
  t:sleep(7 * day)
  t:equal({plans:state("ann"), ledger:balance("shop")}, {"ended", 0})
end)

test("a member who cancels pays for the part of the term that has passed", function(t)
  subscribe(1000)
  t:sleep(10 * day - 600)
  t:equal({plans:cancel("ann"), plans:cancel("ann")}, {300, 0})
  t:sleep(2 * month)
  t:equal({ledger:balance("shop"), ledger:available("ann")}, {300, 700})
end)

local cron = require("syncsh.cron")

local day = 86400

local function subscribe(funds, zone)
  ledger:open("ann")
  ledger:deposit("ann", funds, "top-up")
  return plans:subscribe("ann", 900, zone or "UTC")
end

local function sleep_until(t, schedule, zone)
  t:sleep(cron.next(schedule, now(), zone) - now())
end

for _, zone in ipairs({"Europe/Berlin", "America/Los_Angeles"}) do
  test("a plan from January 31 renews on each month's last evening in " .. zone, function(t)
    sleep_until(t, "30 22 31 1 *", zone)
    t:equal(subscribe(20000, zone), "active")
    t:equal({ledger:balance("ann"), ledger:available("ann")}, {20000, 19100})
    t:sleep(day)
    for months = 1, 14 do
      sleep_until(t, "25 22 L * *", zone)
      t:equal(ledger:balance("shop"), (months - 1) * 900)
      t:sleep(600)
      t:equal(ledger:balance("shop"), months * 900)
    end
    t:equal({plans:state("ann"), ledger:available("ann")}, {"active", 20000 - 15 * 900})
  end)
end

test("a declined renewal is tried again", function(t)
  sleep_until(t, "0 9 1 4 *")
  subscribe(1000)
  t:sleep(31 * day)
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
  sleep_until(t, "0 9 1 4 *")
  subscribe(1000)
  t:sleep(10 * day - 600)
  t:equal({plans:cancel("ann"), plans:cancel("ann")}, {300, 0})
  t:sleep(60 * day)
  t:equal({ledger:balance("shop"), ledger:available("ann")}, {300, 700})
end)

-- Returns a provider that charges each id once, and is down while its field down is set.
local function new_provider()
  local provider = {charged = {}, requests = 0}
  function provider.submit(id, cents)
    provider.requests = provider.requests + 1
    if provider.down then
      error("the provider is down", 0)
    end
    provider.charged[id] = provider.charged[id] or cents
    return "paid"
  end
  return provider
end

local function start_worker(t, name, submit)
  local worker = t:client(name)
  worker:start(function() payments:work(submit, 30) end)
  return worker
end

test("payments survive an outage of the provider", function(t)
  local provider = new_provider()
  provider.down = true
  local worker = start_worker(t, "a", provider.submit)
  for i = 1, 3 do payments:charge("p" .. i, i) end
  t:sleep(60)
  provider.down = false
  for i = 1, 3 do
    t:eventually(function() return payments:state("p" .. i) == "paid" end, 200)
  end
  t:equal(provider.charged, {p1 = 1, p2 = 2, p3 = 3})
  worker:kill()
end)

test("another worker settles what a killed one has submitted", function(t)
  local provider = new_provider()
  local doomed = start_worker(t, "a", function(id, cents)
    provider.submit(id, cents)
    sleep(3600)
  end)
  payments:charge("p1", 500)
  t:eventually(function() return provider.charged.p1 end)
  doomed:kill()
  local worker = start_worker(t, "b", provider.submit)
  t:eventually(function() return payments:state("p1") == "paid" end, 120)
  t:truthy(provider.requests >= 2)
  t:equal({outbox:qsize()}, {0, 0, 0})
  worker:kill()
end)

test("a dead letter reaches its payment", function(t)
  local provider = new_provider()
  provider.down = true
  outbox:configure({tries = 3})
  local worker = start_worker(t, "a", provider.submit)
  payments:charge("p1", 500)
  t:eventually(function() return payments:state("p1") == "unknown" end, 200)
  t:equal({outbox:qsize()}, {0, 0, 0})
  worker:kill()
end)

test("a collection that fails does not end the later ones", function(t)
  local provider = new_provider()
  provider.down = true
  outbox:configure({tries = 1})
  outbox:put({id = "no such payment", cents = 1})
  local worker = start_worker(t, "a", provider.submit)
  payments:charge("p1", 500)
  t:sleep(90)
  t:equal(payments:state("p1"), "pending")
  outbox:forget(outbox:dead_letters(1)[1].id)
  t:eventually(function() return payments:state("p1") == "unknown" end, 120)
  worker:kill()
end)

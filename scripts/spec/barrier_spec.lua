test("all go on when all have come", function(t)
  local generation = barrier:arrive("b", "p1", 2, 60)
  t:kill(t:leader())
  local same, outcome = barrier:arrive("b", "p2", 2, 60)
  t:equal(same, generation)
  t:equal(outcome, "open")
  t:equal(barrier:outcome(generation), "open")
end)

test("parties wait for each other", function(t)
  local gone_on = 0
  for i = 1, 3 do
    t:client("p" .. i):start(function()
      t:sleep(i)
      t:truthy(barrier:wait("b", "p" .. i, 3, 300))
      gone_on = gone_on + 1
    end)
  end
  t:eventually(function() return gone_on == 3 end)
  t:equal(barrier:status("b"), 0)
end)

test("it breaks when one stays away, and is ready to be used again", function(t)
  local generation = barrier:arrive("b", "p1", 2, 20)
  t:sleep(25)
  t:equal(barrier:outcome(generation), "broken")
  local again, outcome = barrier:arrive("b", "p2", 2, 60)
  t:truthy(again > generation)
  t:equal(outcome, "waiting")
end)

test("one that has died holds the others up no longer than the barrier's time", function(t)
  local dead, well = t:client("dead"), nil
  dead:start(function() barrier:wait("b", "dead", 3, 40) end)
  t:eventually(function() return barrier:status("b") == 1 end)
  dead:kill()
  t:client("p"):start(function() well = barrier:wait("b", "p", 3, 40) end)
  t:eventually(function() return well == false end)
end)

test("it breaks whatever its time, also after fractions of a second", function(t)
  for i = 1, 200 do barrier:arrive("b" .. i, "p", 2, i / 1000) end
  t:sleep(1)
  for i = 1, 200 do t:equal(barrier:status("b" .. i), 0) end
end)

test("all parties are told the same, whatever their timeouts", function(t)
  local told = {}
  local function wait(party, timeout)
    t:client(party):start(function() told[party] = barrier:wait("b", party, 3, timeout) end)
  end
  wait("a", 600)
  t:eventually(function() return barrier:status("b") == 1 end)
  wait("b", 5)
  t:sleep(60)
  t:equal(told, {})
  wait("c", 5)
  t:eventually(function() return told.a and told.b and told.c end)
end)

test("a party that has left no longer counts", function(t)
  barrier:arrive("b", "p1", 3, 600)
  barrier:arrive("b", "p2", 3, 600)
  t:equal({barrier:leave("b", "p1"), barrier:leave("b", "p1")}, {true, false})
  local _, outcome = barrier:arrive("b", "p3", 3, 600)
  t:equal(outcome, "waiting")
  t:equal({barrier:status("b")}, {2, 3})
end)

test("an outcome is kept for an hour, unless it is discarded", function(t)
  local discarded = barrier:arrive("a", "p", 1, 60)
  local kept = barrier:arrive("b", "p", 1, 60)
  barrier:forget(discarded)
  t:equal(barrier:outcome(discarded), nil)
  t:sleep(3000)
  t:equal(barrier:outcome(kept), "open")
  t:sleep(700)
  t:eventually(function() return barrier:outcome(kept) == nil end)
end)

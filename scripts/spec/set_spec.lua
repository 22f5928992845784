test("a member is new once", function(t)
  t:truthy(set:add("x"))
  t:kill(t:leader())
  t:falsy(set:add("x"))
  t:equal(set:len(), 1)
end)

test("of clients that add the same member one is told that it is new", function(t)
  local new, done = 0, 0
  for i = 1, 3 do
    t:client("c" .. i):start(function()
      if set:add("x") then
        new = new + 1
      end
      done = done + 1
    end)
  end
  t:eventually(function() return done == 3 end)
  t:equal(new, 1)
end)

test("members come in order, and each is popped once", function(t)
  t:equal(set:update({"b", 1, "a", "b"}), 3)
  t:equal(set:members(), {1, "a", "b"})
  t:equal(set:pop(), 1)
  t:truthy(set:discard("a"))
  t:falsy(set:discard("a"))
  t:fails("script", function() set:remove("a") end)
  t:equal(set:members(), {"b"})
end)

test("a table of keys is not a list of members", function(t)
  t:fails("members: expected", function() set:update({ann = true}) end)
  t:equal(set:update({true}), 1)
end)

test("reset replaces all members, and clear removes them", function(t)
  set:add("old")
  set:reset({"a", 1, true, "a"})
  t:equal({set:members(), set:len()}, {{true, 1, "a"}, 3})
  set:remove("a")
  t:equal({set:contains(1), set:contains("1"), set:contains("a")}, {true, false, false})
  set:clear()
  t:equal({set:members(), set:len()}, {{}, 0})
  t:equal(set:pop(), nil)
end)

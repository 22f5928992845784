test("the order is the same after a change of leader", function(t)
  list:extend({3, 1, 2})
  t:cut(t:leader())
  list:append(0)
  t:heal()
  list:sort()
  t:equal(list:values(), {0, 1, 2, 3})
end)

test("each value is appended once and taken once", function(t)
  local done, taken = 0, {}
  for i = 1, 3 do
    t:client("c" .. i):start(function()
      for n = 1, 3 do list:append(i * 10 + n) end
      for _ = 1, 3 do
        local value = list:pop()
        taken[#taken + 1] = value
      end
      done = done + 1
    end)
  end
  t:eventually(function() return done == 3 end)
  table.sort(taken)
  t:equal(taken, {11, 12, 13, 21, 22, 23, 31, 32, 33})
  t:equal(list:len(), 0)
end)

test("positions count from either end", function(t)
  list:reset({"a", "b", "c"})
  list:insert(2, "x")
  list:set(-1, "z")
  t:equal(list:values(), {"a", "x", "b", "z"})
  t:equal(list:remove("x"), 2)
  t:equal(list:index("z"), 3)
  t:equal(list:get(9), nil)
  t:fails(function() list:insert(9, "y") end)
  t:equal(list:len(), 3)
end)

test("sort does not take 'asc' for descending", function(t)
  list:reset({2, 3, 1})
  for _, ascending in ipairs({"asc", "False", {reverse = false}, {descending = false}}) do
    t:fails("descending must be", list.sort, list, ascending)
  end
  t:equal(list:values(), {2, 3, 1})
  for _, descending in ipairs({true, "desc", {reverse = true}}) do
    list:sort()
    list:sort(descending)
    t:equal(list:values(), {3, 2, 1})
  end
end)

test("values does not count from the end", function(t)
  list:reset({1, 2, 3})
  t:fails("from must be", function() list:values(nil, -1) end)
  t:equal(list:values(nil, 0), {1, 2, 3})
end)

test("count and index compare tables by content", function(t)
  list:extend({"a", {id = 1}, "a", {id = 2}, {id = 1}})
  t:equal({list:count("a"), list:count({id = 1}), list:count("b")}, {2, 2, 0})
  t:equal(list:index({id = 2}), 4)
end)

test("positions stay right after a pop from the front of a long list", function(t)
  local values = {}
  for i = 1, 1100 do values[i] = i end
  list:reset(values)
  t:equal({list:pop(1), list:pop(1)}, {1, 2})
  t:equal({list:get(1), list:index(10), list:len()}, {3, 8, 1098})
  list:insert(2, "new")
  t:equal(list:values(3), {3, "new", 4})
end)

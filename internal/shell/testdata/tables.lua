-- tables.lua WORKLOAD SIZE [ROUNDS] runs unchanged in lua5.1 and in syncsh run. It prints a checksum.

---@type table<string, fun(n: integer): number>
local workloads = {}

function workloads.sparse(n)
  local carts, sum = {}, 0
  for i = 1, n / 20 do
    local cart = {}
    for j = 1, 20 do cart[10000 + (i * 7919 + j * 4099) % 89999] = j end
    carts[i] = cart
  end
  for _, cart in ipairs(carts) do
    for id in pairs(cart) do sum = sum + id * cart[id] end
  end
  return sum
end

function workloads.drain(n)
  local t, sum = {}, 0
  for i = 1, n do t["job-" .. i] = i end
  for _ = 1, n do
    local k, v = next(t)
    t[k] = nil
    sum = sum + v
  end
  return sum
end

function workloads.churn(n)
  local running, seen = {}, 0
  for i = 1, n do
    local id = "job-" .. i
    running[id] = true
    for _ in pairs(running) do seen = seen + 1 end
    running[id] = nil
    if next(running) == nil then seen = seen + 1 end
  end
  return seen
end

function workloads.list_index(n)
  local t, sum = {}, 0
  for i = 1, n do t[i] = i end
  for i = 1, n / 2 do t[i], t[n + 1 - i] = t[n + 1 - i], t[i] end
  for i = 1, n do sum = sum + t[i] end
  return sum
end

function workloads.list_stack(n)
  local t, sum = {}, 0
  for i = 1, n do t[#t + 1] = i end
  for _ = 1, n do sum = sum + table.remove(t) end
  return sum
end

function workloads.list_iterate(n)
  local t, sum = {}, 0
  for i = 1, n do t[i] = i end
  for _, v in ipairs(t) do sum = sum + v end
  for _, v in pairs(t) do sum = sum + v end
  for _, v in next, t do sum = sum + v end
  return sum
end

function workloads.list_backwards(n)
  local t = {}
  for i = n, 1, -1 do t[i] = i end
  return #t
end

function workloads.list_queue(n)
  local t, sum = {}, 0
  for i = 1, n do
    t[i] = i
    if i > 10 then
      sum = sum + t[i - 10]
      t[i - 10] = nil
    end
  end
  return sum
end

function workloads.list_short(n)
  local t, sum = {1, 2, 3}, 0
  for _ = 1, n / 4 do
    for _, v in pairs(t) do sum = sum + v end
  end
  return sum
end

function workloads.fields(n)
  local point = {x = 0, y = 1}
  for _ = 1, n do point.x = point.x + point.y end
  return point.x
end

local name, size, rounds = ...
local checksum
for _ = 1, tonumber(rounds or 1) do checksum = workloads[name](tonumber(size)) end
print(checksum)

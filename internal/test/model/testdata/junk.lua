-- Random changes to self.junk, which give its tables all kinds of histories.
local M = {}

local function key()
  local kind = random(10)
  if kind <= 4 then return random(6) end
  if kind <= 7 then return "k" .. random(8) end
  return ({true, false, -1.5, 2 ^ 53, ("long"):rep(20)})[random(5)]
end

local function value(depth)
  local kind = random(8)
  if kind <= 3 or depth > 1 then return random(1000) end
  if kind == 4 then return ("v"):rep(random(90)) end
  if kind == 5 then return json.decode(random(2) == 1 and "[]" or '{"1":2}') end
  local t = {}
  for i = 1, random(4) - 1 do t[kind == 6 and i or key()] = value(depth + 1) end
  return t
end

-- Each operation gets a table in the state and the object, and may return what it saw.
local operations = {
  function(t) t[key()] = value(0) end,
  function(t) t[key()] = nil end,
  function(t) table.insert(t, random(#t + 1), value(1)) end,
  function(t) return #t > 0 and type(table.remove(t, random(#t))) end,
  function(t) local a, b = key(), key() t[a], t[b] = t[b], t[a] end,
  function(t) for i = 1, random(40) do t["wide" .. i] = random(3) == 1 and i or nil end end,
  function(t)
    local keys = {}
    for k in pairs(t) do
      keys[#keys + 1] = tostring(k)
      if random(3) == 1 then t[k] = nil end
    end
    return table.concat(keys, " ")
  end,
  function(t) return #t .. " " .. table.size(t) end,
  function(_, self)
    local once = setmetatable({[self.key] = true}, {})
    once[self.key] = nil
    self.once = setmetatable(once, nil)
  end,
  function(_, self) return (pcall(next, self.once, self.key)) end,
}

function M.change(self, n)
  local seen = {}
  for i = 1, n do
    local inner = self.junk[key()]
    seen[i] = operations[random(#operations)](type(inner) == "table" and inner or self.junk, self) or false
  end
  return seen
end

function M.fail(self, how)
  if how == "error" then error("on purpose") end
  if how == "cycle" then self.junk.cycle = self.junk end
  if how == "budget" then while true do end end
  if how == "stack" then local function deep() return 1 + deep() end deep() end
end

return M

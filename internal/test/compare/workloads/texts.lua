--- Pairs of short strings, for memory.
local Texts = object "texts"

function Texts:init()
  self.count, self.rows = 0, {}
end

---@param first number
---@param stop number
function Texts.replicated:add(first, stop)
  for i = first, stop - 1 do
    self.rows["key:" .. i] = "cents:" .. 5000 + i
  end
  self.count = stop
end

---@param i number
function Texts.replicated:increment(i)
  local key = "key:" .. i
  self.rows[key] = "cents:" .. tonumber(self.rows[key]:sub(7)) + 1
end

---@param first number
---@param stop number
---@return number cents
function Texts.query:sum(first, stop)
  local sum = 0
  for i = first, stop - 1 do sum = sum + tonumber(self.rows["key:" .. i]:sub(7)) end
  return sum
end

--- Records of five fields, for the time of a restart, for memory and for the slowest writes.
local Records = object "records"

function Records:init()
  self.count, self.rows = 0, {}
end

---@param first number
---@param stop number
function Records.replicated:add(first, stop)
  for i = first, stop - 1 do
    self.rows["acct" .. i] = {id = i, owner = "user" .. i, cents = 5000 + i, opened = now(), currency = "EUR"}
  end
  self.count = stop
end

---@param i number
function Records.replicated:increment(i)
  local row = self.rows["acct" .. i]
  row.cents = row.cents + 1
end

--- Only fills the log.
---@param text string
function Records.replicated:ignore(text) end

---@param first number
---@param stop number
---@return number cents
function Records.query:sum(first, stop)
  local sum = 0
  for i = first, stop - 1 do sum = sum + self.rows["acct" .. i].cents end
  return sum
end

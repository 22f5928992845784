-- The object of TestLoadBalancer. It counts how often each call has run.
local Board = object "board"

function Board:init()
  self.phase = 1
  self.runs = {}                             -- "CLIENT N" -> count
end

---@param client string
---@param n integer
---@return integer phase
function Board.replicated:mark(client, n)
  local call = client .. " " .. n
  self.runs[call] = (self.runs[call] or 0) + 1
  return self.phase
end

function Board.replicated:advance() self.phase = self.phase + 1 end

---@return integer
function Board.query:current() return self.phase end

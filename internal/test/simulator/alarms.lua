-- Checks its own deadlines: each time of each row rings once, never early, and no row is left behind.
local Alarms = object("alarms", {indexes = {rows = {by_due = {"due", fire = "ring"}}}})

local late_most = 2 -- seconds, in a healthy cluster

function Alarms:init()
  self.rows = {}
  self.rung = {}
  self.expected = 0
end

--- Adds rows that ring up to three times. A jammed one fails for its first half second.
function Alarms.replicated:set()
  assert(not self.problem, self.problem)
  for i = 1, random(4) do
    local due, times = now() + random(0, 20) / 10, random(3)
    self.rows[index() .. "/" .. i] = {due = due, times = times, jammed = random(10) == 1 and due + 0.5 or nil}
    self.expected = self.expected + times
  end
end

-- An error would be rolled back and retried, so this only notes a problem.
---@private
function Alarms.replicated:ring(key)
  local row = self.rows[key]
  if not row or row.due > now() then
    self.problem = "the row " .. key .. " rang twice, or early"
    self.rows[key] = nil
    return
  end
  assert(now() >= (row.jammed or 0), "jammed")
  self.rung[key] = (self.rung[key] or 0) + 1
  row.due = row.due + 0.3
  if self.rung[key] == row.times then
    self.rows[key] = nil
  end
end

function Alarms.query:rings()
  local rings = 0
  for _, n in pairs(self.rung) do
    rings = rings + n
  end
  return rings
end

--- Returns the number of rings. A row that has failed may still wait for its retry.
function Alarms.query:audit()
  assert(not self.problem, self.problem)
  local rings, left = self:rings(), 0
  for key, row in pairs(self.rows) do
    assert(row.jammed or row.due > now() - late_most, "the row " .. key .. " has not rung")
    left = left + row.times - (self.rung[key] or 0)
  end
  assert(rings + left == self.expected, "rings were lost")
  return rings
end

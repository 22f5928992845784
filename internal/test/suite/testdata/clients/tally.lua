--- Counts, and tells of each step twice.
local Tally = object "tally"

function Tally:init()
  self.value = 0
end

--- Adds one.
---@return integer value
function Tally.replicated:inc()
  self.value = self.value + 1
  emit("counted", self.value * 2 - 1)
  emit("counted", self.value * 2)
  return self.value
end

---@return integer value
function Tally.query:get()
  return self.value
end

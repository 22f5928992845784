--- Counts the visits to all copies of the service.
local Visits = object "visits"

function Visits:init() self.count = 0 end

--- Counts one visit.
---@return integer count
function Visits.replicated:add()
  self.count = self.count + 1
  return self.count
end

--- The slow method of "make overload".
local Work = object "work"

function Work:init() self.count = 0 end

---@param loops integer
function Work.replicated:slow(loops)
  local sum = 0
  for i = 1, loops do sum = sum + i end
  self.count = self.count + 1
end

--- The cheap method, which is called beside it.
local Tally = object "tally"

function Tally:init() self.count = 0 end

function Tally.replicated:cheap() self.count = self.count + 1 end

local T = object "tenant"
function T:init() self.plan = "free" end

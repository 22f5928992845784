local P = object "p"
function P:init() self.items, self.n = {}, 0 end
function P.query:helper(x) return x end
function P.replicated:m()
  items[1] = 5
  n = n + 1
  local f = function() return helper(5) end
  return helper(5), heper(5), other
end
local function h() return items end
function P.query:q() return h() end
object("q", "p")

local money = require("money")
local S = object("stuck", {version = 2, stepwise = true})
function S:migrate(from, i)
  if not i then after(0, "ring") end
  i = i or 1
  self.rows[i] = money.cents(self.rows[i])
  return i < 3 and i + 1 or nil
end
function S.replicated:ring() self.rung = (self.rung or 0) + 1 end

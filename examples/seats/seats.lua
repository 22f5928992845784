---@class Seats: syncsh.Object<Seats>
---@field left integer
---@field sales {seats: integer}[]
local Seats = object("seats", {schema = "Seats"})

function Seats:init() self.left, self.sales = 100, {} end

---@param n integer
function Seats.replicated:book(n)           -- atomic, on every node, in the same order
  if n < 1 then error("book at least one") end
  if n > self.left then error("sold out") end
  self.left = self.left - n
  table.insert(self.sales, {seats = n})
  return self.left
end

function Seats.query:free() return self.left end

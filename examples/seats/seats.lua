local Seats = object("seats", {strict = true})

function Seats:init() self.left = 100 end

---@param n integer
function Seats.replicated:book(n)           -- atomic, on every node, in the same order
  if n < 1 then error("book at least one") end
  if n > self.left then error("sold out") end
  self.left = self.left - n
  self.sales = self.sales or {}
  table.insert(self.sales, {seats = n})
  return self.left
end

function Seats.query:free() return self.left end

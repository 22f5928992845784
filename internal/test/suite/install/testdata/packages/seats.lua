local Seats = object "seats"

function Seats:init()
  self.free = 10
end

---@return integer
function Seats.replicated:take()
  self.free = self.free - 1
  return self.free
end

---@return integer
function Seats.query:left()
  return self.free
end

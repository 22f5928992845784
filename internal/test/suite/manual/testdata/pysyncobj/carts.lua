local Carts = object "carts"

function Carts:init()
  self.rows = {}
  after(3600, "hourly")
end

function Carts.replicated:put(id, cart)
  self.rows[id] = cart
end

function Carts.replicated:hourly()
  after(3600, "hourly")
  self:clean()
end

function Carts.replicated:clean(id)           -- continues after this id
  for _ = 1, 1000 do
    id = next(self.rows, id)
    if id == nil then
      return
    elseif self.rows[id].expires < now() then
      self.rows[id] = nil
    end
  end
  after(0, "clean", id)
end

---@return table<integer, table>
function Carts.query:all()
  return self.rows
end

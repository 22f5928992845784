-- A tenant's orders, which expire unless they are paid within an hour.
local Store = object "store"

function Store:init()
  self.open = {}
end

---@param item string
---@param price number
function Store.replicated:add(item, price)
  self.open[item] = {price = price, timer = after(3600, "expire", item)}
end

--- Returns whether the order was still waiting for its payment.
---@param item string
---@return boolean
function Store.replicated:pay(item)
  return cancel(self.open[item].timer)
end

---@param item string
function Store.replicated:expire(item)
  self.open[item] = nil
end

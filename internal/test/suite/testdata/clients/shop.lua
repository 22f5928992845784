local Shop = object "shop"

function Shop:init()
  self.orders = {}                           -- in the order of their calls
  self.shown = 1
end

local function me()
  local _, user = caller()
  return user
end

--- Returns the order's number and its user.
---@param item string
---@return integer number
---@return string? user
function Shop.replicated:order(item)
  self.orders[#self.orders + 1] = {user = me(), item = item}
  return #self.orders, me()
end

---@param prefix? string
---@return string[] items
function Shop.query:mine(prefix)
  local items = {}
  for _, order in ipairs(self.orders) do
    if order.user == me() and order.item:find(prefix or "", 1, true) == 1 then
      items[#items + 1] = order.item
    end
  end
  return items
end

---@return string?
function Shop.query:who()
  return me()
end

function Shop.replicated:show(value)
  self.shown = value
end

---@return any shown
---@return integer orders
function Shop.query:window()
  if self.shown == "broken" then
    error({reason = "broken"})
  end
  return self.shown, #self.orders
end

local Stage = object "stage"

function Stage.query:live()
  return "a method"
end

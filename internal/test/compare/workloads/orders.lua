--- Nested records of six tables each, for memory.
local Orders = object "orders"

function Orders:init()
  self.count, self.rows = 0, {}
end

---@param first number
---@param stop number
function Orders.replicated:add(first, stop)
  for i = first, stop - 1 do
    self.rows["order:" .. i] = {
      id = i, cents = 5000 + i, customer = {name = "user" .. i, city = "Berlin"}, tags = {"new", "web"},
      lines = {{sku = "sku" .. i % 1000, count = 2}, {sku = "sku" .. i % 777, count = 1}},
    }
  end
  self.count = stop
end

---@param i number
function Orders.replicated:increment(i)
  local row = self.rows["order:" .. i]
  row.cents = row.cents + 1
end

---@param first number
---@param stop number
---@return number cents
function Orders.query:sum(first, stop)
  local sum = 0
  for i = first, stop - 1 do sum = sum + self.rows["order:" .. i].cents end
  return sum
end

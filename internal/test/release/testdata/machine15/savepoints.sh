# Sourced by features.sh: caught errors, and long integers in keys.
cat >basket.lua <<'END'
local Basket = object("basket", {indexes = {items = {by_left = {"left"}}}})
function Basket:init() self.items, self.cards = {beans = {left = 1}, rice = {left = 9}}, {} end
function Basket.replicated:restock(name) self.items[name].left = 100 end
function Basket.replicated:sell(name, n)
  local item = self.items[name]
  item.left = item.left - n
  after(86400, "restock", name)
  emit("sold", name, table.with_index(self, "by_left"):count{to = 0})
  if item.left < 0 then error("too few", 0) end
end
function Basket.replicated:sell_each(n)
  local sold = {}
  for name in pairs(self.items) do sold[name] = pcall(self.sell, self, name, n) end
  return sold
end
function Basket.replicated:add_card(id) self.cards["card/" .. id] = tostring(id) end
END
./syncsh deploy basket.lua
./syncsh call basket sell_each 2
./syncsh call basket add_card 4000123412341201
./syncsh call basket add_card 4000123412341219

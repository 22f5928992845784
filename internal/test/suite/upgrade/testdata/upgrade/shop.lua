-- An application as it was written for 0.19, which the tests in upgradeapp_test.go upgrade.

local attempts = require("attempts")

---@class Shop
---@field cards table<string, string>
---@field stock table<string, integer>
---@field refused integer
---@field prices table<string, string>
---@field cart? {id: string, user: string}
local Shop = object("shop", {schema = "Shop"})

function Shop:init()
  self.cards, self.stock, self.refused, self.prices = {}, {tea = 5}, 0, {}
end

local function card_key(id)
  return "card/" .. id
end

function Shop.replicated:add_card(id, holder)
  self.cards[card_key(id)] = holder
end

function Shop.query:holder(id)
  return self.cards[card_key(id)]
end

local function take(self, item, n)
  self.stock[item] = self.stock[item] - n
  assert(self.stock[item] >= 0, "sold out")
end

---@param item string
---@param n integer
---@return boolean
function Shop.replicated:sell(item, n)
  local sold = attempts.succeeds(take, self, item, n)
  if not sold then
    self.refused = self.refused + 1
  end
  return sold
end

function Shop.query:left(item)
  return self.stock[item], self.refused
end

---@return string[]
function Shop.query:items()
  local items = {}
  for item in pairs(self.stock) do
    items[#items + 1] = item
  end
  return items
end

function Shop.query:cards_issued()
  return table.size(self.cards)
end

function Shop.replicated:set_price(row)
  self.prices[row.item] = row.price
end

function Shop.query:price(item)
  return self.prices[item]
end

function Shop.replicated:open_cart()
  local id, user = caller()
  self.cart = {id = id, user = user}
  return true
end

--- Returns whether each of the two values of caller() is that of the cart's owner.
function Shop.replicated:owns_cart()
  local id, user = caller()
  return id == self.cart.id, user == self.cart.user
end

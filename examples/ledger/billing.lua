--- Billing on top of the built-in `ledger`: customers pay in and are charged, and
--- each has a statement. A charge, its line of the statement and the shop's income
--- are one call, so there is all of it or nothing. Every change has a key, a text
--- that the caller makes up once: the same key again changes nothing.
---
--- Customers who log in get only `buy` and `mine`, which act for the caller.
---
--- Changes are O(log n). A statement has the last 100 lines; how many customers and
--- keys there may be is up to the ledger.
local Billing = object "billing"

---@class billing.Line
---@field text string
---@field amount integer
---@field balance integer

local shop, lines_most = "shop", 100

function Billing:init()
  self.statements = {}                       -- customer -> {from, to, lines}, lines from..to are kept
end

local function check_customer(customer)
  if customer == shop then error("the shop is not a customer", 0) end
end

-- Returns the name of the user who is calling.
local function me()
  local _, user = caller()
  return user or error("log in as a customer", 0)
end

-- Adds a line to a statement and forgets the oldest when there are too many.
local function write(self, customer, text, amount, balance)
  local s = self.statements[customer]
  if not s then
    s = {from = 2, to = 1, lines = {}}       -- from 2: a table's key 1 starts its sequence
    self.statements[customer] = s
  end
  s.to = s.to + 1
  s.lines[s.to] = {text = text, amount = amount, balance = balance}
  if s.to - s.from >= lines_most then
    s.lines[s.from] = nil
    s.from = s.from + 1
  end
end

--- A customer pays `amount` in. Returns the customer's balance.
---@param customer string
---@param amount integer
---@param key string
---@return integer balance
function Billing.replicated:pay(customer, amount, key)
  check_customer(customer)
  ledger:open(customer)
  local again = ledger:known(key)
  local balance = ledger:deposit(customer, amount, key)
  if not again then
    write(self, customer, "paid in", amount, balance)
  end
  return balance
end

--- Charges a customer `amount` for `text`. Returns the customer's balance; fails,
--- with nothing changed, if there is too little.
---@param customer string
---@param amount integer
---@param key string
---@param text string
---@return integer balance
function Billing.replicated:charge(customer, amount, key, text)
  check_customer(customer)
  if #text > 256 then error("the text is longer than 256 bytes", 0) end
  ledger:open(shop)
  local again = ledger:known(key)
  local balance = ledger:transfer(customer, shop, amount, key)
  if not again then
    write(self, customer, text, -amount, balance)
  end
  return balance
end

--- Returns the last `limit` (default 10) lines of a customer's statement, the oldest
--- first.
---@param customer string
---@param limit? integer
---@return billing.Line[]
function Billing.query:statement(customer, limit)
  local out, s = {}, self.statements[customer]
  if s then
    for i = math.max(s.from, s.to - (limit or 10) + 1), s.to do
      out[#out + 1] = s.lines[i]
    end
  end
  return out
end

--- Charges the caller. Each customer has keys of their own.
---@param amount integer
---@param key string
---@param text string
---@return integer balance
function Billing.replicated:buy(amount, key, text)
  return self:charge(me(), amount, "buy " .. me() .. " " .. key, text)
end

--- Returns the caller's statement.
---@param limit? integer
---@return billing.Line[]
function Billing.query:mine(limit)
  return self:statement(me(), limit)
end

--- Returns what the shop has earned.
---@return integer
function Billing.query:income()
  return ledger:balance(shop) or 0
end

--- Version 2 of ../accounts.lua: a balance has a currency, and accounts can be closed.
local Accounts = object("accounts", {version = 2, stepwise = true})

local BATCH = 2000 -- accounts per step or call, so that other objects are served in between

function Accounts:init()
  self.by_id = {}
end

-- Not idempotent, and need not be: each step runs once, even across a failover.
function Accounts:migrate(from, cursor)
  if from < 2 then
    local done = 0
    for id, account in table.range(self.by_id, {from = cursor}) do
      if done == BATCH then return id end
      account.balance, account.currency, account.cents = account.cents, "EUR", nil
      done = done + 1
    end
  end
end

---@param row {id: integer, owner: string, balance: integer, currency: string}
function Accounts.replicated:open(row)
  assert(not self.by_id[row.id], "the account exists")
  self.by_id[row.id] = {owner = row.owner, balance = row.balance, currency = row.currency}
end

--- Closes some of the accounts with ids up to `last`. Call it until it returns 0.
---@param last integer
---@return integer closed
function Accounts.replicated:close_upto(last)
  local closed = 0
  for id in table.range(self.by_id, {to = last}) do
    if closed == BATCH then break end
    self.by_id[id], closed = nil, closed + 1
  end
  return closed
end

--- Returns the sum of the balances in a currency.
---@param currency string
---@return integer sum
function Accounts.query:sum(currency)
  local sum = 0
  for _, account in pairs(self.by_id) do
    if account.currency == currency then sum = sum + account.balance end
  end
  return sum
end

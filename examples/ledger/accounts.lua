--- Accounts, as many as memory holds. Ids rise with time, so the newest are the last keys.
local Accounts = object("accounts", {version = 1})

function Accounts:init()
  self.by_id = {}
end

--- Opens an account. The annotation gives `syncsh import` the types of the columns.
---@param row {id: integer, owner: string, cents: integer}
function Accounts.replicated:open(row)
  assert(not self.by_id[row.id], "the account exists")
  self.by_id[row.id] = {owner = row.owner, cents = row.cents}
end

--- Returns the owners of the newest accounts. O(log n + limit).
---@param limit integer
---@return string[] owners
function Accounts.query:newest(limit)
  local owners = {}
  for _, account in table.range(self.by_id, {reverse = true}) do
    if #owners == limit then break end
    owners[#owners + 1] = account.owner
  end
  return owners
end

--- Returns the sum of all balances. O(n), but a query does not block calls.
---@return integer cents
function Accounts.query:sum()
  local sum = 0
  for _, account in pairs(self.by_id) do sum = sum + account.cents end
  return sum
end

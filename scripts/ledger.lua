--- A ledger of accounts with integer balances (cents, say) that never go negative. A
--- transfer is atomic. Every payment has an idempotency key chosen by the caller. If a
--- payment has succeeded, a retry with its key changes nothing and returns the first result.
--- A declined payment records no key, so its retry pays once there are funds.
---
--- Keys are kept for 24 hours, up to 10,000,000 of them; `configure` changes both. A
--- ledger that is full of keys rejects new payments and never drops a key early. Writes
--- are O(log n). Limits: 1,000,000 accounts, 2^53 in all balances together.
---
--- Events: `deposit` (account, amount, key), `withdraw` (account, amount, key),
--- `transfer` (from, to, amount, key).
local Ledger = object("ledger", {version = 2})

local arguments = require("lib.arguments")
local expire = require("lib.expiry")
local check_type = require("lib.ids")("ledger")

local accounts_most, text_most, total_most = 1000000, 256, 2 ^ 53
local defaults = {key_ttl = 86400, keys = 10000000}
local options_most = {key_ttl = 365 * 86400, keys = 1000000000}

function Ledger:init()
  self.options = copy(defaults)
  self.accounts = {}                         -- account -> balance
  self.count = 0
  self.total = 0                             -- of all balances
  self.keys = {}                             -- key -> what was done, when, and its answer
  self.order = {}                            -- number -> key
  self.keys_count = 0
  self.last = 1                              -- number of a key; from 2: a table's key 1 starts its sequence
end

function Ledger:migrate()
  self.options = copy(defaults)
  self.since = now()                         -- version 1 stored no time with its keys
  self:expire()
end

local function check_text(method, what, v)
  if type(v) ~= "string" or v == "" or #v > text_most then
    error("ledger:" .. method .. ": " .. what .. " must be a string of 1 to " .. text_most .. " bytes", 0)
  end
end

local function check(method, amount, key)
  if type(amount) ~= "number" or amount % 1 ~= 0 or amount < 1 or amount > total_most then
    error("ledger:" .. method .. ": amount must be an integer from 1 to 2^53", 0)
  end
  check_text(method, "key", key)
end

-- The entry of an account that has to exist.
local function balance_of(self, method, account)
  check_text(method, "account", account)
  local balance = self.accounts[account]
  if not balance then
    error("ledger:" .. method .. ": no account " .. account, 0)
  end
  return balance
end

local function take(self, method, account, amount)
  local balance = balance_of(self, method, account)
  if balance < amount then
    error("ledger:" .. method .. ": " .. account .. string.format(" has %d, not %d", balance, amount), 0)
  end
  self.accounts[account] = balance - amount
  return balance - amount
end

-- What was done under a key; it has to be the same as what is asked for now.
local function done(self, method, key, what)
  local entry = self.keys[key]
  if entry and entry.what ~= what then
    error("ledger:" .. method .. ": key " .. key .. " was used for something else", 0)
  end
  if not entry and self.keys_count >= self.options.keys then -- dropping a key early could pay twice
    error("ledger:" .. method .. ": there are " .. self.keys_count .. " keys already; raise keys or lower key_ttl with ledger:configure", 0)
  end
  return entry
end

local function remember(self, key, what, first, second)
  self.last = self.last + 1
  self.keys[key] = {what = what, first = first, second = second, at = now()}
  self.order[self.last] = key
  self.keys_count = self.keys_count + 1
  self.timer = self.timer or after(self.options.key_ttl, "expire")
end

local function describe(kind, amount, from, to)
  return string.format("%s %d %d %s %s", kind, amount, #from, from, to or "")
end

--- Opens an empty account. Returns false if it already exists.
---@param account string
---@return boolean new
function Ledger.replicated:open(account)
  check_text("open(account)", "account", account)
  if self.accounts[account] then
    return false
  end
  if self.count >= accounts_most then
    error("ledger:open(account): there are " .. accounts_most .. " accounts already", 0)
  end
  self.accounts[account] = 0
  self.count = self.count + 1
  return true
end

--- Closes an account, which must be empty. Returns false if there is none.
---@param account string
---@return boolean closed
function Ledger.replicated:close(account)
  check_type("close(account)", "account", account, "string")
  local balance = self.accounts[account]
  if not balance then
    return false
  end
  if balance ~= 0 then
    error("ledger:close(account): " .. account .. string.format(" still has %d", balance), 0)
  end
  self.accounts[account] = nil
  self.count = self.count - 1
  return true
end

--- Adds `amount` to an account and returns its balance.
---@param account string
---@param amount integer
---@param key string
---@return integer balance
function Ledger.replicated:deposit(account, amount, key)
  local method = "deposit(account, amount, key)"
  check(method, amount, key)
  check_text(method, "account", account)
  local what = describe("deposit", amount, account)
  local before = done(self, method, key, what)
  if before then
    return before.first
  end
  local balance = balance_of(self, method, account)
  if amount > total_most - self.total then   -- a sum above 2^53 would be rounded
    error("ledger:" .. method .. ": a ledger holds at most " .. string.format("%d", total_most) .. " in all", 0)
  end
  self.total = self.total + amount
  self.accounts[account] = balance + amount
  remember(self, key, what, balance + amount)
  emit("deposit", account, amount, key)
  return balance + amount
end

--- Takes `amount` from an account and returns its balance. Fails if funds are
--- insufficient.
---@param account string
---@param amount integer
---@param key string
---@return integer balance
function Ledger.replicated:withdraw(account, amount, key)
  local method = "withdraw(account, amount, key)"
  check(method, amount, key)
  check_text(method, "account", account)
  local what = describe("withdraw", amount, account)
  local before = done(self, method, key, what)
  if before then
    return before.first
  end
  local balance = take(self, method, account, amount)
  self.total = self.total - amount
  remember(self, key, what, balance)
  emit("withdraw", account, amount, key)
  return balance
end

--- Moves `amount` between two accounts and returns both balances. Fails if funds are
--- insufficient.
---@param from string
---@param to string
---@param amount integer
---@param key string
---@return integer from
---@return integer to
function Ledger.replicated:transfer(from, to, amount, key)
  local method = "transfer(from, to, amount, key)"
  check(method, amount, key)
  check_text(method, "from", from)
  check_text(method, "to", to)
  if from == to then
    error("ledger:" .. method .. ": from and to must be different accounts", 0)
  end
  local what = describe("transfer", amount, from, to)
  local before = done(self, method, key, what)
  if before then
    return before.first, before.second
  end
  local there = balance_of(self, method, to) + amount
  local here = take(self, method, from, amount)
  self.accounts[to] = there
  remember(self, key, what, here, there)
  emit("transfer", from, to, amount, key)
  return here, there
end

--- Changes options and returns all of them: `key_ttl` is the seconds for which a key is
--- kept (at most a year), `keys` the most that are kept at once.
---@param options {key_ttl?: integer, keys?: integer}
---@return {key_ttl: integer, keys: integer} options
function Ledger.replicated:configure(options)
  if type(options) ~= "table" then
    error("ledger:configure(options): options must be a table, such as {key_ttl = 3600}", 0)
  end
  local changed = copy(self.options)
  for name, n in pairs(options) do
    if not options_most[name] then
      error("ledger:configure(options): unknown option " .. tostring(name) .. "; expected key_ttl or keys", 0)
    end
    if type(n) ~= "number" or n % 1 ~= 0 or n < 1 or n > options_most[name] then
      error("ledger:configure(options): " .. name .. " must be an integer from 1 to " .. options_most[name], 0)
    end
    changed[name] = n
  end
  self.options = changed
  self:expire()
  return copy(changed)
end

--- Removes keys older than `key_ttl`. Called by a timer.
---@return nil
function Ledger.replicated:expire()
  self.keys_count = self.keys_count - expire(self, self.keys, self.options.key_ttl, "expire")
end

--- Returns an account's balance, nil if there is none.
---@param account string
---@return integer? balance
function Ledger.query:balance(account)
  return self.accounts[account]
end

--- Returns the sum of all balances (deposits minus withdrawals) and the number of
--- accounts. O(1).
---@return integer total
---@return integer accounts
function Ledger.query:sum()
  return self.total, self.count
end

--- Returns whether a key is still kept.
---@param key string
---@return boolean
function Ledger.query:known(key)
  return self.keys[key] ~= nil
end

--- Returns up to `limit` (default 1000) accounts after `after_account`, in order, as a
--- list of {account, balance}. O(limit * log n).
---@param limit? integer
---@param after_account? string
---@return [string, integer][] accounts
function Ledger.query:list(limit, after_account)
  local out = {}
  local account, balance = arguments.begin_page("ledger:list(limit, after_account)", self.accounts, limit, "after_account", after_account)
  while account and #out < (limit or 1000) do
    out[#out + 1] = {account, balance}
    account, balance = next(self.accounts, account)
  end
  return out
end

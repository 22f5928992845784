-- The script of both prototypes. actions_test.go puts a table `config` in front of it.
local money, junk, items, uuid = require("money"), require("junk"), require("items"), require("syncsh.uuid")

---@class Loose
---@field rows integer[]
---@field trail string
---@field junk table
---@field key table
---@field once? table
---@field items table
---@field timer integer
---@field token? integer
---@field repaired? integer
---@field ballast? any
---@field mark? integer|string

---@class Tight: Loose
---@field mark? integer

local T = object(config.name, {
  version = config.version, stepwise = config.stepwise, strict = config.strict or nil, indexes = items.indexes(config.indexes),
  schema = config.schema ~= "" and config.schema or nil,
})

function T:init()
  self.rows, self.trail, self.junk, self.key, self.timer = {1, 2, 3, 4}, "", {}, {}, 0
  self.items = {}
end

local function step(self, i)
  if not config.idle then
    self.rows[i], self.trail = money.convert(self.rows[i]), self.trail .. "migrated "
    self.mark = nil -- or a tighter class could halt the migration for good
    if i == config.pay_at and accounts then accounts:add(1, 500) end
    self.items.migrated = {code = -i, tags = {1, 1 + i % 3}}
    emit("step", uuid.v4())
  end
  return i < #self.rows and i + 1 or nil
end

function T:migrate(_, i)
  if config.stepwise then return step(self, i or 1) end
  i = 1
  repeat i = step(self, i) until not i
end

---@alias Row 1|2|3|4

---@param i Row
---@param n integer
function T.replicated:add(i, n)
  self.rows[i] = self.rows[i] + n
  return self.rows[i]
end

---@param rows {i: Row, n: integer}[]
function T.replicated:add_all(rows)
  for _, row in ipairs(rows) do self:add(row.i, row.n) end
  return object(self)
end

function T.replicated:pay(i, n) return accounts and accounts:add(i, n) end

function T.replicated:draw() emit("draw", uuid.v4()) return random(1000) end

function T.replicated:churn(n, failure)
  local seen = junk.change(self, n)
  for _ = 1, n do items.change(self) end
  junk.fail(self, failure)
  return seen
end

-- Does a little of everything under pcall, and then raises an error or not.
function T.replicated:attempt(n, fails, ms)
  junk.change(self, 1)
  local ok, problem = pcall(function()
    self:disarm()
    self:arm("ring", ms)
    self:pay(1, n)
    pcall(self.churn, self, n, random(2) == 1 and "error" or nil)
    self:churn(n, fails and "error" or nil)
  end)
  items.change(self)
  return ok or "caught: " .. tostring(problem)
end

-- Timers report by events when they are set, cancelled and fired.
function T.replicated:arm(method, ms)
  local due = math.floor(now() * 1000 + 0.5) + ms
  self.timer, self.token = after(ms / 1000, method, index(), due), index()
  emit("armed", index(), method)
end

function T.replicated:disarm()
  if self.token then
    cancel(self.timer)
    emit("disarmed", self.token)
  end
end

-- A strict object does not check the arguments of timers.
---@private
---@param token string
function T.replicated:ring(token, due) emit("rang", token, "ring", due) end

function T.replicated:grow(token)
  self.trail = self.trail .. ("+"):rep(1000)
  emit("rang", token, "grow")
end

function T.replicated:cross(token)
  self:pay(2, 1)
  emit("rang", token, "cross")
end

function T.replicated:flaky(token)
  assert(random(2) == 1, "flaky")
  emit("rang", token, "flaky")
end

-- Sets a timer for a time that has passed.
function T.replicated:late(token)
  after(-1, "ring", index(), math.floor(now() * 1000 + 0.5))
  emit("armed", index(), "ring")
  emit("rang", token, "late")
end

if not config.lean then
  function T.replicated:optional(token) emit("rang", token, "optional") end
end

function T.replicated:set_mark(value) self.mark = value end

function T.replicated:shrink() self.trail = "" end

---@private
function T.replicated:tidy() self:shrink() end

function T.query:look(...)
  local value = self
  for _, k in ipairs {...} do value = value[k] end
  return value
end

function T.query:audit() return items.audit(self, config.indexes) end

function T.query:peek(...) return accounts and accounts:look(...) end

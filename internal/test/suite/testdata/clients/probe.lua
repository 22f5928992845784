--- What TestHelpers changes while the drivers run.
local Probe = object "probe"

function Probe:init()
  self.pair = {up = 0, down = 0}             -- their sum is 0 between calls
  self.held = {}                             -- locks that were held at the last tick
  self.visits = {}                           -- user -> count
  self.writes = {}                           -- "WRITER N" for each call of write, in log order
  self.written = {}                          -- the same, as a set
end

--- Emits the next number, and briefly takes each lock that has become free.
---@param names string[]
---@return integer n
---@return table<string, integer> tokens
function Probe.replicated:tick(names)
  local tokens = {}
  for _, name in ipairs(names) do
    local held = lock:is_acquired(name) ~= nil
    if self.held[name] and not held then
      tokens[name] = lock:try_acquire(name, "rival", 1)
      lock:release(name, "rival")
    end
    self.held[name] = held
  end
  self.pair.up = self.pair.up + 1
  emit("tick", self.pair.up)
  self.pair.down = self.pair.down - 1
  return self.pair.up, tokens
end

---@return {up: integer, down: integer}
function Probe.query:both()
  return {up = self.pair.up, down = self.pair.down}
end

--- Counts a visit of the calling user.
---@return integer visits
function Probe.replicated:visit()
  local _, user = caller()
  self.visits[user] = (self.visits[user] or 0) + 1
  return self.visits[user]
end

---@return {user: string, visits: integer}
function Probe.query:mine()
  local _, user = caller()
  return {user = user, visits = self.visits[user] or 0}
end

--- Notes that a writer's Nth call has run.
---@param writer string
---@param n integer
function Probe.replicated:write(writer, n)
  local call = writer .. " " .. n
  self.writes[#self.writes + 1] = call
  self.written[call] = true
end

--- Returns whether a writer's Nth call has run, and whether its next one has.
---@param writer string
---@param n integer
---@return boolean this
---@return boolean next
function Probe.query:has(writer, n)
  return self.written[writer .. " " .. n] == true, self.written[writer .. " " .. n + 1] == true
end

---@param topic string
---@param n integer
function Probe.replicated:ping(topic, n)
  emit(topic, n)
end

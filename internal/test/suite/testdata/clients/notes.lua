--- Private notes for each user.
local Notes = object "notes"

function Notes:init()
  self.of = {}
end

local function me()
  local _, user = caller()
  return user
end

---@param text string
---@return string user
function Notes.replicated:add(text)
  self.of[me()] = self.of[me()] or {}
  table.insert(self.of[me()], text)
  return me()
end

---@param locked boolean
function Notes.replicated:lock(locked)
  self.locked = locked
end

---@return string[]
function Notes.query:mine()
  if self.locked then error({code = "locked"}) end
  return copy(self.of[me()] or {})
end

---@param position integer
---@return string? text
---@return string user
function Notes.query:at(position)
  return (self.of[me()] or {})[position], me()
end

---@param topic string
---@param bytes integer
function Notes.replicated:shout(topic, bytes)
  emit(topic, string.rep("x", bytes))
end

--- Has a method with the name of the property for live queries.
local Show = object "show"

---@return string
function Show.query:live()
  return "on air"
end

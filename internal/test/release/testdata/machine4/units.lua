---@alias Unit
---| "cup"
---| "pot"

local units = {}

---@private
units.cents = 100

return units

-- A strict object with annotations that release 0.4 is the first to read.
local units = require "units"
local Desk = object("desk", {strict = true})

---@class Booking
---@field name string
---@field ["unit price"] number
---@field unit? Unit

function Desk:init() self.bookings = {} end

---@param n number
local function rounded(n) return math.floor(n + 0.5) end

local function counted(f)
  return function(self, ...)
    self.calls = (self.calls or 0) + 1
    return f(self, ...)
  end
end

-- @author nobody
---@param booking Booking
function Desk.replicated:book(booking)
  self.bookings[booking.name] = {by = caller(), cents = rounded(booking["unit price"] * units.cents)}
end

---@generic T: string
---@param ... T
function Desk.replicated:tag(...) self.tags = {...} end

---@private
function Desk.replicated:clear() self.bookings = {} end

Desk.replicated.touch = counted(function(self) self.touched = now() end)

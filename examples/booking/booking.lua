--- Seats for shows. Visitors see their own bookings, and everyone sees the top ten.
local Booking = object "booking"

---@class Show
---@field name string
---@field left integer
---@field sold integer

---@class Ticket
---@field id integer
---@field show string

local PROGRAMME = {
  "Aida", "Carmen", "Elektra", "Faust", "Fidelio", "Lohengrin", "Macbeth", "Norma", "Otello", "Rigoletto", "Salome", "Tosca",
}

function Booking:init()
  self.by_name, self.by_user = {}, {}
  for _, name in ipairs(PROGRAMME) do
    self.by_name[name] = {name = name, left = 100, sold = 0}
  end
end

-- The visitor that the site's login acts for.
local function me()
  local _, user = caller()
  return user or error("log in first")
end

local function sell(show, seats)
  show.left, show.sold = show.left - seats, show.sold + seats
end

--- Books one seat.
---@param name string
---@return Ticket
function Booking.replicated:book(name)
  local show = self.by_name[name] or error("no such show")
  if show.left == 0 then error("sold out") end
  sell(show, 1)
  local ticket = {id = index(), show = name}
  self.by_user[me()] = self.by_user[me()] or {}
  self.by_user[me()][ticket.id] = ticket
  return copy(ticket)
end

--- Cancels one of the caller's bookings.
---@param id integer
function Booking.replicated:cancel(id)
  local tickets = self.by_user[me()] or {}
  local ticket = tickets[id] or error("no such booking")
  sell(self.by_name[ticket.show], -1)
  tickets[id] = nil
end

--- The caller's bookings, oldest first. It reruns only when that visitor's bookings change.
---@return Ticket[]
function Booking.query:mine()
  local rows = {}
  for _, ticket in table.range(self.by_user[me()] or {}, {}) do rows[#rows + 1] = ticket end
  return rows
end

--- All shows, by name.
---@return Show[]
function Booking.query:shows()
  local rows = {}
  for _, show in table.range(self.by_name, {}) do rows[#rows + 1] = show end
  return rows
end

--- The ten best-selling shows. It never calls caller(), so all visitors share one run.
---@return Show[]
function Booking.query:top()
  local rows = {}
  for _, show in pairs(self.by_name) do
    if show.sold > 0 then rows[#rows + 1] = show end
  end
  table.sort(rows, function(a, b) return a.sold > b.sold or a.sold == b.sold and a.name < b.name end)
  return {unpack(rows, 1, math.min(#rows, 10))}
end

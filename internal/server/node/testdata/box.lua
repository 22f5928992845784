-- A box office, for BenchmarkLiveQueries.
local Box = object "box"

function Box:init() self.shows, self.bookings, self.by_user, self.rank = {}, {}, {}, {} end

local function me()
  local _, user = caller()
  return user or error({code = "login", message = "log in first"})
end

local function rank_key(name, sold) return string.format("%09d", 999999999 - sold) .. name end

local function add_sold(self, name, n)
  local show = self.shows[name]
  self.rank[rank_key(name, show.sold)] = nil
  show.sold = show.sold + n
  self.rank[rank_key(name, show.sold)] = name
end

function Box.replicated:add_show(name, seats)
  self.shows[name] = {left = seats, sold = 0}
  add_sold(self, name, 0)
end

function Box.replicated:hold(show, seats)
  self.shows[show].left = self.shows[show].left - seats
  local b = {id = index(), user = me(), show = show, seats = seats, status = "held", expires = now() + 600}
  b.timer = after(600, "expire", b.id)
  self.bookings[b.id] = b
  self.by_user[b.user .. "\0" .. string.format("%016d", b.id)] = b.id
  return b
end

function Box.replicated:sell(show, seats) add_sold(self, show, seats) end

function Box.replicated:expire(id) self.bookings[id].status = "expired" end

function Box.query:mine()
  local rows = {}
  for _, id in table.range(self.by_user, {prefix = me() .. "\0", reverse = true}) do
    rows[#rows + 1] = self.bookings[id]
    if #rows == 50 then break end
  end
  return rows
end

function Box.query:top()
  local rows = {}
  for _, name in table.range(self.rank, {}) do
    rows[#rows + 1] = {show = name, sold = self.shows[name].sold}
    if #rows == 10 then break end
  end
  return rows
end

-- The delayed jobs of a queue, and the one timer that they share. The first such job adds these fields:
--
-- self.epoch        a time here is whole ms after this value of now(); a reset of the clock moves it
-- self.later        place -> job, in the order of their times, then of their ids
-- self.later_count
-- self.timer        the next call of promote; nil if there is no delayed job
-- self.wakes        the time at which that is due
--
-- An earlier script has no promote, so after a rollback the timer waits until this one is back.
local delayed = {}

-- A reset of the clock also moves the timers' arguments that equal a stored time. With an epoch of 0,
-- that would break the alarm, which is expire(0).
local first_epoch = -1

local timer_most = 1e9                       -- seconds; the longest delay of a timer
local batch = 20                             -- jobs per call; one log entry may have 256 such calls
local pause_every = 400                      -- jobs; a pause leaves the rest of the leader's tick to other calls
local overdue_after = 10000                  -- ms until a late timer may have failed

local function epoch(self)
  return self.epoch or first_epoch
end

-- Returns the present time.
---@param self table
---@return integer time
function delayed.clock(self)
  return math.floor((now() - epoch(self)) * 1000 + 0.5)
end

---@param self table
---@param seconds number
---@return integer time
function delayed.time_after(self, seconds)
  return delayed.clock(self) + math.ceil(math.max(seconds, 0) * 1000)
end

-- Converts a Unix time. One in the past becomes the present.
---@param self table
---@param unix_time number
---@return integer time
function delayed.time_at(self, unix_time)
  if unix_time <= now() then
    return delayed.clock(self)
  end
  return math.ceil((unix_time - epoch(self)) * 1000)
end

---@param self table
---@param time integer
---@return number
function delayed.unix_time(self, time)
  return (epoch(self) * 1000 + time) / 1000
end

-- Returns the place and the time of the job that is due first, if there is one.
local function first(self)
  local place = next(self.later)
  return place, place and tonumber(place:sub(1, 15))
end

-- Replaces the timer with one for the first job, but at least `pause` ms from now.
local function schedule(self, pause)
  if self.timer then
    cancel(self.timer)
  end
  local _, time = first(self)
  if time then
    local present = delayed.clock(self)
    self.wakes = math.max(time, present + pause)
    self.timer = after(math.min((self.wakes - present) / 1000, timer_most), "promote")
  else
    self.wakes = nil
    self.timer = nil
  end
end

---@param self table
---@param job table
---@param time integer
---@return string place
function delayed.put(self, job, time)
  if not self.later then
    self.epoch = first_epoch
    self.later = {}
    self.later_count = 0
  end
  local place = string.format("%015d %016d", time, job.id)
  self.later[place] = job
  self.later_count = self.later_count + 1
  if not self.wakes or time < self.wakes then
    schedule(self, 0)
  elseif self.wakes < delayed.clock(self) - overdue_after then
    -- The timer may only be waiting behind others. Keep it, or each new job would send it to the back.
    self.timer = nil
    schedule(self, 0)
  end
  return place
end

---@param self table
---@param place string
---@return table job
function delayed.remove(self, place)
  local job = self.later[place]
  self.later[place] = nil
  self.later_count = self.later_count - 1
  if self.later_count == 0 then
    schedule(self, 0)
  end
  return job
end

-- Calls move(self, place) for a batch of the jobs that are due. It must remove the job from that place.
---@param self table
---@param move fun(self: table, place: string)
function delayed.promote(self, move)
  if not self.later then
    return
  end
  local present = delayed.clock(self)
  self.wakes = present                       -- the timer is not overdue, whatever `move` adds
  for _ = 1, batch do
    local place, time = first(self)
    if not place or time > present then
      break
    end
    move(self, place)
  end
  local pauses = self.later_count % pause_every < batch
  schedule(self, pauses and 1 or 0)
end

return delayed

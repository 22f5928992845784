-- The idle workers of a queue. Each new job wakes one of them, so its cost does not depend on
-- their number. A worker watches self.idle[key], or follows its own topic if it may not read that.
--
-- The worker that is woken may have died. So an alarm wakes the others if jobs stay ready, which
-- also takes the dead off the list.
--
-- self.idle        key -> true; nil if no worker is listed
-- self.idle_count
-- self.alarm       the timer; nil if none is set
-- self.alarm_jobs  how many more jobs must be taken before it is due
local idle = {}

-- The alarm is the timer expire(0). No job has that receipt, so an earlier script ignores it.
idle.alarm_receipt = 0

local topic = "ready-for:"
local key_most = 64 - #topic
local listed_most = 1000                     -- further workers watch the number of ready jobs
local grace = 0.25                           -- seconds for a woken worker to take its job

-- These keep a call that puts many jobs, and the alarm, within the limits on events and instructions.
local woken_most, alarm_wakes_most = 16, 100

-- Lists a worker that is not listed. Returns whether it could.
---@param self table
---@param key string
---@return boolean
function idle.add(self, key)
  local count = self.idle_count or 0
  if count >= listed_most or #key > key_most then
    return false
  end
  self.idle = self.idle or {}
  self.idle[key] = true
  self.idle_count = count + 1
  return true
end

---@param self table
---@param key string
---@return boolean
function idle.has(self, key)
  return self.idle ~= nil and self.idle[key] ~= nil
end

-- Returns whether the worker was listed.
---@param self table
---@param key string
---@return boolean
function idle.remove(self, key)
  if not idle.has(self, key) then
    return false
  end
  self.idle[key] = nil
  self.idle_count = self.idle_count - 1
  if self.idle_count == 0 then
    self.idle = nil
    self.idle_count = nil
  end
  return true
end

local function wake_one(self)
  if self.idle then
    local key = next(self.idle) --[[@as string]]
    idle.remove(self, key)
    emit(topic .. key)
  end
end

-- Replaces the alarm with one for the jobs that are ready now, if it would have anybody to wake.
local function reset_alarm(self, seconds)
  if self.alarm then
    cancel(self.alarm)
    self.alarm = nil
    self.alarm_jobs = nil
  end
  if self.idle and self.ready_count > 0 then
    self.alarm = after(seconds, "expire", idle.alarm_receipt)
    self.alarm_jobs = self.ready_count
  end
end

---@param self table
function idle.job_arrived(self)
  if self.ready_count <= woken_most then
    wake_one(self)
  end
  if not self.alarm then
    reset_alarm(self, grace)
  end
end

-- A busy queue may never be empty, so the alarm only requires that it keeps up.
---@param self table
function idle.job_taken(self)
  self.alarm_jobs = self.alarm_jobs - 1
  if self.alarm_jobs == 0 then
    reset_alarm(self, grace)
  end
end

-- A worker has come for a job. In a burst, it wakes the next one.
---@param self table
---@param key string
function idle.worker_came(self, key)
  idle.remove(self, key)
  if self.ready_count > woken_most then
    wake_one(self)
  end
end

-- A worker has stopped waiting. If it had been woken, another must take its job.
---@param self table
---@param key string
function idle.worker_left(self, key)
  if not idle.remove(self, key) and self.ready_count > 0 then
    wake_one(self)
  end
end

---@param self table
function idle.ring_alarm(self)
  if self.ready_count > 0 then
    for _ = 1, alarm_wakes_most do
      wake_one(self)
    end
  end
  reset_alarm(self, 0)
end

return idle

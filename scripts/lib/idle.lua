-- The idle workers of a queue. Each new job wakes one of them, so its cost does not depend on
-- their number. A worker watches self.idle[key], or follows its own topic if it may not read that.
--
-- A call may emit only so many events, and whether it fits must not depend on who is idle. So a
-- call that fills an empty queue always emits one: `ready`, or the topic of the first worker. That
-- worker's call then emits `ready`, and wakes workers for the other jobs.
--
-- The worker that is woken may have died. So an alarm wakes the others if jobs stay ready, which
-- also takes the dead off the list.
--
-- self.idle        key -> true; nil if no worker is listed
-- self.idle_count
-- self.alarm       the timer; nil if none is set
-- self.alarm_jobs  how many more jobs must be taken before it is due
-- self.woken       while the alarm is set, for how many of the ready jobs a worker has been woken
-- self.owed        how many `ready` events are still to be emitted
--
-- The last two exist from the first wait on, so that a job can return to the queue at a full quota.
local idle = {}

-- The alarm is the timer expire(0). No job has that receipt, so an earlier script ignores it.
idle.alarm_receipt = 0

local topic = "ready-for:"
local key_most = 64 - #topic
local listed_most = 1000                     -- further workers watch the number of ready jobs
local grace = 0.25                           -- seconds for a woken worker to take its job

-- These keep a worker's call, and the alarm, within the limits on events and instructions.
local worker_wakes_most, alarm_wakes_most, repaid_most = 16, 100, 100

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
  self.woken = self.woken or 0
  self.owed = self.owed or 0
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

local function wake(self, count)
  for _ = 1, count do
    if not self.idle then
      return
    end
    local key = next(self.idle) --[[@as string]]
    idle.remove(self, key)
    self.woken = (self.woken or 0) + 1
    emit(topic .. key)
  end
end

local function forget_one_woken(self)
  if self.woken and self.woken > 0 then
    self.woken = self.woken - 1
  end
end

local function owes(self)
  return (self.owed or 0) > 0
end

local function emit_owed(self)
  if owes(self) then
    local count = math.min(self.owed, repaid_most)
    for _ = 1, count do
      emit("ready")
    end
    self.owed = self.owed - count
  end
end

local function needs_alarm(self)
  return owes(self) or self.idle and self.ready_count > 0
end

-- Replaces the alarm with one for the jobs that are ready now, if it would have anything to do.
local function reset_alarm(self, seconds)
  if self.alarm then
    cancel(self.alarm)
  end
  if needs_alarm(self) then
    self.alarm = after(seconds, "expire", idle.alarm_receipt)
    self.alarm_jobs = self.ready_count
  else
    self.alarm = nil
    self.alarm_jobs = nil
  end
end

-- A job has arrived in an empty queue, and a worker is listed.
---@param self table
function idle.first_job_arrived(self)
  wake(self, 1)
  self.woken = 1
  self.owed = (self.owed or 0) + 1
  reset_alarm(self, grace)
end

-- A busy queue may never be empty, so the alarm only requires that it keeps up.
---@param self table
function idle.job_taken(self)
  forget_one_woken(self)
  self.alarm_jobs = self.alarm_jobs - 1
  local only_for_owed = owes(self) and self.ready_count == 0
  if self.alarm_jobs == 0 and not only_for_owed then
    reset_alarm(self, grace)
  end
end

-- Emits, in a worker's call, the events that the jobs' arrival has left out.
---@param self table
function idle.catch_up(self)
  if not self.alarm then
    return
  end
  emit_owed(self)
  wake(self, math.min(self.ready_count - (self.woken or 0), worker_wakes_most))
  if not needs_alarm(self) then
    reset_alarm(self, grace)
  end
end

-- A worker has stopped waiting. If it had been woken, another must take its job.
---@param self table
---@param key string
function idle.worker_left(self, key)
  if not idle.remove(self, key) then
    forget_one_woken(self)
  end
  idle.catch_up(self)
end

---@param self table
function idle.ring_alarm(self)
  emit_owed(self)
  if self.ready_count > 0 then
    wake(self, alarm_wakes_most)
  end
  reset_alarm(self, 0)
end

return idle

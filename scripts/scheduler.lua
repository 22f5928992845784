--- A scheduler for named jobs that are due at an interval, on a cron schedule (UTC) or
--- once. Jobs fall due whichever nodes are up, and one worker claims each run. Unclaimed
--- runs merge into one, as do those missed while the cluster was down. Run numbers are
--- counts and repeat after a restore; a run's due time identifies it.
---
--- Writes are O(log n). There are at most 10,000 jobs, each with one timer.
---
--- Events: `run` (name, run number, due time).
local Scheduler = object "scheduler"

---@class scheduler.Job
---@field spec? number|string nil for one that is due once
---@field data any
---@field due? number nil when it will not be due again
---@field last? number when it was due last
---@field runs integer

---@class scheduler.Worker
---@field runs integer
---@field problem any the last error
---@field stop fun(self: scheduler.Worker)

local jobs_most = 10000
local days_most = 3000                       -- how far ahead a time is looked for: 29 February may be 8 years away

function Scheduler:init()
  self.jobs = {}                             -- name -> {spec, data, due, timer, runs, claimed, last}
  self.count = 0
end

local function fail(method, text)
  error("scheduler:" .. method .. ": " .. text, 0)
end

local function check_name(method, name)
  if type(name) ~= "string" or name == "" or #name > 256 then
    fail(method, "name must be a string of 1 to 256 bytes")
  end
end

local fields = {{"minute", 0, 59}, {"hour", 0, 23}, {"day of month", 1, 31}, {"month", 1, 12}, {"day of week", 0, 7}}

-- The numbers of a field such as 5, 1-5, */15, 8-18/2 or lists of those; nil if it is
-- none of these.
local function numbers(text, low, high)
  local out = {}
  for part in (text .. ","):gmatch("([^,]*),") do
    local range, step = part:match("^(.-)/(%d+)$")
    range, step = range or part, tonumber(step or 1)
    local from, to = range:match("^(%d+)%-(%d+)$")
    if range == "*" then
      from, to = low, high
    elseif not from then
      from = range:match("^%d+$")
      to = part == range and from or high
    end
    from, to = tonumber(from), tonumber(to)
    if not from or from < low or to > high or from > to or step < 1 or step > high then
      return nil
    end
    for n = from, to, step do
      out[n] = true
    end
  end
  return out
end

local function parse(method, spec)
  local out, i = {}, 0
  if type(spec) == "string" and #spec <= 256 then
    for text in spec:gmatch("%S+") do
      i = i + 1
      local f = fields[i]
      out[i] = f and numbers(text, f[2], f[3])
      if f and not out[i] then
        fail(method, "bad " .. f[1] .. " '" .. text .. "' in '" .. spec .. "'; from " .. f[2] .. " to " .. f[3])
      end
      out[-i] = text:sub(1, 1) == "*"        -- whether the field leaves it open
    end
  end
  if i ~= #fields then
    fail(method, "spec must be a number of seconds or five fields: minute, hour, day of month, month, day of week")
  end
  if out[5][7] then
    out[5][0] = true                         -- Sunday has two numbers
  end
  return out
end

-- Year, month and day of a count of days since 1970-01-01: Howard Hinnant's
-- civil_from_days.
local function civil(days)
  local z = days + 719468
  local era = math.floor(z / 146097)
  local doe = z - era * 146097
  local yoe = math.floor((doe - math.floor(doe / 1460) + math.floor(doe / 36524) - math.floor(doe / 146096)) / 365)
  local doy = doe - (365 * yoe + math.floor(yoe / 4) - math.floor(yoe / 100))
  local mp = math.floor((5 * doy + 2) / 153)
  local month = mp < 10 and mp + 3 or mp - 9
  return yoe + era * 400 + (month <= 2 and 1 or 0), month, doy - math.floor((153 * mp + 2) / 5) + 1
end

-- As cron has it: with both the day of the month and that of the week given, either
-- is enough.
local function day_fits(cron, day, weekday)
  if cron[-3] or cron[-5] then
    return cron[3][day] and cron[5][weekday]
  end
  return cron[3][day] or cron[5][weekday]
end

-- The first time after a time that fits, in seconds since 1970; nil if none does.
local function next_time(cron, time)
  local minute = math.floor(time / 60) + 1
  local first_day = math.floor(minute / 1440)
  for days = first_day, first_day + days_most do
    local _, month, day = civil(days)
    if cron[4][month] and day_fits(cron, day, (days + 4) % 7) then
      for m = days == first_day and minute - days * 1440 or 0, 1439 do
        if cron[2][math.floor(m / 60)] and cron[1][m % 60] then
          return (days * 1440 + m) * 60
        end
      end
    end
  end
end

-- When a job is due next, after a time.
local function next_due(job, time)
  if type(job.spec) == "number" then
    return job.due + job.spec * math.max(1, math.floor((time - job.due) / job.spec) + 1)
  elseif job.spec then
    return next_time(parse("fire", job.spec), time)
  end
end

local function arm(job, name)
  job.timer = job.due and after(math.max(0, job.due - now()), "fire", name, job.due)
end

local function put(self, method, name, job)
  local before = self.jobs[name]
  if before and before.timer then
    cancel(before.timer)
  elseif not before then
    if self.count >= jobs_most then
      fail(method, "there are " .. jobs_most .. " jobs already")
    end
    self.count = self.count + 1
  end
  job.runs = before and before.runs or 0
  job.claimed = job.runs
  if before and before.spec and job.spec then -- a run that is due survives a change of the schedule
    job.claimed, job.last = before.claimed, before.last
  end
  arm(job, name)
  self.jobs[name] = job
end

--- Creates or updates a job and returns its next due time, in Unix seconds. `spec` is an
--- interval in seconds (1 or more) or five cron fields, such as "*/15 8-18 * * 1-5".
--- `data` is passed to the worker. An unchanged `spec` keeps the due time, and an
--- unclaimed run is kept either way.
---@param name string
---@param spec number|string
---@param data? any
---@return number due
function Scheduler.replicated:set(name, spec, data)
  local method = "set(name, spec, data)"
  check_name(method, name)
  local job, before = {spec = spec, data = copy(data)}, self.jobs[name]
  if before and spec ~= nil and before.spec == spec then
    before.data = job.data
    cancel(before.timer)                     -- in case its timer was lost
    arm(before, name)
    return before.due
  end
  if type(spec) == "number" then
    if not (spec >= 1 and spec <= 1e8) then
      fail(method, "spec must be at least 1 and at most 100000000 seconds")
    end
    job.due = now() + spec
  else
    job.due = next_time(parse(method, spec), now())
    if not job.due then
      fail(method, "'" .. spec .. "' is never due")
    end
  end
  put(self, method, name, job)
  return job.due
end

--- Creates or replaces a job that is due once, in `seconds`, and is removed when it is
--- claimed. Returns the due time, in Unix seconds.
---@param name string
---@param seconds number
---@param data? any
---@return number due
function Scheduler.replicated:once(name, seconds, data)
  local method = "once(name, seconds, data)"
  check_name(method, name)
  if type(seconds) ~= "number" or not (seconds >= 0 and seconds <= 1e8) then
    fail(method, "seconds must be a number from 0 to 100000000")
  end
  local job = {due = now() + seconds, data = copy(data)}
  put(self, method, name, job)
  return job.due
end

--- Removes a job. Returns whether it existed.
---@param name string
---@return boolean removed
function Scheduler.replicated:remove(name)
  local job = self.jobs[name]
  if not job then
    return false
  end
  if job.timer then
    cancel(job.timer)
  end
  self.jobs[name] = nil
  self.count = self.count - 1
  return true
end

--- Makes a job due. Called by a timer.
---@param name string
---@param due number
---@return nil
function Scheduler.replicated:fire(name, due)
  local job = self.jobs[name]
  if not job or job.due ~= due then
    return
  end
  cancel(job.timer)
  if due > now() then                        -- too early: without a timer the job would never be due
    arm(job, name)
    return
  end
  job.runs, job.last = job.runs + 1, due
  job.due = next_due(job, now())
  arm(job, name)
  emit("run", name, job.runs, due)
end

--- Claims a job that is due. Returns the run number, the data and the due time; nil if
--- there is nothing to do.
---@param name string
---@return integer? run
---@return any data
---@return number? due
function Scheduler.replicated:claim(name)
  local job = self.jobs[name]
  if not job or job.claimed >= job.runs then
    return nil
  end
  job.claimed = job.runs
  if not job.spec then
    self:remove(name)
  end
  return job.runs, copy(job.data), job.last
end

--- Returns whether a job is due and unclaimed.
---@param name string
---@return boolean
function Scheduler.query:pending(name)
  local job = self.jobs[name]
  return job ~= nil and job.claimed < job.runs
end

--- Returns a job with `spec`, `data`, `due`, `last` and `runs`; nil if there is none.
---@param name string
---@return scheduler.Job? job
function Scheduler.query:get(name)
  local job = self.jobs[name]
  return job and {spec = job.spec, data = copy(job.data), due = job.due, last = job.last, runs = job.runs}
end

--- Returns up to `limit` (default 1000) job names after `after_name`, in order.
---@param limit? integer
---@param after_name? string
---@return string[] names
function Scheduler.query:names(limit, after_name)
  local out = {}
  local name = next(self.jobs, after_name)
  while name and #out < (limit or 1000) do
    out[#out + 1] = name
    name = next(self.jobs, name)
  end
  return out
end

--- Calls work(data, run, due) in the background for each run that this worker claims. A
--- run is lost if its worker dies; put work that must not be lost in a queue. Returns a
--- worker with the count `runs`, the last error as `problem`, and `worker:stop()`.
---@param name string
---@param work fun(data: any, run: integer, due: number)
---@return scheduler.Worker worker
function Scheduler:run(name, work)
  local scheduler, worker, stopped = self, {runs = 0}, false
  local news ---@type syncsh.Watch
  function worker:stop()
    stopped = true
    if news then
      news:stop()
    end
  end
  local function follow()
    while not stopped do
      news:wait()                            -- until it falls due
      local run, data, due
      if not stopped and scheduler:pending(name) then
        run, data, due = scheduler:claim(name)
      end
      if run then
        work(data, run, due)
        worker.runs = worker.runs + 1
      end
    end
  end
  after(0, function()
    while not stopped do
      local well, problem = pcall(function()
        news = watch({object = scheduler, path = {"jobs", name, "runs"}})
        follow()
      end)
      if news then
        news:stop()
      end
      if not well then
        worker.problem = problem
        sleep(0.5)
      end
    end
  end)
  return worker
end

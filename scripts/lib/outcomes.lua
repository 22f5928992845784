-- How a worker reports a job's outcome to a queue whose script, or whose user's permissions, may lack
-- `explain`, `give_up` and `snooze`.
local errors = require("lib.jobs_errors")
local guards = require("lib.guard")

local outcomes = {}

local delay_most = 86400                     -- seconds
local explain_wait = 2                       -- seconds by which a text may hold up a job's outcome
local explain_again = 60                     -- seconds after which a queue that lacks `explain` is asked again

local unexplained_until = {}                 -- queue -> a time by guards.clock
local warned = {}                            -- queue -> topic -> true

---@param queue table
---@param topic string
---@param text string
local function warn_once(queue, topic, text)
  warned[queue] = warned[queue] or {}
  if not warned[queue][topic] then
    warned[queue][topic] = true
    guards.warn(text)
  end
end

---@param queue table
---@param receipt integer
---@param text string
---@return boolean recorded
local function send_text(queue, receipt, text)
  local ok, result = pcall(function() return queue:explain(receipt, text) end)
  if ok then
    return result == true
  end
  if type(result) ~= "table" or result.code == "denied" or result.code == "not_found" then
    unexplained_until[queue] = guards.clock() + explain_again
    warn_once(queue, "explain", "explain was refused, so the errors of jobs are not recorded: " .. tostring(result))
  end
  return false
end

-- Records why a try is failing, if that is possible at once. It never raises an error.
---@param queue table
---@param receipt integer
---@param problem any
---@return boolean recorded
function outcomes.explain(queue, receipt, problem)
  if problem == nil or guards.clock() < (unexplained_until[queue] or -math.huge) then
    return false
  end
  local text = errors.shorten(tostring(problem)) -- the cluster's log would keep all of it
  local recorded ---@type boolean?
  after(0, function() recorded = send_text(queue, receipt, text) end)
  local deadline = guards.clock() + explain_wait
  while recorded == nil and guards.clock() < deadline do
    sleep(0.002)
  end
  return recorded == true
end

-- Ends a reservation. If the queue refuses `give_up` or `snooze`, the job fails instead.
---@param queue table
---@param receipt integer
---@param method "ack"|"fail"|"give_up"|"snooze"
---@param delay any for `give_up`, that of the failure
---@return boolean valid
---@return string method the one that was used
function outcomes.send(queue, receipt, method, delay)
  if method == "ack" then
    return queue:ack(receipt), method
  elseif method == "fail" then
    return queue:fail(receipt, delay), method
  end
  if method == "snooze" and type(delay) == "number" then
    if delay > delay_most then
      warn_once(queue, "delay", "snooze is limited to a day, so the job runs again sooner")
    end
    delay = math.min(math.max(delay, 0), delay_most)
  end
  local ok, result = pcall(function()
    if method == "snooze" then
      return queue:snooze(receipt, delay)
    end
    return queue:give_up(receipt)
  end)
  if ok then
    return result, method
  elseif not guards.is_refusal(result) then
    error(result, 0)
  end
  warn_once(queue, method, method .. " was refused, so the job fails instead, and uses a try: " .. tostring(result))
  local is_delay = type(delay) == "number" and delay >= 0
  return queue:fail(receipt, is_delay and math.min(delay, delay_most) or 0), "fail"
end

return outcomes

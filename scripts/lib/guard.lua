-- The client's side of a lease, for local methods. docs/WORKERS.md has the rules.
--
-- A lease counts from when its request was sent, and the cluster counts from later. The log
-- clock may run fast, so only part of the ttl is trusted.
local guards = {}

local trusted, slow_most, renewal = 0.9, 3, {renewal = true}

local refusals = {denied = true, not_found = true, script = true, bad_argument = true, budget = true}

-- Writes a warning to standard error, or prints it in a web page, which has no io library.
---@param text string
function guards.warn(text)
  local library = rawget(_G, "io")
  if library then
    library.stderr:write("warning: " .. text .. "\n")
  else
    print("warning: " .. text)
  end
end

-- Returns whether a call's error would recur in a retry.
---@param problem any
---@return boolean
function guards.is_refusal(problem)
  return type(problem) ~= "table" or refusals[problem.code] == true
end

-- Returns whether a call failed because another cluster has replaced the client's, as after a
-- restore. No later call of this client can succeed, so background work must end.
---@param problem any
---@return boolean
function guards.is_other_cluster(problem)
  return type(problem) == "table" and rawget(problem, "other_cluster") == true
end

-- Returns a function that takes a background worker's errors, and warns of the first refusal
-- with each code.
---@return fun(problem: any)
function guards.reporter()
  local warned = {}
  return function(problem)
    local code = type(problem) == "table" and problem.code or ""
    if guards.is_refusal(problem) and not warned[code] then
      warned[code] = true
      guards.warn("the worker keeps trying after this error: " .. tostring(problem))
    end
  end
end

-- Calls request(), whose first result grants or renews a lease, until it is refused or
-- responds within half the ttl. Returns when that request was sent, or nil if all were too
-- slow, followed by its results.
---@param ttl number
---@param request fun(): any, any
---@return number? sent
---@return any granted
---@return any detail
function guards.obtain(ttl, request)
  local granted, detail
  for _ = 1, slow_most do
    local sent = now()
    granted, detail = request()
    if not granted or now() - sent <= ttl / 2 then
      return sent, granted, detail
    end
  end
  return nil, granted, detail
end

-- Calls renew() four times per ttl, counting from `sent`, until guard.stop(). Calls
-- on_lost() when a renewal is refused or the lease runs out. guard.lost() reads the clock, so
-- it is right even while a busy script keeps the timers from running.
---@param ttl number
---@param sent number
---@param renew fun(): boolean
---@param on_lost fun()
---@return {lost: (fun(): boolean), stop: fun()} guard
function guards.keep(ttl, sent, renew, on_lost)
  local guard, lost, stopped, attempts, confirmed = {}, false, false, 0, 0
  local warned = false
  local deadline, beat ---@type syncsh.Timer, syncsh.Timer

  -- now() is a wall clock: the bounds keep a step from delaying the timer much.
  local function after_sent(seconds, f, options)
    return after(math.max(0, math.min(seconds, sent + seconds - now())), f, options) --[[@as syncsh.Timer]]
  end
  function guard.lost()
    lost = lost or not stopped and now() >= sent + trusted * ttl
    return lost
  end
  function guard.stop()
    guard.lost()
    stopped = true
    deadline:stop()
    beat:stop()
  end
  local function lose()
    if not stopped then
      lost = true
      guard.stop()
      on_lost()
    end
  end
  -- Each attempt is a task of its own, so it does not wait for an earlier one's response.
  local function attempt()
    attempts = attempts + 1
    beat = after(ttl / 4, attempt, renewal)
    local number, began = attempts, now()
    local responded, kept = pcall(function() return not guard.lost() and renew() end)
    if not (responded or stopped or warned) and guards.is_refusal(kept) then
      warned = true
      guards.warn("a renewal failed, so the lease will expire: " .. tostring(kept))
    end
    if stopped then
      return
    elseif guard.lost() or responded and not kept then
      lost = true
      deadline:stop()
      deadline = after_sent(0, lose)         -- the calls of on_lost are not renewals
    elseif not responded and number == attempts then
      beat:stop()
      beat = after(ttl / 20, attempt, renewal)
    elseif responded and number > confirmed then
      confirmed, sent = number, began
      deadline:stop()
      deadline = after_sent(trusted * ttl, lose)
    end
  end
  deadline, beat = after_sent(trusted * ttl, lose), after_sent(ttl / 4, attempt, renewal)
  return guard
end

-- Gives a table a field whose value is get() at each read, and returns the table.
---@param handle table
---@param field string
---@param get fun(): boolean
---@return table handle
function guards.computed(handle, field, get)
  return setmetatable(handle, {__index = function(_, key)
    if key == field then
      return get()
    end
  end})
end

-- Returns whether `f` may be callable. A table without a metatable, such as one of options, is not.
---@param f any
---@return boolean
function guards.is_callable(f)
  return type(f) == "function" or type(f) == "table" and getmetatable(f) ~= nil
end

-- Rejects a misplaced argument now. Otherwise it would go unnoticed until the callback is due.
---@param name string
---@param f any
function guards.check_callback(name, f)
  if f and not guards.is_callable(f) then
    error(name .. " must be a function, not a " .. type(f), 0)
  end
end

-- Rejects handle.method(x), which would take x for the handle and lose it.
---@param handle any
---@param method string
function guards.check_colon(handle, method)
  if handle ~= nil and (type(handle) ~= "table" or type(handle[method]) ~= "function") then
    error(method .. " is called with a colon, as in handle:" .. method .. "(...)", 0)
  end
end

return guards

-- The local method hold of lock, rwlock and semaphore.
local guards = require("lib.guard")

-- how.acquire(ttl, patience) tries once, and joins the line if there is a patience.
-- how.watch() watches what changes when the line moves, and how.turn() reports without a
-- write whether to try again. Returns a handle; or nil and acquire's second result.
---@param lock table
---@param name string
---@param owner string
---@param ttl? number
---@param on_lost? fun(handle: table)
---@param wait? number
---@param how {acquire: function, watch: function, turn: function}
---@return table? handle
---@return any holder
return function(lock, name, owner, ttl, on_lost, wait, how)
  guards.check_callback("hold: on_lost", on_lost)
  ttl = ttl or 10
  local patience, deadline = math.max(ttl, 5), now() + (wait or 0)
  local changes ---@type table?
  local function acquire()
    while true do
      local sent, token, holder = guards.obtain(ttl, function() return how.acquire(ttl, wait and patience) end)
      if token and sent or now() >= deadline then
        return sent, token, holder
      end
      local renew = math.min(deadline, now() + patience / 2) -- the place in line
      changes = changes or how.watch()
      repeat
        changes:wait(math.max(0, renew - now()))
      until now() >= renew or how.turn()
    end
  end
  local ok, sent, token, holder = pcall(acquire)
  if changes then
    changes:stop()
  end
  if not ok then
    error(sent, 0)                           -- the lock or the place in line expires
  end
  if not (token and sent) then
    if (wait or token) and lock:release(name, owner, token) then
      return nil, nil                        -- it was granted too late to use
    end
    return nil, holder
  end
  local handle = {name = name, owner = owner, token = token}
  local guard = guards.keep(ttl, sent, function() return lock:prolong(name, owner, ttl) == token end, function()
    if on_lost then
      on_lost(handle)
    end
  end)
  function handle:release()
    guard.stop()
    return lock:release(name, owner, self.token)
  end
  return guards.computed(handle, "lost", guard.lost)
end

-- A wait of a local method, which leaves nothing behind if it is interrupted.

-- Calls wait(follow) and returns its first three results. follow() returns the watch that
-- start_watch() starts, which lasts until the wait ends. leave() is called if the wait is
-- interrupted, as by Ctrl-C.
---@param wait fun(follow: fun(): table): any, any, any
---@param start_watch fun(): table
---@param leave fun()
---@return any
---@return any
---@return any
return function(wait, start_watch, leave)
  local changes ---@type table?
  local function follow()
    changes = changes or start_watch()
    return changes
  end
  local function stop_watch()
    if changes then
      changes:stop()
    end
  end
  local system = rawget(_G, "os")            -- the playground lacks it
  local handler = type(system) == "table" and system.on_interrupt(function()
    stop_watch()
    leave()
  end)
  local ok, first, second, third = pcall(wait, follow)
  stop_watch()
  if handler then
    handler:stop()
  end
  if not ok then
    error(first, 0)
  end
  return first, second, third
end

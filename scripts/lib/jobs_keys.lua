-- Finds a queue's jobs by their keys. A key has one job, its head, and at most one successor, which waits
-- as a delayed job until the head has ended. The first key adds these fields:
--
-- self.heads      key -> the place of its head in self.ready, self.taken or self.later
-- self.followers  key -> the place of its successor in self.later
--
-- A stored job has its key in job.unique, because job.key is that of reserve_once.
--
-- After a rollback, an earlier script moves jobs without updating self.heads. So an entry counts only if
-- its job is there, a successor may have no head, and a job may have a key whose head is another.
local keys = {}

local function job_at(jobs, place, key)
  local job = jobs and jobs[place]
  return job and job.unique == key and job
end

---@param self table
function keys.prepare(self)
  if not self.heads then
    self.heads = {}
    self.followers = {}
  end
end

---@param self table
---@param key string
---@return table? job
---@return string? state
---@return integer|string|nil place
function keys.head(self, key)
  local place = self.heads and self.heads[key]
  if not place then
    return nil
  elseif job_at(self.ready, place, key) then
    return self.ready[place], "ready", place
  elseif job_at(self.taken, place, key) then
    return self.taken[place], "reserved", place
  elseif job_at(self.later, place, key) then
    return self.later[place], "delayed", place
  end
  return nil
end

---@param self table
---@param key string
---@return table? job
---@return string? state
---@return string? place
function keys.successor(self, key)
  local place = self.followers and self.followers[key]
  if not place then
    return nil
  end
  return self.later[place], "delayed", place
end

-- Returns the successor or, if there is none, the head. It finds nothing for the key nil.
---@param self table
---@param key string?
---@return table? job
---@return string? state
---@return integer|string|nil place
function keys.latest(self, key)
  if not key then
    return nil
  elseif keys.successor(self, key) then
    return keys.successor(self, key)
  end
  return keys.head(self, key)
end

-- Notes that a job has moved to a place, and is the head of its key, if it has one.
---@param self table
---@param job table
---@param place integer|string
function keys.track(self, job, place)
  local key = job.unique
  if key and not keys.head(self, key) then
    self.heads[key] = place
  end
end

return keys

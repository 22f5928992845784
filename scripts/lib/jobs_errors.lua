-- Why and when a job's last try failed. A stored job may have these fields:
--
-- job.noted   the text from `explain`
-- job.died    the time of that text or, in a dead letter, of the job's death
-- job.lapsed  takes the place of `died` in a dead letter whose reservation expired without a text
--
-- At a full quota, whatever a job gains as its reservation ends comes out of the allowance for reservations,
-- which all queues share. So `explain` is a call of its own, which the quota can refuse. It also makes
-- room for the time, which otherwise only a queue's first dead letters get.
local errors = {}

local text_most = 500                        -- bytes
local stamped_most = 20                      -- dead letters; their times take less room than one reservation

-- Returns bytes above 127 if they are one UTF-8 character, and otherwise "?".
---@param bytes string
---@return string
local function character(bytes)
  return require("utf8").len(bytes) == 1 and bytes or "?"
end

-- Returns the part of a text that a queue keeps, as valid UTF-8. Clients would get anything else as bytes.
---@param text string
---@return string
function errors.shorten(text)
  return (text:sub(1, text_most):gsub("[\128-\255][\128-\191]*", character))
end

---@param job table
---@param text string
function errors.note(job, text)
  job.noted = errors.shorten(text)
  job.died = now()
end

-- Records the time of a job that is about to become a dead letter, if there is room for it.
---@param self table
---@param job table
---@param expired? boolean
function errors.stamp(self, job, expired)
  if job.noted then
    job.died = now()
  elseif self.dead_count < stamped_most then
    job[expired and "lapsed" or "died"] = now()
  end
end

---@param job table
function errors.clear(job)
  job.noted, job.died, job.lapsed = nil, nil, nil
end

---@param job table
---@return string? text
---@return number? time
function errors.of(job)
  if job.lapsed and not job.died then
    return "the reservation expired", job.lapsed
  end
  return job.noted, job.died
end

return errors

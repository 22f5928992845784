-- What callers see of a queue's stored jobs: copies, without the fields that only the queue uses.
local arguments = require("lib.arguments")

local page_default = 100
local field_of_state = {ready = "ready", reserved = "taken", delayed = "later"}

---@param kind "queue"|"pqueue"
---@param delayed table lib.jobs_delayed
---@param keys table lib.jobs_keys
---@return table views
return function(kind, delayed, keys)
  local views = {}

  -- Returns a job as a queue.Letter, and with any field that an edited copy of a queue has added.
  ---@param job table
  ---@return table
  function views.letter(job)
    local seen = copy(job)
    seen.key = job.unique
    seen.unique, seen.not_before, seen.due, seen.timer = nil, nil, nil, nil
    return seen
  end

  -- Returns a job as a queue.Entry.
  local function entry(self, job, state, place)
    local seen = views.letter(job)
    seen.state = state
    seen.place = place
    seen.due = job.not_before and delayed.unix_time(self, job.not_before) or job.due
    return seen
  end

  -- Returns the older job of a key, with its follower in `next`.
  ---@param self table
  ---@param key string
  ---@return table? entry
  function views.find(self, key)
    local follower = keys.follower(self, key) and entry(self, keys.follower(self, key))
    if not keys.head(self, key) then
      return follower
    end
    local head = entry(self, keys.head(self, key))
    head.next = follower
    return head
  end

  ---@param self table
  ---@param state any
  ---@param limit any
  ---@param after_place any
  ---@return table[] entries
  function views.list(self, state, limit, after_place)
    local method = kind .. ":list(state, limit, after_place)"
    if not field_of_state[state] then
      error(method .. ': state must be "ready", "reserved" or "delayed"; dead_letters lists the others', 0)
    end
    local out, all = {}, self[field_of_state[state]] or {}
    local place, job = arguments.begin_page(method, all, limit, "after_place", after_place)
    while place and #out < (limit or page_default) do
      out[#out + 1] = entry(self, job, state, place)
      place, job = next(all, place)
    end
    return out
  end

  ---@param self table
  ---@param limit any
  ---@param after_id any
  ---@return table[] letters
  function views.dead_letters(self, limit, after_id)
    local out = {}
    local id, job = arguments.begin_page(kind .. ":dead_letters(limit, after_id)", self.dead, limit, "after_id", after_id)
    while id and #out < (limit or page_default) do
      out[#out + 1] = job.unique and views.letter(job) or copy(job) -- a plain letter has nothing to hide
      id, job = next(self.dead, id)
    end
    return out
  end

  return views
end

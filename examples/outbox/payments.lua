--- Payments that a worker submits to an outside provider.
local Payments = object "payments"
object("outbox", "queue")

local collect_seconds = 60 -- how often dead letters are collected
local collect_limit = 100  -- how many in one call

function Payments:init()
  self.by_id = {} -- id -> {cents, state}
end

--- Records a payment and its job together. Repeating an id does nothing.
---@param id string
---@param cents integer
---@return string state
function Payments.replicated:charge(id, cents)
  if cents < 1 then
    error("the amount must be positive", 0)
  end
  if not self.by_id[id] then
    outbox:put({id = id, cents = cents})
    self.by_id[id] = {cents = cents, state = "pending"}
    self.collector = self.collector or after(collect_seconds, "tick")
  end
  return self.by_id[id].state
end

--- Records the provider's decision and acknowledges the job together. Returns false if the
--- reservation has expired, in which case the job runs again.
---@param receipt integer
---@param id string
---@param decision "paid"|"declined"
---@return boolean settled
function Payments.replicated:settle(receipt, id, decision)
  if not outbox:ack(receipt) then
    return false
  end
  self.by_id[id].state = decision
  return true
end

--- Starts `collect` for as long as there are jobs. The timer that sets itself again does no work of
--- its own, because a call that fails is rolled back with the timers that it set.
---@private
function Payments.replicated:tick()
  local ready, reserved, dead = outbox:qsize()
  self.collector = nil
  if ready + reserved + dead > 0 then
    self.collector = after(collect_seconds, "tick")
    after(0, "collect")
  end
end

--- Marks the payments whose jobs have used up their tries. The provider may have received one
--- of those tries, so somebody has to ask it.
---@private
function Payments.replicated:collect()
  local letters = outbox:dead_letters(collect_limit)
  for _, letter in ipairs(letters) do
    self.by_id[letter.value.id].state = "unknown"
    emit("unknown", letter.value.id)
    outbox:forget(letter.id)
  end
  if #letters == collect_limit then
    after(0, "collect")
  end
end

---@param id string
---@return string? state
function Payments.query:state(id)
  return self.by_id[id] and self.by_id[id].state
end

--- Submits payments until the process ends. submit(id, cents) returns the provider's decision,
--- or raises an error if there is none. It must finish within `seconds`.
---@param submit fun(id: string, cents: integer): string
---@param seconds number
function Payments:work(submit, seconds)
  local function one()
    local job = outbox:take(nil, seconds)
    local responded, decision = pcall(submit, job.value.id, job.value.cents)
    if responded then
      self:settle(job.receipt, job.value.id, decision)
    else
      print(job.value.id .. ", try " .. job.tries .. ": " .. tostring(decision))
      job:fail()
    end
  end
  while true do
    local ok, problem = pcall(one)
    if not ok then -- the cluster is unavailable; the job returns when its reservation expires
      print(problem)
      sleep(1)
    end
  end
end

-- The Lua driver of TestHelpers. helpers_test.go describes the workload and the records.
local name, ttl = os.getenv("NAME"), tonumber(os.getenv("TTL"))
local pace = tonumber(os.getenv("PACE"))
math.randomseed(tonumber(os.getenv("SEED")))

local function record(kind, subject, n, text)
  print(string.format("%.6f %s %s %d %s", now(), kind, subject, n, text or ""))
end

local function stopped()
  local file = io.open("stop")
  return file and file:close()
end

local outages = {timeout = true, no_leader = true, overloaded = true, closed = true}
local running = 0

local function loop(what, step)
  running = running + 1
  after(0, function()
    while not stopped() do
      local ok, problem = pcall(step)
      if not ok then
        record(type(problem) == "table" and outages[problem.code] and "outage" or "error", what, 0, tostring(problem))
      end
      sleep(pace)
    end
    running = running - 1
  end)
end

local function timed(what, f)
  loop(what, function()
    local began = now()
    local ok, problem = pcall(f)
    record("took", what, (now() - began) * 1000)
    if not ok and what ~= "migrating" then
      error(problem, 0)
    end
  end)
end

local holds = 0

-- seconds(waited) is how long to keep the lock.
local function holder(lease, seconds)
  loop(lease, function()
    local began = now()
    holds = holds + 1
    local held = lock:hold(lease, name .. holds, ttl, function(h) record("lost", lease, h.token) end, 2)
    if held then
      record("enter", lease, held.token)
      local by = now() + seconds(now() - began)
      while now() < by and not held.lost and not stopped() do
        sleep(0.05)
      end
      record(held.lost and "lost" or "leave", lease, held.token)
      held:release()
    end
  end)
end

local heard = now()
local function on_tick(n)
  heard = now()
  record("event", "tick", n)
end
local events = watch({topic = "tick"}, on_tick)
record("ready", "-", 0)

-- A watch with a callback ends the script once an outage has lasted for the timeout of 10 s. So
-- the driver stops it before, and resumes where it was.
loop("events", function()
  if now() - heard > 8 and events.index > 0 then
    events:stop()
    events = watch({topic = "tick", from = events.index}, on_tick)
    heard = now()
  end
end)

holder("shared", function() return math.random() / 5 end)
holder("long-" .. name, function() return math.huge end)
holder("brief-" .. name, function(waited) return waited > 1 and ttl or 0 end)
timed("call", function() counter:inc() end)
timed("migrating", function() rows:add() end)
timed("wait", function() assert(not lock:hold("taken", name, ttl, nil, 1)) end)

local snoozed = {}

local function process(value, job)
  local lease = "job-" .. value.n
  if value.due then
    record("due", lease, 0, string.format("%.6f", value.due))
  end
  record("enter", lease, job.receipt, job.tries)
  local check
  check = every(0.02, function()
    if job.lost then
      record("lost", lease, job.receipt)
      check:stop()
    end
  end)
  os.execute("sleep " .. value.seconds)
  check:stop()
  if job.lost then
    record("lost", lease, job.receipt)
    return                                   -- the job must be delivered again nevertheless
  end
  if value.hopeless then
    record("give-up", lease, job.receipt)
    return job:give_up("hopeless")
  end
  if value.snooze and not snoozed[lease] then
    snoozed[lease] = true
    record("snooze", lease, job.receipt)
    return job:snooze(value.snooze)
  end
  local fails = value.fails and job.tries == 1
  record(fails and "fail" or "finish", lease, job.receipt)
  assert(not fails)
end

loop("consume", function()
  local busy = false
  local worker = queue:run(function(value, job)
    busy = true
    local ok, problem = pcall(process, value, job)
    busy = false
    assert(ok, problem)
  end, ttl, 0.1)
  repeat
    sleep(math.random())
  until not busy
  worker:stop()
end)

local worker = _G["jobs_" .. name]:run(process, ttl, 0.1)

local adds = 0
loop("add", function()
  local adding = io.open("adding")
  if adding and adding:close() then
    adds = adds + 1
    local n, began = name .. "-" .. math.floor(adds / 3), now()
    local value = {n = n, seconds = 0.1, fails = adds % 7 == 0, due = began + math.random() * pace}
    assert(_G["jobs_" .. name]:add(value, {key = "job-" .. n, at = value.due, replace = adds % 2 == 0}))
    record("added", "job-" .. n, 0, string.format("%.6f", began))
  end
end)

loop("gate", function()
  local held = lock:hold("gate-" .. name, name, ttl, nil, math.huge)
  record("passed", "gate", 0)
  held:release()
end)

loop("watch", function()
  local ticks = watch({object = probe, path = {"pair", "up"}})
  while not (stopped() or ticks.blind) do
    ticks:wait(pace)
    if ticks.value then
      record("watch", "pair", ticks.value)
    end
    sleep(pace)
  end
  ticks:stop()
end)

loop("query", function()
  local began = now()
  record("fresh", "query", probe:both().up, string.format("%.6f", began))
end)

local writes = 0
loop("write", function()
  writes = writes + 1
  local ok, problem = pcall(function() probe:write(name, writes) end)
  record(ok and "wrote" or problem.code == "timeout" and "unknown" or "refused", name, writes)
end)

-- Every Lua driver runs under the same candidate name.
loop("campaign", function()
  local token
  local campaign = election:campaign("office", "candidate", ttl, function(h)
    token = h.leading and h.token
    if token then
      record("enter", "office", token)
    end
  end, function()
    if token then
      record("lost", "office", token)
    end
  end)
  sleep(math.random() * ttl)
  if token then
    record("leave", "office", token)
  end
  campaign:resign()
end)

while running > 0 do
  sleep(0.1)
end
events:stop()
worker:stop()
record("left", "-", 0)                       -- a timer or watch that is left keeps the process alive

-- Each waiting helper is used with permissions for its object's methods only.

-- Runs wait as such a user, and after a while calls release. The wait must last until then, and
-- end sooner than polling would notice. The second round finds the permissions already known.
local function wakes(t, name, prepare, wait, release)
  t:calm()
  local user = t:user("worker", "call:" .. name .. ".*")
  for round = 1, 2 do
    local ended
    prepare(round)
    user:start(function()
      wait(round)
      ended = now()
    end)
    t:sleep(3.2)
    t:equal(ended, nil, "it waits")
    local released = release(round) or now()
    t:eventually(function() return ended end)
    t:truthy(ended - released < 0.25, "it woke after " .. ended - released .. " s")
  end
end

local function nothing() end

local function until_called(start)
  local called = false
  local worker = start(function() called = true end)
  while not called do
    sleep(0.01)
  end
  sleep(0.01)
  return worker
end

for name, put in pairs {queue = function() queue:put("job") end, pqueue = function() pqueue:put("job", 1) end} do
  local function jobs() return name == "queue" and queue or pqueue end
  test(name .. ":take", function(t)
    wakes(t, name, nothing, function() t:truthy(jobs():take():ack()) end, put)
  end)
  test(name .. ":run", function(t)
    wakes(t, name, nothing, function() until_called(function(f) return jobs():run(f) end):stop() end, put)
  end)
end

test("queue:take times out", function(t)
  t:equal(t:user("worker", "call:queue.*"):run(queue.take, queue, 1), nil)
end)

test("scheduler:run", function(t)
  wakes(t, "scheduler", nothing,
    function() until_called(function(f) return scheduler:run("job", f) end):stop() end,
    function() scheduler:once("job", 0) end)
end)

test("lock:hold", function(t)
  wakes(t, "lock", function() lock:try_acquire("door", "other", 60) end,
    function() lock:hold("door", "worker", 60, nil, 60):release() end,
    function() lock:release("door", "other") end)
end)

test("rwlock:hold", function(t)
  wakes(t, "rwlock", function() rwlock:try_acquire("door", "other", "write", 60) end,
    function() rwlock:hold("door", "worker", "read", 60, nil, 60):release() end,
    function() rwlock:release("door", "other") end)
end)

test("semaphore:hold", function(t)
  semaphore:configure("door", 1)
  wakes(t, "semaphore", function() semaphore:try_acquire("door", "other", 60) end,
    function() semaphore:hold("door", "worker", 60, nil, 60):release() end,
    function() semaphore:release("door", "other") end)
end)

test("barrier:wait, opened", function(t)
  wakes(t, "barrier", nothing,
    function() t:truthy((barrier:wait("gate", "worker", 2))) end,
    function() barrier:arrive("gate", "other", 2, 60) end)
end)

test("barrier:wait, broken", function(t)
  local began
  wakes(t, "barrier", function() began = now() end,
    function() t:equal((barrier:wait("gate", "worker", 2, 4)), false) end,
    function() return began + 4.3 end)       -- the log clock may be skewed
end)

test("election:campaign", function(t)
  wakes(t, "election", function() election:stand("boss", "other", 60) end,
    function() until_called(function(f) return election:campaign("boss", "worker", 60, f) end):resign() end,
    function() election:resign("boss", "other") end)
end)

-- The Lua client of TestLoadBalancer. balancer_test.go describes what it does and prints.
local name, ttl = os.getenv("NAME"), tonumber(os.getenv("TTL"))

local function report(...)
  print(table.concat({...}, " "))
  io.stdout:flush()
end

local calls = 0

local function call()
  calls = calls + 1
  local ok, phase = pcall(function() return board:mark(name, calls) end)
  if ok then
    report("acknowledged", calls)
    report("calls", phase)
  end
  sleep(0.2)
end

-- In Lua, watches and waits for a lock end with an error after a long outage.
local function retry(f)
  while not pcall(f) do
    sleep(0.2)
  end
end

local function follow()
  local live = watch({query = "board:current()"})
  while true do
    assert(not live.blind)
    if live.value then
      report("live", live.value)
    end
    live:wait(1)
  end
end

local function hold(lease)
  retry(function() lock:hold(lease, name, ttl, function() report("lost", lease) end, math.huge) end)
end

after(0, function() retry(follow) end)

after(0, function()
  hold("own-" .. name)
  report("lock", 1)
  hold("gate-" .. name)
  report("lock", 2)
end)

retry(function() _G["jobs_" .. name]:run(function(phase) report("worker", phase) end, ttl) end)

while true do
  call()
end

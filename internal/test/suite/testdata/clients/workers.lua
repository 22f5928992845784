-- A worker for TestWorkers. A job N lasts until the counter reaches abs(N).
-- A negative one first stops the worker and increments the counter.
local jobs, workers = _G[args[1]], {}

local function work(value)
  if value < 0 then
    for _, worker in ipairs(workers) do worker:stop() end
    counter:inc()
  end
  while counter:get() < math.abs(value) do sleep(0.05) end
  if value < 0 then
    print("stopped")
  end
end

for i = 1, tonumber(args[2]) do
  workers[i] = jobs:run(work)
end

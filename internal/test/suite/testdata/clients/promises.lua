-- A worker for TestWorkerPromises, which describes the protocol. A signal would interrupt the
-- script, so the file "stop" stands in for it.
local name, concurrency, seconds = args[1], tonumber(args[2]), tonumber(args[3])

local function exists(path)
  local file = io.open(path)
  return file and file:close()
end

local function work(value, job)
  print("began " .. value .. " " .. job.tries)
  if job.key then
    print("key " .. job.key)
  end
  local kind = job.tries == 1 and value or "succeed"
  if kind == "raise" or value == "poison" then
    error("out of paper")
  elseif kind == "timeout" then
    error({code = "timeout"})
  elseif kind == "cancelled" then
    error({code = "closed"})
  elseif kind == "postpone" then
    job:fail(3600)
  end
  while kind:find("^hold") and not exists(kind) or kind == "lose" and not job.lost do
    sleep(0.1)
  end
  print("ended " .. value .. " " .. job.tries)
end

local workers = {}
while #workers < concurrency do
  local ok, result = pcall(function() return _G[name]:run(work, seconds, 0.01) end)
  if ok then
    workers[#workers + 1] = result
  else
    print("error " .. tostring(result))
    sleep(0.2)
  end
end
while not exists("stop") do sleep(0.1) end
for _, worker in ipairs(workers) do worker:stop() end
print("stopping")

-- A worker: syncsh run worker.lua DIR
-- It simulates the provider with files in DIR. A real worker would send an HTTP request, with
-- the payment's id as the idempotency key.
local dir = args[1]
if not dir then
  print("usage: syncsh run worker.lua DIR")
  exit(2)
end

local function exists(name)
  local file = io.open(dir .. "/" .. name)
  return file and file:close()
end

local function submit(id, cents)
  if exists("down") then
    error("the provider is down", 0)
  end
  if exists(id .. ".charged") then
    print(id .. " was already charged")
  else
    assert(io.open(dir .. "/" .. id .. ".charged", "w")):close()
    print(id .. " charged " .. cents)
  end
  while exists("slow") do
    sleep(0.1)
  end
  return "paid"
end

payments:work(submit, 3)

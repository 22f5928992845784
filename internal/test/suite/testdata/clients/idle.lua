-- For each line of input, makes a call, and prints "ok" or the error.
local counter = counter
for _ in io.lines() do
  local ok, why = pcall(function() return counter:inc() end)
  print(ok and "ok" or tostring(why))
  io.stdout:flush()
end

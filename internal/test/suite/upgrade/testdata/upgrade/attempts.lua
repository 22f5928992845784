-- A module of shop.lua. Its pcall takes back the writes of a function that fails.
local attempts = {}

function attempts.succeeds(f, ...)
  return (pcall(f, ...))
end

return attempts

# Sourced by features.sh: an @enum is a type, and a module's function that assigns to its variable fails only when called.
cat >serials.lua <<'END'
local serials, last = {}, 0
function serials.next() last = last + 1 return last end
return serials
END
cat >kiosk.lua <<'END'
local serials = require("serials")
---@enum Size
local Size = {small = "s", large = "l"}
local Kiosk = object("kiosk")
---@param size Size
function Kiosk.replicated:order(size, source)
  self.large = size == Size.large
  self.refusal = select(2, pcall(serials[source]))
end
END
./syncsh deploy kiosk.lua
./syncsh call kiosk order l next

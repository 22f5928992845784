# Sourced by features.sh: random numbers and UUIDs from ChaCha8.
cat >tombola.lua <<'END'
local uuid = require("syncsh.uuid")
local Tombola = object("tombola")
function Tombola.replicated:draw() self[#self + 1] = {random(), random(49), uuid.v4(), uuid.v7()} end
END
./syncsh deploy tombola.lua
./syncsh call tombola draw
./syncsh call tombola draw

# Sourced by features.sh: the limit on loaded code, and scripts that share a class.

cat >parcels.lua <<'END'
---@class Parcel
---@field weight integer
return {}
END
for name in inbound outbound; do
	cat >$name.lua <<END
require("parcels")
---@class Dock
---@field parcels Parcel[]
local Dock = object("$name", {schema = "Dock"})
function Dock:init() self.parcels = {} end
---@param parcel Parcel
function Dock.replicated:add(parcel) table.insert(self.parcels, parcel) end
END
done
./syncsh deploy parcels.lua inbound.lua outbound.lua
./syncsh call inbound add '{weight = 3}'
./syncsh call outbound add '{weight = "heavy"}' || true

./syncsh settings code_bytes 16000000
echo 'for i = 1, 20000 do object("crowd" .. i) end' >crowd.lua
./syncsh deploy crowd.lua || true

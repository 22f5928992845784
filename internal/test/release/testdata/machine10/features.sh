# Sourced by make.sh: what machine version 10 added.
. "$here/machine9/features.sh"

# Small tables count as packed, and a type error shows a literal as it was written.
cat >shelf.lua <<'END'
local Shelf = object("shelf", {strict = true})
function Shelf:init() self.rows = {} end
---@param count integer
function Shelf.replicated:add(count) for i = 1, count do table.insert(self.rows, {id = i, tags = {"a"}}) end end
---@param order "<"|">"
function Shelf.replicated:sort(order) self.order = order end
END
./syncsh deploy shelf.lua
./syncsh call shelf add 100
./syncsh call shelf sort = || true
./syncsh settings state_bytes 1
./syncsh call shelf add 1 || true
./syncsh settings state_bytes 100000000
./syncsh drop shelf

# Sourced by make.sh: what machine version 8 added.
. "$here/machine7/features.sh"

# More than 1,000 failed timers are kept, retried in pages, and, up to version 14, evicted at a lower quota.
printf '%b\n' 'local Bell = object("bell", {strict = true})' \
	'---@param\xc2\xa0n\xc2\xa0integer' \
	'function Bell.replicated:arm(n) for _ = 1, n do after(0, "ring") end end' \
	'function Bell.replicated:ring() error("cracked") end' >bell.lua
./syncsh deploy bell.lua
./syncsh call bell arm 1010
./syncsh call bell arm many || true
sleep 2
./syncsh timers retry all
sleep 2
./syncsh settings state_bytes 1
./syncsh settings state_bytes 100000000
./syncsh drop bell

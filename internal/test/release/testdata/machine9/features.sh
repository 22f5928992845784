# Sourced by make.sh: what machine version 9 added.
. "$here/machine8/features.sh"

# A timer's call and migrate may set a timer for a time that has passed. A client's call may not.
cat >chime.lua <<'END'
local Chime = object("chime", {version = 1})
function Chime:init() self.sum = 0 end
function Chime:migrate() after(-1, "arm", 1, -1) end
function Chime.replicated:arm(n, seconds) for i = 1, n do self.last = after(seconds / i, "ring", i) end end
function Chime.replicated:ring(i) self.sum = (self.sum * assert(self.factor) + i) % 65521 end
END
./syncsh deploy chime.lua
./syncsh call chime arm 1010 1
./syncsh exec 'chime:arm(1, -1)' || true
sed -i 's/version = 1/version = 2/' chime.lua
./syncsh deploy chime.lua
sleep 3

# A load keeps the failed timers, and a retry takes them in the order of their deadlines.
./syncsh backup chime.snap
./syncsh load chime.snap chime --replace
./syncsh exec 'chime.factor = 31'
./syncsh timers retry all
sleep 2

# An undo restores a cancelled timer.
./syncsh call chime arm 1 3600
mistake=$(./syncsh exec 'cancel(chime.last) chime.last = nil return index()')
./syncsh undo "$mistake" --data data --yes
./syncsh drop chime

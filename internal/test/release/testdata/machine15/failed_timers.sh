# Sourced by features.sh: failed timers count against the quota, lose only their errors' texts, and are retried when it is full.
cat >dunning.lua <<'END'
local Dunning = object "dunning"
function Dunning:init() self.sent, self.working = 0, false end
function Dunning.replicated:plan(n, delay) for i = 1, n do after(delay, "send", i) end end
function Dunning.replicated:send(i)
  assert(self.working and i > 2, "no template")
  self.sent = self.sent + 1
end
END
./syncsh deploy dunning.lua
./syncsh call dunning plan 20 1
./syncsh settings state_bytes 1000
sleep 3
./syncsh exec 'dunning.working = true'
./syncsh timers retry all
sleep 2
./syncsh settings state_bytes 100000000
./syncsh drop dunning

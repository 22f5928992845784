-- Extends ledger.lua in worlds with loads.

--- Sets timers that ring, and an earlier one that cancels every second of them by its id.
function Ledger.replicated:pack(timers)
  self.ids = {}
  for i = 1, timers do
    self.ids[i] = after(2, "ring")
  end
  after(1, "unpack")
end

function Ledger.replicated:unpack()
  for i = 2, #self.ids, 2 do
    cancel(self.ids[i])
  end
end

--- Sets a timer that is younger than the load.
function Ledger.replicated:poke()
  after(0.1, "poked")
end

function Ledger.replicated:poked()
  self.pokes = (self.pokes or 0) + 1
end

--- Returns the number of timers that have fired since the load, apart from unpack.
function Ledger.query:fired()
  return self.rung + (self.pokes or 0)
end

-- Client code that runs after the snapshot, so that a restart replays it.
counter:inc()

-- Calls on both sides of the budget, found by bisection.
for _, kind in ipairs{"arithmetic", "records", "hole", "shift", "scan", "sort", "text", "json", "timers", "events", "tail", "errors"} do
  probe:spend(kind, 0)
  local fits, exceeds = 0, 100000
  while exceeds - fits > 1 do
    local pad = math.floor((fits + exceeds) / 2)
    if pcall(probe.spend, probe, kind, pad) then fits = pad else exceeds = pad end
  end
end

local W = object "work"
function W.query:is_open() return self.opened end
function W.replicated:open() self.opened = true end
function W.replicated:arm(seconds, method) return after(seconds, method) end
function W.replicated:fire() assert(self.mended, "not yet") self.fired = true end
function W.replicated:mend() self.mended = true end
function W.replicated:grow() self.grown = ("x"):rep(1000) end

-- next() accepts a table as a key only if the table once was one.
function W.replicated:once_a_key()
  local open = {[self.job] = true}
  open[self.job] = nil
  self.open_jobs = open
  self.continued = pcall(next, self.open_jobs, self.job)
end

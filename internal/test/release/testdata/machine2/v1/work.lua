local W = object "work"
function W:init() self.job = {} end
function W.query:is_open() return self.opened end
function W.replicated:open() self.opened = true end
function W.replicated:arm(seconds, method) return after(seconds, method) end
function W.replicated:fire() assert(self.mended, "not yet") self.fired = true end
function W.replicated:gone() end

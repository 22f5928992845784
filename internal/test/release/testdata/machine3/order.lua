-- The init of "early" uses "late" before its init has run, which then overwrites the write.
local Early, Late = object "early", object "late"

function Early:init() late:set(1000) end

function Late:init() self.value = 0 end
function Late.replicated:set(value) self.value = value end

-- A queue and a lock that refuse the calls with which the helpers finish.
local Jobs = object("jobs", {strict = false})

---@private
function Jobs.query:peek() return 1 end

function Jobs.replicated:reserve_once(key, seconds) return {id = 1, receipt = 1, tries = 1, value = 1} end
function Jobs.replicated:reserve(seconds) end
function Jobs.replicated:extend(receipt, seconds) return true end
function Jobs.replicated:fail(receipt, delay) return true end
function Jobs.query:empty() return false end

local Door = object "door"

function Door.replicated:acquire(name, owner, ttl, patience) return 1 end
function Door.replicated:prolong(name, owner, ttl) return 1 end

-- A lock that can't be renewed.
local Gate = object "gate"

function Gate.replicated:acquire(name, owner, ttl, patience) return 1 end
function Gate.replicated:release(name, owner, token) return true end

local uuid = require("syncsh.uuid")
local T = object("tenant", {version = 2, stepwise = true})
function T:migrate() self.id = uuid.v4() end -- the same for every instance

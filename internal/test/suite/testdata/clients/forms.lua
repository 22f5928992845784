-- Tables whose keys come and go.
local Rows = object "rows"

function Rows:init() self.tables = {} end
function Rows.replicated:reset(name, t) self.tables[name] = t end
function Rows.replicated:put(name, key, value) self.tables[name][key] = value end
function Rows.query:all() return self.tables end

# Sourced by features.sh: syncsh.time refuses a zone, and syncsh.cron adds months.
cat >almanac.lua <<'END'
local cron, time = require("syncsh.cron"), require("syncsh.time")
local Almanac = object("almanac")
function Almanac.replicated:note(at)
  self.refusal = select(2, pcall(time.date, at, "Asia/Tokyo"))
  self.next_month = cron.add(at, {months = 1}, "Asia/Tokyo")
end
END
./syncsh deploy almanac.lua
./syncsh call almanac note 1801353600

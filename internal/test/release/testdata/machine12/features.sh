# Sourced by make.sh: what machine version 12 added.
. "$here/machine11/features.sh"

# A stepwise migration of instances that halts and resumes, and a copy that stops at call_bytes.
cat >crew.lua <<'END'
local Crew = object("crew", {version = 1, stepwise = true})
function Crew:migrate(from, cursor) assert(not cursor, "a bug") return not cursor end
END
./syncsh deploy crew.lua
./syncsh create crew_a crew
sed -i 's/version = 1/version = 2/' crew.lua
./syncsh deploy crew.lua || true
sed -i 's/assert(not cursor, "a bug")//' crew.lua
./syncsh deploy crew.lua
./syncsh drop crew crew_a
./syncsh exec 'local one, all = {}, {} for i = 1, 1100 do one[i], all[i] = true, one end copy(all)' || true

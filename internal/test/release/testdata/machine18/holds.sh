# Sourced by features.sh: times that are refused, loads that hold objects, and releases that keep their place. The object
# rent_held stays held, with timers and rows, so nothing fires whenever the fixture is opened.
cat >rent.lua <<'LUA'
local Rent = object("rent", {indexes = {rows = {by_due = {"due", fire = "charge"}}}})
function Rent:init() self.rows, self.charged = {}, 0 end
function Rent.replicated:add(name, due) self.rows[name] = {due = due} end
function Rent.replicated:remind(seconds) after(seconds, "charge", "reminder") end
---@private
function Rent.replicated:charge(name) self.rows[name], self.charged = nil, self.charged + 1 end
LUA
./syncsh deploy rent.lua
./syncsh call rent add never 0 || true
./syncsh exec 'return pcall(function() rent:add("text", "soon") table.check_writes() end)'

./syncsh eval 'for _, name in ipairs{"rent_held", "rent_retried", "rent_moved"} do object(name, "rent") end'
planned=$(./syncsh exec 'for _, o in ipairs{rent_held, rent_retried, rent_moved} do o:add("ann", now() + 0.1) o:remind(0.1) end return index()')
./syncsh eval 'while rent_held.charged + rent_retried.charged + rent_moved.charged < 6 do sleep(0.05) end'
./syncsh load data --at "$planned" rent_moved --replace --fire-overdue
./syncsh load data --at "$planned" rent_held rent_retried --replace
./syncsh exec 'rent_held:remind(0) rent_held:add("bob", now()) assert(table.is_held(rent_held))'
hold=$(./syncsh timers --object rent_retried | awk '/rent_retried:\*/ {print $1}')
./syncsh timers discard "$hold" || true
./syncsh timers retry "$hold"
./syncsh eval 'while rent_retried.charged + rent_moved.charged < 4 do sleep(0.05) end assert(rent_held.charged == 0)'

./syncsh create gates lock
./syncsh exec 'for i = 1, 5 do gates:try_acquire("gate" .. i, "ann", 0.1) end'
./syncsh eval 'while next(gates.held) do sleep(0.05) end'

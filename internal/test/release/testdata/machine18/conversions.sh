# Sourced by features.sh: conversions that fail, take several steps, skip a version, and run in a load.
purse() {
	cat >purse.lua <<LUA
local Purse = object("purse", {indexes = {rows = {by_owner = {"owner", unique = true}}}, $1})
function Purse:init()
  self.rows = {}
  for id = 1, 40 do self.rows[id] = {owner = "u" .. id, euros = id} end
end
$2
LUA
}
to_cents='[2] = function(row) for _ = 1, 10000 do end row.cents, row.euros = row.euros * 100, nil return row end'
add_fee='[3] = function(row) row.cents = row.cents + 5 return row end'

purse '' ''
./syncsh deploy purse.lua
./syncsh create purse_copy purse
unconverted=$(./syncsh exec 'return index()')

purse 'version = 2, convert = {rows = {[2] = function(row, id) for _ = 1, 10000 do end assert(id < 30) return row end}}' ''
./syncsh deploy purse.lua || true
purse "version = 3, convert = {rows = {$to_cents, $add_fee}}" 'function Purse:migrate() self.rows[1].cents = 0 end'
./syncsh deploy purse.lua || true
purse "version = 3, convert = {rows = {$to_cents, $add_fee}}" 'function Purse:migrate() self.first = self.rows[1].cents end'
./syncsh deploy purse.lua
./syncsh load data --at "$unconverted" purse_copy --replace
./syncsh eval 'assert(purse.first == 105 and purse_copy.rows[40].cents == 4005)'

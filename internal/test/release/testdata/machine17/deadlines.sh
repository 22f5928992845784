# Sourced by features.sh: rows that fire, fail and are retried, and a ledger with credit, holds and tags. No failure is left,
# since its retries would change the state whenever the fixture is opened.
cat >passes.lua <<'LUA'
local Passes = object("passes", {indexes = {rows = {by_expiry = {"expires", fire = "expire"}}}})
function Passes:init() self.rows, self.expired = {}, 0 end
---@private
function Passes.replicated:expire(id)
  assert(not self.rows[id].stuck, "the pass is stuck")
  self.rows[id], self.expired = nil, self.expired + 1
end
LUA
./syncsh deploy passes.lua
./syncsh exec 'passes.rows = {stuck = {expires = 1e9, stuck = true}, past = {expires = 1e9 + 1}, soon = {expires = now() + 0.1}, later = {expires = 8e9}}'
./syncsh eval 'while passes.expired < 2 do sleep(0.05) end'
./syncsh exec 'passes.rows.stuck.stuck = nil'
./syncsh eval 'while passes.expired < 3 do sleep(0.05) end'

./syncsh create tabs ledger
./syncsh exec 'tabs:open("guest") tabs:open("hotel") tabs:allow("guest", 100)
tabs:hold("guest", "hotel", 40, "room", {tag = "rooms"}) tabs:capture("room", 30) tabs:refund("room", 5, "noise")
tabs:hold("guest", "hotel", 10, "spa") tabs:void("spa")
tabs:hold("guest", "hotel", 10, "bar", {timeout = 0.1})
tabs:hold("guest", "hotel", 20, "deposit", {timeout = 1e9})'
./syncsh eval 'while tabs:available("guest") < 55 do sleep(0.05) end'
./syncsh call tabs withdraw guest 56 too-much || true

# Sourced by features.sh: the checks of writes, the scans of a deploy and of a last step, and a suspension.
# The object stays, so that later releases must read its class as this one has.

# usage: typed_till OPTIONS FIELDS_OF_A_SALE
typed_till() {
	cat >till.lua <<END
---@alias Payment {kind: "cash", coins: integer[]}|{kind: "card", coins: number[]}
---@alias Sale {pay: Payment, $2}

---@class Till: syncsh.Object<Till> -- syncsh: ignore idle-rule
---@field open table<integer, Sale>
---@field closed table<integer, {cents: number, pay: table}>
local Till = object("till", {$1})
function Till:init() self.open, self.closed = {}, {} end
function Till:migrate(_, id) return (id or 0) < 2 and (id or 0) + 1 or nil end
function Till.replicated:sell(id, cents) self.open[id] = {cents = cents, pay = {kind = "cash", coins = {1, 2, 5}}} end
function Till.replicated:set(id, field, value) self.open[id][field] = value end
function Till.replicated:pay(id, kind) self.open[id].pay.kind = kind end
function Till.replicated:close(id) self.closed[id], self.open[id] = self.open[id], nil end
END
	./syncsh deploy till.lua
}
typed_till '' 'cents: number'
for id in 1 2 3 4; do ./syncsh call till sell $id "${id}00"; done
typed_till 'schema = "Till"' 'cents: number'
./syncsh call till set 1 cents banana || true
./syncsh call till set 1 cnets 5 || true
./syncsh call till pay 1 debt || true
./syncsh call till pay 1 card
./syncsh call till close 1
typed_till 'schema = "Till"' 'cents: integer'
typed_till 'schema = "Till", version = 2, stepwise = true' 'cents: integer'
typed_till 'schema = "Till", version = 2, stepwise = true' 'cents: integer, gift?: boolean'
./syncsh call till set 2 gift true
./syncsh deploy --previous till --ignore schema
./syncsh call till set 3 cents 0.5
typed_till 'schema = "Till", version = 2, stepwise = true' 'cents: number, gift?: boolean'

# Sourced by features.sh: an undo that corrects one payment, takes back another and ends a hold, and the keys after that.
cat >kiosk.lua <<'LUA'
local Kiosk = object "kiosk"
function Kiosk:init() self.price = 20 end
function Kiosk.replicated:sell(key) takings:transfer("guest", "kiosk", self.price, key, {tag = "papers"}) end
LUA
./syncsh create takings ledger
./syncsh deploy kiosk.lua
./syncsh exec 'takings:open("guest") takings:open("kiosk") takings:deposit("guest", 100, "in")'
mistake=$(./syncsh exec 'kiosk.price = 30 kiosk:sell("test") takings:hold("guest", "kiosk", 5, "paper") return index()')
./syncsh call kiosk sell monday
./syncsh undo "$mistake" --amend takings --data data --yes
./syncsh call takings transfer guest kiosk 30 test || true
./syncsh call takings hold guest kiosk 5 paper || true
./syncsh call takings reuse test
./syncsh call takings transfer guest kiosk 30 test
./syncsh call takings refund monday 0 nothing

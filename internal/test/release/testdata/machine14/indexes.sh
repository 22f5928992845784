# Sourced by features.sh: nested, folded and descending index fields, and the module syncsh.text.
# The object stays, so that later releases must find the entries that this one has stored.
cat >players.lua <<'END'
local text = require("syncsh.text")
local Players = object("players", {indexes = {rows = {
  by_name = {"profile.name folded", unique = true},
  by_item = {"bag.items[].name folded desc", "bag.items[].level"},
  top = {"score desc"},
}}})
function Players:init() self.rows = {} end
function Players.replicated:join(id, name, score)
  self.rows[id] = {profile = {name = name}, score = score, key = text.fold(name), bag = {items = {{name = name, level = 1}}}}
end
function Players.replicated:rename(id, name) self.rows[id].profile.name = name end
function Players.replicated:give(id, name) table.insert(self.rows[id].bag.items, 1, {name = name, level = 2}) end
function Players.replicated:look(name)
  local _, id = table.with_index(self, "by_name"):get(name)
  local best, cursor = table.with_index(self, "top"):page{from = 10, limit = 2, ids = true}
  self.seen = {id = id, best = best, cursor = cursor, owners = table.with_index(self, "by_item"):count{prefix = name}}
  return self.seen
end
END
./syncsh deploy players.lua
./syncsh call players join p1 Ölaf 20
./syncsh call players join p2 Straße 35
./syncsh call players join p3 ΟΔΟΣ 10
./syncsh call players join p4 한글 5
./syncsh call players join p5 STRASSE 1 || true
./syncsh call players rename p1 ᾼÉ
./syncsh call players give p2 οδος
./syncsh call players look οδοσ

# Sourced by make.sh: what machine version 11 added.
. "$here/machine10/features.sh"

# Counted ranges, and indexes: a build in steps, their upkeep and a duplicate.
cat >people.lua <<'END'
local People = object("people", {})
function People:init() self.rows = {} end
function People.replicated:add(count) for i = 1, count do self.rows[i] = {email = "m" .. i, team = i % 7} end end
function People.replicated:rename(id, email) self.rows[id].email = email end
function People.replicated:middle()
  for id in table.range(self.rows, {offset = table.range_size(self.rows, {to = 100})}) do return id end
end
END
./syncsh deploy people.lua
./syncsh call people add 5000
./syncsh call people middle
sed -i '1s/{}/{indexes = {rows = {by_email = {"email", unique = true}, by_team = {"team"}}}}/' people.lua
./syncsh deploy people.lua
./syncsh call people rename 1 first
./syncsh call people rename 2 first || true
./syncsh exec 'return table.with_index(people, "by_team"):where(3):count()'
./syncsh drop people

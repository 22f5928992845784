-- Random changes to self.items, which has indexes, and a comparison of those with a scan.
local M = {}

-- The machine version that has this module also has nested, folded and descending fields.
local has_fields = pcall(function() return require("syncsh.text") end)

-- Returns the option "indexes" for a variant from 0 to 3, if the machine version has it.
function M.indexes(variant)
  return table.with_index and {
    items = {
      tag = {"tags[]"},
      code = variant > 0 and {"code", unique = variant == 2} or nil,
      owner = has_fields and {variant == 1 and "owner.name folded desc" or "owner.name folded"} or nil,
      line = has_fields and {"owner.lines[].size desc", "owner.lines[].name folded"} or nil,
    },
    ballast = variant == 3 and {slow = {"absent", "text", "list[]"}} or nil,
  }
end

-- Each list has the spellings of one name.
local names = {{"Öl", "öL", "O\204\136L"}, {"Maße", "MASSE", "masse"}}
local name_of = {}
for n, spellings in ipairs(names) do
  for _, spelling in ipairs(spellings) do name_of[spelling] = n end
end

local function name() return names[random(#names)][random(3)] end
local function line() return {size = random(2), name = name()} end
local function owner() return {name = name(), lines = {line()}} end
local function item() return {code = random(20), tags = {random(3), random(3)}, owner = owner()} end

-- Returns the owner of the first item, or else a table outside the state.
local function first_owner(items) return items[1] and items[1].owner or owner() end

local operations = {
  function(items) table.insert(items, random(#items + 1), item()) end,
  function(items) items["k" .. random(3)] = item() end,
  function(items) if #items > 0 then table.remove(items, random(#items)) end end,
  function(items) if items[1] then items[1].tags[1], items[1].code = random(3), random(20) end end,
  function(items) if items[1] and items.k1 then items[1].code = items.k1.code end end,
  function(items, self) self.items = copy(items) end,
  function(items) first_owner(items).name = name() end,
  function(items) table.insert(first_owner(items).lines, 1, line()) end,
  function(items) first_owner(items).lines[1].name = name() end,
  function(items) if items[1] and items.k1 then items[1].owner, items.k1.owner = items.k1.owner, items[1].owner end end,
}

function M.change(self) operations[random(#operations)](self.items, self) end

-- Raises an error if an index of the owners differs from a scan.
local function audit_owners(self)
  local owned, lined = {0, 0}, {{0, 0}, {0, 0}} -- by name; by size and name
  for _, row in pairs(self.items) do
    if row.owner then
      local n, seen = name_of[row.owner.name], {{}, {}}
      owned[n] = owned[n] + 1
      for _, l in ipairs(row.owner.lines) do seen[l.size][name_of[l.name]] = true end
      for size, found in ipairs(seen) do
        for each in pairs(found) do lined[size][each] = lined[size][each] + 1 end
      end
    end
  end
  local owners, lines = table.with_index(self, "owner"), table.with_index(self, "line")
  for n, spellings in ipairs(names) do
    assert(owners:where(spellings[1]):count() == owned[n], "wrong count of an owner")
    for size = 1, 2 do assert(lines:where(size):where(spellings[2]):count() == lined[size][n], "wrong count of a line") end
  end
  assert(lines:count{from = 2} == lined[2][1] + lined[2][2], "wrong count of large lines")
end

-- Raises an error if an index differs from a scan, and otherwise returns the number of items with each tag.
function M.audit(self, variant)
  local tagged, coded = {0, 0, 0}, {}
  for _, row in pairs(self.items) do
    for tag in pairs{[row.tags[1]] = true, [row.tags[2]] = true} do tagged[tag] = tagged[tag] + 1 end
    coded[row.code] = (coded[row.code] or 0) + 1
  end
  if not table.with_index then return tagged end
  for tag, n in ipairs(tagged) do assert(table.with_index(self, "tag"):where(tag):count() == n, "wrong count of a tag") end
  if has_fields then audit_owners(self) end
  if variant == 0 then return tagged end
  local codes = table.with_index(self, "code")
  assert(codes:count() == table.size(self.items), "wrong number of codes")
  for code, n in pairs(coded) do
    assert(codes:where(code):count() == n, "wrong count of a code")
    assert(n == 1 or variant ~= 2, "a duplicate")
  end
  return tagged
end

return M

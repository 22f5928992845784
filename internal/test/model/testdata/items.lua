-- Random changes to self.items, which has indexes, and a comparison of those with a scan.
local M = {}

-- Returns the option "indexes" for a variant from 0 to 3, if the machine version has it.
function M.indexes(variant)
  return table.with_index and {
    items = {tag = {"tags[]"}, code = variant > 0 and {"code", unique = variant == 2} or nil},
    ballast = variant == 3 and {slow = {"absent", "text", "list[]"}} or nil,
  }
end

local function item() return {code = random(20), tags = {random(3), random(3)}} end

local operations = {
  function(items) table.insert(items, random(#items + 1), item()) end,
  function(items) items["k" .. random(3)] = item() end,
  function(items) if #items > 0 then table.remove(items, random(#items)) end end,
  function(items) if items[1] then items[1].tags[1], items[1].code = random(3), random(20) end end,
  function(items) if items[1] and items.k1 then items[1].code = items.k1.code end end,
  function(items, self) self.items = copy(items) end,
}

function M.change(self) operations[random(#operations)](self.items, self) end

-- Raises an error if an index differs from a scan, and otherwise returns the number of items with each tag.
function M.audit(self, variant)
  local tagged, coded = {0, 0, 0}, {}
  for _, row in pairs(self.items) do
    for tag in pairs{[row.tags[1]] = true, [row.tags[2]] = true} do tagged[tag] = tagged[tag] + 1 end
    coded[row.code] = (coded[row.code] or 0) + 1
  end
  if not table.with_index then return tagged end
  for tag, n in ipairs(tagged) do assert(table.with_index(self, "tag"):where(tag):count() == n, "wrong count of a tag") end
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

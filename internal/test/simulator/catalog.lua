-- indexes.go puts a number `variant` in front of this script. Each variant needs a build, and the last has a
-- unique index, which the rows often violate.
local Catalog = object("catalog", {indexes = {rows = {
  by_code = {"code", unique = variant == 3},
  by_shelf = {"shelf", "text", "list[]", "field" .. variant},
}}})

-- The rows at 3.5 and 6.5 have no entries, but each takes a whole step of a build.
function Catalog:init()
  self.rows = {}
  for id = 3.5, 6.5, 3 do
    self.rows[id] = {text = ("\0"):rep(2500), list = {}}
    for i = 1, 40 do self.rows[id].list[i] = i end
  end
end

--- Compares the indexes with a scan, and then changes a row.
function Catalog.replicated:shuffle()
  local shelves, codes = {0, 0, 0}, {}
  for id = 1, 9 do
    local row = self.rows[id]
    if row then
      shelves[row.shelf] = shelves[row.shelf] + 1
      codes[row.code] = (codes[row.code] or 0) + 1
    end
  end
  for shelf, n in ipairs(shelves) do
    assert(table.with_index(self, "by_shelf"):where(shelf):count() == n, "wrong count of a shelf")
  end
  for code, n in pairs(codes) do
    assert(table.with_index(self, "by_code"):where(code):count() == n, "wrong count of a code")
    assert(n == 1 or variant ~= 3, "two rows have one code")
  end

  local id = random(9)
  if not self.rows[id] then
    self.rows[id] = {shelf = random(3), code = random(30)}
  elseif random(2) == 1 then
    self.rows[id].shelf = random(3)
  else
    self.rows[id] = nil
  end
end

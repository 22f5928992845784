-- conversions.go puts a number `version` in front of this script. Each version adds 1 to every price.
local steps = {}
for v = 2, version do
  steps[v] = function(row, id)
    if id % 1 ~= 0 and v == version then -- such a row takes a whole step of a conversion
      for _ = 1, 100000 do end
    end
    row.tag.price = row.tag.price + 1
    return row
  end
end

local Prices = object("prices", {version = version, convert = {rows = steps}, indexes = {rows = {by_price = {"tag.price"}}}})

-- `base` has each row's price less the version, and is never converted.
function Prices:init()
  self.rows, self.base = {}, {}
  for _, id in ipairs{1, 2, 2.5, 3, 4, 4.5, 5, 5.5} do
    self.rows[id], self.base[id] = {tag = {price = version}}, 0
  end
end

--- Compares the rows with `base` and with their index, and then changes a row.
function Prices.replicated:change()
  local rows = table.size(self.base)
  assert(table.size(self.rows) == rows, "wrong number of rows")
  assert(table.with_index(self, "by_price"):count() == rows, "wrong number of entries")
  for id, base in pairs(self.base) do
    assert(self.rows[id].tag.price == base + version, "wrong price")
    assert(table.with_index(self, "by_price"):where(base + version):count() > 0, "no entry for a price")
  end

  local id, base = random(6), random(1000)
  if not self.rows[id] then
    self.rows[id], self.base[id] = {tag = {price = base + version}}, base
  elseif random(4) > 1 then
    self.rows[id].tag.price, self.base[id] = base + version, base
  else
    self.rows[id], self.base[id] = nil, nil
  end
end

-- Tables of every declared form, whose keys come and go.

---@alias Cell {kind: "list", items: string[]}|{kind: "map", items: table<integer, string>}

---@class Board
---@field fixed table<integer, string>
---@field list string[]
---@field gaps (string?)[]
---@field byid table<integer, {tags: string[]}>
---@field cells table<string, Cell>
local Board = object("board", {schema = "Board"})

function Board:init()
  self.fixed, self.list, self.gaps, self.byid, self.cells = {"a", "b"}, {}, {}, {}, {}
end

local function toggle(t, key, value)
  if t[key] == nil then t[key] = value else t[key] = nil end
end

local function resize(list)
  local choice = random(4)
  if choice == 1 then
    for i = 1, #list do list[i] = nil end -- it has a gap meanwhile
  elseif choice == 2 then
    table.remove(list)
  else
    table.insert(list, "x")
  end
end

local changes = {
  function(self) resize(self.list) end,
  function(self) toggle(self.gaps, random(2), "x") end,
  function(self) toggle(self.byid, random(2), {tags = {}}) end,
  function(self) if self.byid[1] then resize(self.byid[1].tags) end end,
  function(self) self.cells.a = {kind = random(2) == 1 and "list" or "map", items = {}} end,
  function(self) if self.cells.a then resize(self.cells.a.items) end end,
}

function Board.replicated:change()
  for _ = 1, random(3) do changes[random(#changes)](self) end
end

---@return Board
function Board.query:all() return self end

--- Calls whose results or charges machine version 4 changes.
local Edges = object "edges"

function Edges:init() self.seen = {} end

local function record(levels)
  if levels == 0 then return {height = 0} end
  local found = record(levels - 1)
  return found
end

local function list(levels)
  if levels == 0 then return {0} end
  local found = list(levels - 1)
  return found
end

local cases = {record = record, list = list}

function cases.level()
  local fixed = setmetatable({}, {__newindex = function() error("read-only", 2) end})
  return pcall(function() fixed.x = 1 end)
end

function cases.callable(levels)
  local down = setmetatable({}, {__call = function(again, n)
    if n == 0 then return "bottom" end
    return again(n - 1)
  end})
  return down(levels)
end

function cases.string_index()
  return pcall(function() return type(setmetatable({}, {__index = "text"}).upper) end)
end

function Edges.replicated:run(case, levels)
  self.seen[case] = {cases[case](levels)}
end

function Edges.replicated:fail() error("traced") end

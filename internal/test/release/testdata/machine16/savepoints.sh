# Sourced by features.sh: table.check_writes inside a module's pcall, and a table that is taken out of a new one before a pcall.
cat >trying.lua <<'END'
return {each = function(items, f)
  local kept = {}
  for i, item in ipairs(items) do kept[i] = pcall(f, item) end
  return kept
end}
END
cat >guestbook.lua <<'END'
local trying = require("trying")
---@class Guestbook
---@field rows {name: string}[]
---@field page? table
local Guestbook = object("guestbook", {schema = "Guestbook", indexes = {rows = {by_name = {"name", unique = true}}}})
function Guestbook:init() self.rows = {} end
function Guestbook.replicated:sign(names)
  return trying.each(names, function(name)
    table.insert(self.rows, {name = name})
    table.check_writes()
  end)
end
function Guestbook.replicated:tear_out()
  self.page = {note = {lines = 1}}
  local note = self.page.note
  self.page.note = nil
  pcall(function() note.lines = 2 error("smudged") end)
  return note.lines
end
END
./syncsh deploy guestbook.lua
./syncsh call guestbook sign '{"ann", 7, "ann", "bob"}'
./syncsh call guestbook tear_out

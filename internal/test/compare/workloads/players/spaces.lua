-- The methods of players.lua for Tarantool: tarantool spaces.lua ADDRESS DIRECTORY ARENA_BYTES
-- Their parameters and results are declared there.
box.cfg{work_dir = arg[2], wal_mode = "fsync", memtx_memory = tonumber(arg[3]), readahead = 2 ^ 18, feedback_enabled = false}
box.once("schema", function()
  box.schema.space.create("rows"):create_index("id")
  box.schema.user.grant("guest", "super")
end)

local rows = box.space.rows
local EMAIL, TEAM, SCORE, TAGS, VISITS = 2, 3, 4, 5, 6

local function shown(found, team)
  local fields = {}
  for i, row in ipairs(found) do
    if team and row[TEAM] ~= team then
      break
    end
    fields[2 * i - 1] = row[EMAIL]
    fields[2 * i] = row[SCORE]
  end
  return fields
end

function build()
  rows:create_index("by_email", {parts = {{EMAIL, "string"}}})
  rows:create_index("by_team", {parts = {{TEAM, "string"}, {SCORE, "unsigned"}}, unique = false})
  rows:create_index("by_tag", {parts = {{TAGS, "string", path = "[*]"}}, unique = false})
end

function fill(first, last)
  box.atomic(function()
    for i = first, last do
      local tags = {"tag" .. i % 250, "tag" .. 250 + i * 7 % 241}
      rows:insert{i, "user" .. i * 7919 % 10000019 .. "@example.com", "team" .. i * 31 % 1000, i * 104729 % 100003, tags, 0}
    end
  end)
end

function insert(id, email, team, score, tag, other_tag) rows:insert{id, email, team, score, {tag, other_tag}, 0} end
function delete(id) rows:delete(id) end
function score(id, to) rows:update(id, {{"=", SCORE, to}}) end
function visit(id) rows:update(id, {{"+", VISITS, 1}}) end
function visits(id) return rows:get(id)[VISITS] end
function size() return rows:len() end
function double_arena() box.cfg{memtx_memory = 2 * box.cfg.memtx_memory} return box.cfg.memtx_memory end
function get(email) return rows.index.by_email:get(email)[SCORE] end
function page(team, from) return shown(rows.index.by_team:select({team, from}, {iterator = "GE", limit = 20}), team) end
function tagged(tag) return shown(rows.index.by_tag:select(tag, {iterator = "REQ", limit = 20})) end
function count(team) return rows.index.by_team:count(team) end
function entries() return rows.index.by_email:len() + rows.index.by_team:len() + rows.index.by_tag:len() end
function snapshot() box.snapshot() end
function counted() return tonumber(box.slab.info().arena_used) end

box.cfg{listen = arg[1]}

-- Rows with four index entries each. The benchmark adds the option "indexes" to this definition.
local Players = object("players", {})

local function put(rows, id, email, team, score, tags)
  rows[id] = {email = email, team = team, score = score, tags = tags, visits = 0}
end

local function shown(rows)
  local fields = {}
  for i, row in ipairs(rows) do
    fields[2 * i - 1] = row.email
    fields[2 * i] = row.score
  end
  return fields
end

function Players:init()
  self.rows = {}
end

---@param first integer
---@param last integer
function Players.replicated:fill(first, last)
  for i = first, last do
    local tags = {"tag" .. i % 250, "tag" .. 250 + i * 7 % 241}
    put(self.rows, i, "user" .. i * 7919 % 10000019 .. "@example.com", "team" .. i * 31 % 1000, i * 104729 % 100003, tags)
  end
end

---@param id integer
---@param email string
---@param team string
---@param score integer
---@param tag string
---@param other_tag string
function Players.replicated:insert(id, email, team, score, tag, other_tag)
  put(self.rows, id, email, team, score, {tag, other_tag})
end

---@param id integer
function Players.replicated:delete(id)
  self.rows[id] = nil
end

---@param id integer
---@param score integer
function Players.replicated:score(id, score)
  self.rows[id].score = score
end

---@param id integer
function Players.replicated:visit(id)
  local row = self.rows[id]
  row.visits = row.visits + 1
end

---@param id integer
---@return integer
function Players.query:visits(id)
  return self.rows[id].visits
end

---@return integer
function Players.query:size()
  return table.size(self.rows)
end

-- The rest needs the indexes.

---@param email string
---@return integer score
function Players.query:get(email)
  return table.with_index(self, "by_email"):get(email).score
end

---@param team string
---@param from integer
---@return table
function Players.query:page(team, from)
  return shown((table.with_index(self, "by_team"):where(team):page{from = from, limit = 20}))
end

---@param tag string
---@return table
function Players.query:tagged(tag)
  return shown((table.with_index(self, "by_tag"):where(tag):page{reverse = true, limit = 20}))
end

---@param team string
---@return integer
function Players.query:count(team)
  return table.with_index(self, "by_team"):where(team):count()
end

---@return integer
function Players.query:entries()
  local total = 0
  for _, name in ipairs({"by_email", "by_team", "by_tag"}) do
    total = total + table.with_index(self, name):count()
  end
  return total
end

--- A leaderboard of up to 1,000,000 players, highest score first. Players with equal
--- scores share a rank and are listed by name.
---
--- Writes are O(log n) and occasionally move 256 entries; `top` is O(limit * log n).
--- `rank` counts blocks of 64 to 512 players, so it visits at most about n / 64 + 512
--- entries.
---
--- Events: `leader` (player, score) when another player takes first place.
local Leaderboard = object "leaderboard"

local players_most = 1000000
local block_most, block_least = 512, 128     -- players of a block; fewer are joined with the next
local last_block = "~"                       -- after all keys of players
local paging_seconds = 10                    -- how long a client is assumed to take between two pages

function Leaderboard:init()
  self.scores = {}                           -- player -> score
  self.count = 0
  -- Players sorted, in blocks: the last key of a block -> {count, at = {key -> player}}.
  self.blocks = {[last_block] = {count = 0, at = {}}}
end

local function check_player(method, player)
  if type(player) ~= "string" or player == "" or #player > 256 then
    error("leaderboard:" .. method .. ": player must be a string of 1 to 256 bytes", 0)
  end
end

local function check_score(method, what, score)
  if type(score) ~= "number" or not (math.abs(score) < math.huge) then
    error("leaderboard:" .. method .. ": " .. what .. " must be a finite number", 0)
  end
end

-- A score as a string that sorts with the highest first: sign, exponent, mantissa, all
-- of the same length.
local function sortable(score)
  if score == 0 then
    return "1" .. ("0"):rep(20)
  end
  local mantissa, exponent = math.frexp(math.abs(score))
  mantissa = mantissa * 2 ^ 53
  if score > 0 then
    return string.format("0%04d%016d", 7999 - exponent, 2 ^ 53 - mantissa)
  end
  return string.format("2%04d%016d", exponent + 2000, mantissa)
end

-- The block that a key is in, or would be in, and its last key.
local function block_of(self, key)
  local last = self.blocks[key] and key or next(self.blocks, key)
  return self.blocks[last], last
end

-- Moves up to n entries, the first ones, from a block to another. Returns the last key.
local function move(from, to, n)
  local last
  for key, player in pairs(from.at) do
    if n == 0 then
      break
    end
    last, n = key, n - 1
    from.at[key], to.at[key] = nil, player
    from.count, to.count = from.count - 1, to.count + 1
  end
  return last
end

local function include(self, player, score)
  local key = sortable(score) .. player
  local block = block_of(self, key)
  block.at[key] = player
  block.count = block.count + 1
  if block.count > block_most then
    local half = {count = 0, at = {}}
    self.blocks[move(block, half, block_most / 2)] = half
  end
end

local function exclude(self, player, score)
  local key = sortable(score) .. player
  local block, last = block_of(self, key)
  block.at[key] = nil
  block.count = block.count - 1
  if last == last_block or block.count >= block_least then
    return
  end
  local _, following = next(self.blocks, last)
  if block.count == 0 or block.count + following.count <= block_most / 2 then
    move(block, following, block.count)
    self.blocks[last] = nil
  end
end

-- The player that is first.
local function first(self)
  for _, block in pairs(self.blocks) do
    local _, player = next(block.at)
    if player then
      return player
    end
  end
end

local function store(self, method, player, score)
  local before, leader = self.scores[player], first(self)
  if before == nil and self.count >= players_most then
    error("leaderboard:" .. method .. ": there are " .. players_most .. " players already", 0)
  end
  if before ~= nil then
    exclude(self, player, before)
  else
    self.count = self.count + 1
  end
  if before ~= nil and score < before then
    self.fell = self.fell or {}              -- player -> when the score last fell; see top
    self.fell[player] = now()
  end
  self.scores[player] = score
  include(self, player, score)
  local now_first = first(self)
  if now_first ~= leader then
    emit("leader", now_first, self.scores[now_first])
  end
end

--- Sets a player's score and returns the previous one, nil for a new player.
---@param player string
---@param score number
---@return number? before
function Leaderboard.replicated:set(player, score)
  check_player("set(player, score)", player)
  check_score("set(player, score)", "score", score)
  local before = self.scores[player]
  store(self, "set(player, score)", player, score)
  return before
end

--- Adds `points` to a player's score, 0 for a new player, and returns it.
---@param player string
---@param points number
---@return number score
function Leaderboard.replicated:add(player, points)
  check_player("add(player, points)", player)
  check_score("add(player, points)", "points", points)
  local score = (self.scores[player] or 0) + points
  check_score("add(player, points)", "the score", score)
  store(self, "add(player, points)", player, score)
  return score
end

--- Sets a player's score if it is higher than the current one. Returns the resulting
--- score.
---@param player string
---@param score number
---@return number score
function Leaderboard.replicated:best(player, score)
  check_player("best(player, score)", player)
  check_score("best(player, score)", "score", score)
  local before = self.scores[player]
  if before and before >= score then
    return before
  end
  store(self, "best(player, score)", player, score)
  return score
end

--- Removes a player and returns the score, nil if there was none.
---@param player string
---@return number? score
function Leaderboard.replicated:remove(player)
  check_player("remove(player)", player)
  local before, leader = self.scores[player], first(self)
  if before == nil then
    return nil
  end
  exclude(self, player, before)
  self.scores[player] = nil
  if self.fell then
    self.fell[player] = nil
  end
  self.count = self.count - 1
  if leader == player and self.count > 0 then
    local now_first = first(self)
    emit("leader", now_first, self.scores[now_first])
  end
  return before
end

--- Returns a player's score, nil if there is none.
---@param player string
---@return number? score
function Leaderboard.query:score(player)
  return self.scores[player]
end

--- Returns a player's rank (one more than the number of higher scores) and score; nil for
--- an unknown player.
---@param player string
---@return integer? rank
---@return number? score
function Leaderboard.query:rank(player)
  local score = self.scores[player]
  if not score then
    return nil
  end
  local key, better = sortable(score), 0
  for last, block in pairs(self.blocks) do
    if last < key then
      better = better + block.count
    else
      for k in pairs(block.at) do
        if k >= key then
          break
        end
        better = better + 1
      end
      return better + 1, score
    end
  end
end

-- The score at which a client that names only the player last saw it. If it has just
-- fallen, continuing from the new one would skip the players in between.
local function cursor_score(self, player)
  local fell = self.fell and self.fell[player]
  if not self.scores[player] then
    error("leaderboard:top(limit, after_player): no player " .. tostring(player), 0)
  elseif fell and math.abs(now() - fell) < paging_seconds then
    error("leaderboard:top(limit, after_player): the score of " .. player .. " has just fallen; pass after_score too", 0)
  end
  return self.scores[player]
end

--- Returns up to `limit` (default 10) players as a list of {player, score}. For the next
--- page, pass both values of the last entry. Without `after_score` the page starts at the
--- player's current position, and the call fails for 10 seconds after that score fell.
--- Without `after_player`, an `after_score` fails unless it is above all scores.
---@param limit? integer
---@param after_player? string
---@param after_score? number
---@return [string, number][] players
function Leaderboard.query:top(limit, after_player, after_score)
  limit = limit or 10
  local out, key, last, block = {}, nil, nil, nil
  if after_player ~= nil then
    local score = after_score or cursor_score(self, after_player)
    check_score("top(limit, after_player, after_score)", "after_score", score)
    key = sortable(score) .. after_player
    block, last = block_of(self, key)
  else
    if after_score and self.count > 0 and not (type(after_score) == "number" and after_score > self.scores[first(self)]) then
      error("leaderboard:top(limit, after_player, after_score): after_score requires after_player", 0)
    end
    last, block = next(self.blocks)
  end
  while block and #out < limit do
    local player
    key, player = next(block.at, key)
    if player then
      out[#out + 1] = {player, self.scores[player]}
    else
      last, block = next(self.blocks, last)
    end
  end
  return out
end

--- Returns the number of players. O(1).
---@return integer players
function Leaderboard.query:len()
  return self.count
end

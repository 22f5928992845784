--- Votes: who has how many.
---@class Votes: syncsh.Object<Votes>
---@field counts table<string, integer> the votes for each choice
local Votes = object("votes", {
  schema = "Votes",                          -- the state must match that class
})

function Votes:init()                        -- once, when the object comes into being
  self.counts = {}
end

--- Adds `n` votes (default 1) for a choice and returns how many it has.
---@param choice string
---@param n? integer
---@return integer votes
function Votes.replicated:add(choice, n)     -- changes state: runs on every node
  n = n or 1
  if n < 1 then
    error("n must be at least 1", 0)         -- fails the call: nothing has changed
  end
  self.counts[choice] = (self.counts[choice] or 0) + n
  emit("vote", choice, self.counts[choice])
  return self.counts[choice]
end

--- Returns the choice that has most votes, and how many; nil if there are none.
---@return string? choice
---@return integer? votes
function Votes.query:leader()                -- reads state: answered by one node
  local leader, most
  for choice, votes in pairs(self.counts) do
    if not most or votes > most then
      leader, most = choice, votes
    end
  end
  return leader, most
end

--- A poll: what people voted for, and how often.
local Poll = object("poll", {strict = true})

function Poll:init()
  self.votes = {}
end

--- Votes for `choice` and returns how many have.
---@param choice string
---@return integer votes
function Poll.replicated:vote(choice)
  self.votes[choice] = (self.votes[choice] or 0) + 1
  return self.votes[choice]
end

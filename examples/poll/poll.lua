--- A poll: what people voted for, and how often.
local Poll = object("poll", {indexes = {counted = {by_expiry = {"expires", fire = "forget"}}}})

function Poll:init()
  self.votes = {}
end

--- Votes for `choice` and returns how many have. A repeated `id` is not counted again.
---@param choice string
---@param id? string
---@return integer votes
function Poll.replicated:vote(choice, id)
  if id then
    if #id > 64 then error("the id is longer than 64 bytes", 0) end
    self.counted = self.counted or {} -- the ids of the last hour's votes
    if self.counted[id] then return self.votes[choice] or 0 end
    self.counted[id] = {expires = now() + 3600}
  end
  self.votes[choice] = (self.votes[choice] or 0) + 1
  return self.votes[choice]
end

--- Forgets a vote's id, long after its page has stopped sending it.
---@private
---@param id string
function Poll.replicated:forget(id)
  self.counted[id] = nil
end

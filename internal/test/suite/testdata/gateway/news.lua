local News = object "news"

function News:init() self.edition = 1 end

function News.replicated:publish() self.edition = self.edition + 1 end

-- The gateway makes this query public, but only Ann may see her draft.
---@return string
function News.query:article()
  if select(2, caller()) ~= "visitor:ann" then error("no such article", 0) end
  return "draft"
end

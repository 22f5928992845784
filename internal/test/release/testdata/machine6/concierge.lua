local Concierge = object("concierge", {strict = true})

---@private
function Concierge:greeting() return "welcome" end

local Notes = object "notes"

function Notes:init() self.by_user = {} end

local function me() return select(2, caller()) end

---@param text string
function Notes.replicated:add(text)
  self.by_user[me()] = self.by_user[me()] or {}
  table.insert(self.by_user[me()], text)
end

---@return string[]
function Notes.query:mine() return self.by_user[me()] or {} end

-- The gateways make this query public.
---@return string
function Notes.query:greeting() return me() .. " has " .. #(self.by_user[me()] or {}) end

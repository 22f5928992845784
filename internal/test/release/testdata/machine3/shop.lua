-- A strict object with annotations that release 0.3 enforces, and some that it overlooks.
local Shop = object("shop", {strict = true})

---@class Item
---@field name string
---@field cents integer

function Shop:init() self.items = {} end

---@param item Item
function Shop.replicated:add(item) self.items[item.name] = item.cents end

---@private
function Shop.replicated:clear() self.items = {} end

--@private
function Shop.replicated:overlooked() return object(self) end

---@param tags table<string>
function Shop.replicated:tag(tags) self.tags = tags end

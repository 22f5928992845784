--- A book of invoices.
---@class Book: syncsh.Object<Book>
---@field invoices table<string, {paid: boolean}>
local Book = object("book", {schema = "Book"})

function Book:init()
  self.invoices = {}
end

---@param id string
---@param paid boolean
function Book.replicated:add(id, paid)
  self.invoices[id] = {paid = paid}
end

---@param id string
---@return boolean
function Book.query:is_paid(id)
  return self.invoices[id].paid
end

---@class Invoice
---@field status "open"|"paid"|"void"

--- A book of invoices. Version 2 replaces the flag `paid` with a status, so that an invoice can be void.
---@class Book: syncsh.Object<Book>
---@field invoices table<string, Invoice>
local Book = object("book", {version = 2, schema = "Book"})

function Book:init()
  self.invoices = {}
end

function Book:migrate(from)
  if from < 2 then -- a later version must not run this again
    for _, inv in pairs(self.invoices --[[@as table]]) do -- the editor knows only the new class
      inv.status = inv.paid and "paid" or "open"
      inv.paid = nil
    end
  end
end

---@param id string
---@param paid boolean
function Book.replicated:add(id, paid)
  self.invoices[id] = {status = paid and "paid" or "open"}
end

---@param id string
function Book.replicated:void(id)
  self.invoices[id].status = "void"
end

---@param id string
---@return "open"|"paid"|"void"
function Book.query:status(id)
  return self.invoices[id].status
end

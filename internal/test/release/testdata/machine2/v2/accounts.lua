local A = object("accounts", {version = 2, stepwise = true})
function A:migrate(from, cursor)
  if not work:is_open() then
    for _ = 1, 200000 do end
    return cursor or ""
  end
  local id, dollars = next(self.rows, cursor)
  if id then self.rows[id] = dollars * 100 end
  return id
end
function A.replicated:pay(id, cents) self.rows[id] = self.rows[id] + cents end
function A.replicated:note(what) table.insert(self.reminded, what) end

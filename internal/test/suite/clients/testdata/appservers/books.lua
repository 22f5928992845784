-- The state of app.py. Each server has an instance, and a topic of the same name.
local Books = object "books"

function Books:init()
  self.stored = {} -- how often each id was added
  self.totals = {up = 0, down = 0}
  self.token = 0 -- of the latest holder of the lock
end

function Books.replicated:add(topic, id)
  self.stored[id] = (self.stored[id] or 0) + 1
  self.totals.up = self.totals.up + 1
  self.totals.down = self.totals.down - 1
  emit(topic, self.totals.up)
  return self.totals.up
end

-- Returns false if a later holder of the lock has been here.
function Books.replicated:guarded(token)
  self.token = math.max(self.token, token)
  return self.token == token
end

function Books.query:summary()
  local _, user = caller()
  return {user = user, up = self.totals.up}
end

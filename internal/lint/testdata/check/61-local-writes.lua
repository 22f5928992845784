local Stock = object "stock"
function Stock:init() self.items, self.log = {}, {} end
function Stock:note(text) table.insert(self.log, text) return "noted" end
function Stock:add(item, n) self.items[item] = (self.items[item] or 0) + n end
function Stock:more(item) every(1, function() self.items.x = 1 end) rawset(self.items, item, 2) end
function Stock:say(item) emit("said", item) after(1, "run") after(1, function() print(item) end) cancel(1) end
function Stock.replicated:run() end
function Stock:none() emit() after() table.insert() self.run() end
function Stock:show() local log = self.log table.sort(log) log[1] = nil return log end

-- Positions as other languages count them, and a method where its name is wanted.
local X = object "x"
function X:init() self.list = {} end
function X.replicated:take() return table.remove(self.list, 0) end
function X.replicated:put(v) table.insert(self.list, 0, v) table.insert(self.list, 0) end
function X.replicated:later() after(1, self.take) after(1, self.list) end

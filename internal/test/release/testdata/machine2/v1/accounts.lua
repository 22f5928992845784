local A = object "accounts"
function A:init() self.rows, self.reminded = {ann = 10, bob = 20}, {} end
function A.replicated:remind(seconds, what) after(seconds, "note", what) end
function A.replicated:note(what) table.insert(self.reminded, what) end

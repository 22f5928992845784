local Stock = object "stock"
object "shelf"
function stock:init() self.n = 0 end
function stock.replicated:add(x) self.n = self.n + x end
function stock.replicated.sub(self, x) self.n = self.n - x end
function shelf:init() end
function Stock.init(self) self.n = 0 end
function Stock.replicated.add(self, x) self.n = self.n + x end

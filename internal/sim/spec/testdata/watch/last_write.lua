local Shop = object "shop"
function Shop:init() self.n = 0 end
function Shop.replicated:set(n)
  self.n = n
  emit("stock", n)
end
function Shop.query:get() return self.n end

local World = object "world"

function World:init()
  self.root = {}
  self.pair = {a = 100, b = 0}
end

function World.replicated:move()
  self.pair.a = self.pair.a - 1
  self.pair.b = self.pair.b + 1
  emit("moved", self.pair.b)
  return self.pair.b
end

local keys = {1, 2, 3, 4, "a", "1", "__proto__", 0.5, "\255"}

--- Makes a few random changes, which turn lists into maps and back.
function World.replicated:stir()
  for _ = 1, random(4) do
    local t = self.root
    for _ = 1, random(3) - 1 do
      local child = t[keys[random(#keys)]] or t[1]
      if type(child) == "table" then t = child end
    end
    local what, key = random(8), keys[random(random(#keys))]
    if what <= 3 then t[key] = nil
    elseif what == 4 then t[key] = {}
    elseif what == 5 then t[key] = {false, {7}, 9}
    elseif what == 6 then t[#t + 1] = random(9)
    elseif what == 7 and #t > 0 then table.remove(t, 1)
    else t[key] = "text" end
  end
end

function World.query:get()
  return copy(self.root)
end

--- Builds tables that take several pages.
function World.replicated:fill(n)
  self.big = {list = {}, names = {}, ids = {}}
  for i = 1, n do
    self.big.list[i], self.big.names["key" .. i], self.big.ids[2 * i] = "value number " .. i, i, "value number " .. i
  end
end

function World.replicated:fail()
  error("on purpose")
end

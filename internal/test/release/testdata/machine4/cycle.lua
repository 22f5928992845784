-- Half of the time, the migrations of these objects read each other.
local Hen, Egg = object("hen", {version = 1}), object("egg", {version = 1})

function Hen:init() self.n = 1 end
function Hen:migrate() self.n = egg.n + 1 end

function Egg:init() self.n = 1 end
function Egg:migrate()
  if random() < 0.5 then self.n = hen.n + 1 end
end

local Box = object "box"

function Box:init() self.rows = {} end

function Box.replicated:add(row)
  local _, user = caller()
  self.rows[user] = self.rows[user] or {}
  table.insert(self.rows[user], row)
end

function Box.replicated:jam(jammed) self.jammed = jammed end

function Box.query:mine(separator)
  if self.jammed then
    error("the box is jammed", 0)
  end
  local _, user = caller()
  return table.concat(self.rows[user] or {}, separator or ","), user
end

function Box.query:late(time) return now() > time end

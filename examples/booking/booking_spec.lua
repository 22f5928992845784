-- The site's login, which acts for its visitors.
local function site(t) return t:user("site", "call:booking.*", "as:visitor:*") end

local function book(visitor, show)
  return acting_as("visitor:" .. visitor, function() return booking:book(show) end)
end

local function cancel(visitor, ticket)
  acting_as("visitor:" .. visitor, function() booking:cancel(ticket.id) end)
end

local function tickets(visitor)
  return acting_as("visitor:" .. visitor, function() return booking:mine() end)
end

test("two visitors take turns, and each sees only their own bookings", function(t)
  site(t):run(function()
    local anns, bobs = {}, {}
    for i = 1, 10 do
      anns[i] = book("ann", "Aida")
      bobs[i] = book("bob", "Tosca")
    end
    t:equal(tickets("ann"), anns)
    t:equal(tickets("bob"), bobs)
    t:equal(booking:top(), {{name = "Aida", left = 90, sold = 10}, {name = "Tosca", left = 90, sold = 10}})
  end)
end)

test("only its owner can cancel a booking", function(t)
  site(t):run(function()
    local ticket = book("ann", "Aida")
    t:fails("no such booking", cancel, "bob", ticket)
    t:equal(tickets("ann"), {ticket})
    cancel("ann", ticket)
    t:equal(tickets("ann"), {})
    t:equal(booking:top(), {})
  end)
end)

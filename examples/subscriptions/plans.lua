--- Monthly subscriptions on top of the built-in `ledger`. A term's price is held when the term begins, and captured
--- when it ends, so a member who cancels pays only for the part that was used.
---@class plans.State: syncsh.Object<plans.State>
---@field members table<string, plans.Member>
local Plans = object("plans", {
  schema = "plans.State",
  indexes = {members = {by_due = {"due", fire = "renew"}}},
})

---@class plans.Member
---@field cents integer the price of a month
---@field zone string in which the months are counted
---@field state "active"|"declined"|"ended"
---@field since number when the first of the consecutive terms began
---@field terms integer how many of those have ended
---@field declines integer in a row
---@field hold? string the key of the present term's hold
---@field due? number when the term ends, or the next attempt is made

local cron, uuid = require("syncsh.cron"), require("syncsh.uuid")

local shop, declines_most = "shop", 3

function Plans:init()
  self.members = {}
end

-- Returns when some terms have ended. Counting from the first day leads from January 31 to February 28, and on to March 31.
---@param member plans.Member
---@param terms integer
---@return number
local function end_of(member, terms)
  return cron.add(member.since, {months = terms}, member.zone)
end

-- Begins a term. If the member can't pay, tries again after three days, and finally gives up.
---@param name string
---@param member plans.Member
local function begin_term(name, member)
  local key = "term/" .. name .. "/" .. uuid.v4()
  local ok, refusal = pcall(ledger.hold, ledger, name, shop, member.cents, key, {tag = "plans"})
  if ok then
    if member.state ~= "active" then
      member.since, member.terms = now(), 0
    end
    member.state, member.declines = "active", 0
    member.hold = key
    member.due = end_of(member, member.terms + 1)
    return
  end
  if not tostring(refusal):find("^insufficient_funds:") then
    error(refusal, 0)                        -- the row is retried, and `syncsh timers` shows why
  end
  member.declines = member.declines + 1
  if member.declines < declines_most then
    member.state = "declined"
    member.due = cron.add(now(), {days = 3}, member.zone)
  else
    member.state = "ended"
    member.due = nil
  end
  emit(member.state, name)
end

--- Subscribes the owner of an account, unless a subscription is running. Returns its state.
---@param name string
---@param cents integer
---@param zone string
---@return string state
function Plans.replicated:subscribe(name, cents, zone)
  ledger:open(shop)
  local member = self.members[name]
  if not member or member.state == "ended" then
    member = {cents = cents, zone = zone, state = "declined", since = now(), terms = 0, declines = 0}
    begin_term(name, member)
    self.members[name] = member
  end
  return member.state
end

--- Collects the term that has ended, and begins the next.
---@private
---@param name string
function Plans.replicated:renew(name)
  local member = self.members[name]
  if member.hold then
    ledger:capture(member.hold)
    member.hold = nil
    member.terms = member.terms + 1
  end
  begin_term(name, member)
end

--- Ends a subscription, and returns what the present term has cost.
---@param name string
---@return integer cents
function Plans.replicated:cancel(name)
  local member, cents = self.members[name], 0
  if not member then
    return 0
  end
  if member.hold then
    local began = end_of(member, member.terms)
    local used = math.min((now() - began) / (member.due - began), 1) -- the deadline may be late
    cents = math.max(math.ceil(member.cents * used), 1)
    ledger:capture(member.hold, cents)
  end
  member.state = "ended"
  member.hold = nil
  member.due = nil
  return cents
end

--- Returns the state of a subscription, or nil.
---@param name string
---@return string? state
function Plans.query:state(name)
  local member = self.members[name]
  return member and member.state
end

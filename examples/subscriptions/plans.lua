--- Subscriptions on top of the built-in `ledger`. A term's price is held when the term begins, and captured when it
--- ends, so a member who cancels pays only for the part that was used.
---@class plans.State: syncsh.Object<plans.State>
---@field members table<string, plans.Member>
local Plans = object("plans", {
  schema = "plans.State",
  indexes = {members = {by_due = {"due", fire = "renew"}}},
})

---@class plans.Member
---@field cents integer the price of a term
---@field seconds integer the length of a term
---@field state "active"|"declined"|"ended"
---@field declines integer in a row
---@field hold? string the key of the present term's hold
---@field due? number when the term ends, or the next attempt is made

local shop, declines_most = "shop", 3

function Plans:init()
  self.members = {}
end

-- Begins a term. If the member can't pay, tries again after a tenth of a term, and finally gives up.
---@param name string
---@param member plans.Member
local function begin_term(name, member)
  local key = string.format("term/%s/%d", name, index())
  local ok, refusal = pcall(ledger.hold, ledger, name, shop, member.cents, key, {tag = "plans"})
  if ok then
    member.state, member.declines = "active", 0
    member.hold = key
    member.due = now() + member.seconds
    return
  end
  if not tostring(refusal):find("^insufficient_funds:") then
    error(refusal, 0)                        -- the row is retried, and `syncsh timers` shows why
  end
  member.declines = member.declines + 1
  if member.declines < declines_most then
    member.state = "declined"
    member.due = now() + member.seconds / 10
  else
    member.state = "ended"
    member.due = nil
  end
  emit(member.state, name)
end

--- Subscribes the owner of an account, unless a subscription is running. Returns its state.
---@param name string
---@param cents integer
---@param seconds integer
---@return string state
function Plans.replicated:subscribe(name, cents, seconds)
  assert(seconds >= 1, "a term lasts at least a second")
  ledger:open(shop)
  local member = self.members[name]
  if not member or member.state == "ended" then
    member = {cents = cents, seconds = seconds, state = "declined", declines = 0}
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
    local left = math.max(member.due - now(), 0) -- the deadline may be late
    cents = math.max(math.ceil(member.cents * (1 - left / member.seconds)), 1)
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

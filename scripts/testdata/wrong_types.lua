-- Calls methods with one wrong argument at a time. TestWrongTypesAreNamed appends a test for each method.

local function nothing() end

-- A value of each type, a numeric string, and an omitted argument.
local wrong = {{"x"}, {"5"}, {5}, {true}, {false}, {{}}, {nil}}

-- A valid argument for each parameter name. Others are nil.
local usual = {
  name = "a", key = "a", owner = "me", party = "me", candidate = "me", player = "a", account = "a", member = "a",
  service = "a", from = "a", to = "b", prefix = "", mode = "write", state = "ready",
  ttl = 60, seconds = 60, spec = 60, timeout = 1, wait = 1, patience = 1, delay = 1,
  by = 1, n = 1, limit = 5, position = 1, parties = 2, permits = 1, rate = 1, burst = 1, amount = 1, score = 1, points = 1,
  value = 1, expected = 1, data = 1, priority = 1, version = 0, due = 1,
  id = 1, token = 1, receipt = 1, generation = 1, claim = 1,
  values = {1}, members = {1}, entries = {a = 1}, options = {},
  work = nothing, on_lost = nothing, on_elected = nothing,
}

local function jobs(o)
  o:configure({tries = 1})
  for i = 1, 4 do o:put(i) end
  o:fail(o:reserve(60).receipt)
  o:configure({tries = 5})
  return {receipt = o:reserve(60).receipt, id = o:dead_letters()[1].id}
end

-- Fills an object, so that its methods get as far as using their arguments. Returns the arguments that fit.
local fill = {
  barrier = function(o) o:arrive("a", "other", 2, 60) end,
  counter = nothing,
  dict = function(o) o:set("a", 1) end,
  election = function(o) return {token = o:stand("a", "me", 60)} end,
  kv = function(o) o:set("a", 1) end,
  leaderboard = function(o) o:set("a", 1) return {after_player = "a", after_score = 1} end,
  lease = function(o) return {id = o:grant(60)} end,
  ledger = function(o) o:open("a") o:open("b") o:deposit("a", 5, "first") end,
  list = function(o) o:extend({1, 2}) end,
  lock = function(o) return {token = o:try_acquire("a", "me", 60)} end,
  pqueue = jobs,
  queue = jobs,
  ratelimiter = function(o) o:define("a", 1) o:allow("a", "a") end,
  registry = function(o) local token = o:register("a", "a", 1, 60) return {token = token, claim = token} end,
  rwlock = function(o) return {token = o:try_acquire("a", "me", "write", 60)} end,
  scheduler = function(o) o:set("a", 60) return {spec = "0 * * * *"} end,
  semaphore = function(o) o:configure("a", 1) return {token = o:try_acquire("a", "me", 60)} end,
  set = function(o) o:add("a") end,
  value = function(o) o:set(1) end,
}

-- Where a name has another type than usual.
local special = {list = {from = 1}, registry = {id = "a"}}

-- Each situation prepares a new instance. In the last, somebody else holds what the call asks for.
local situations = {
  empty = nothing,
  filled = function(o, kind) return fill[kind](o) end,
  taken = function(o, kind)
    local fitting = fill[kind](o) or {}
    fitting.owner, fitting.candidate = "other", "other"
    return fitting
  end,
}

local instances = 0

-- Calls a method of a new instance with a wrong argument at one position. Returns the error's text, or nil.
local function attempt(t, kind, situation, method, params, position, value)
  instances = instances + 1
  local o = object("o" .. instances, kind)
  local fitting, args = situations[situation](o, kind) or {}, {}
  for i, param in ipairs(params) do
    args[i] = fitting[param] or (special[kind] or {})[param] or usual[param]
  end
  args[position] = value
  local caller, ended, problem = t:client("c" .. instances), false, nil
  caller:start(function()
    local own = _G["o" .. instances]
    local ok, result = pcall(own[method], own, unpack(args, 1, #params))
    ended, problem = true, not ok and tostring(result) or nil
  end)
  for _ = 1, 20 do                           -- a local method may wait for good
    if not ended then t:sleep(0.01) end
  end
  caller:kill()
  return problem
end

-- Calls visit(param, description, problem) for each wrong call of a method.
local function each_wrong_call(t, kind, method, params, visit)
  for position, param in ipairs(params) do
    local contended = params[2] == "owner" or params[2] == "candidate"
    for _, situation in ipairs(contended and {"empty", "filled", "taken"} or {"empty", "filled"}) do
      for _, value in ipairs(wrong) do
        local call = string.format("%s:%s with %s = %s (%s)", kind, method, param, json.encode(value[1]), situation)
        visit(param, call, attempt(t, kind, situation, method, params, position, value[1]))
      end
    end
  end
end

local function check_method(t, kind, method, params)
  each_wrong_call(t, kind, method, params, function(param, call, problem)
    local from_lua = problem and problem:find("%.lua:%d+:") and not problem:find(param .. " must be", 1, true)
    t:falsy(from_lua, call .. " fails with " .. tostring(problem))
  end)
end

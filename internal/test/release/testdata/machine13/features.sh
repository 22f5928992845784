# Sourced by make.sh: what machine version 13 added.
. "$here/machine12/features.sh"

# The count of index entries, which a refusal at the quota shows, and a call that trades entries for other data there.
cat >tasks.lua <<'END'
local Tasks = object("tasks", {indexes = {open = {by_title = {"title"}}}})
function Tasks:init() self.open, self.done = {}, {} end
function Tasks.replicated:add(first, last) for i = first, last do self.open[i] = {title = ("t"):rep(i % 300)} end end
function Tasks.replicated:finish(id)
  local task = self.open[id]
  task.worker = ("w"):rep(40)
  self.open[id], self.done[id] = nil, task
end
END
./syncsh deploy tasks.lua
./syncsh call tasks add 1 300
./syncsh settings state_bytes 1
./syncsh call tasks finish 13
./syncsh call tasks add 301 400 || true
./syncsh settings state_bytes 100000000
./syncsh drop tasks

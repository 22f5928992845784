# Sourced by features.sh: the strict default, partial classes, shared methods, an init or migrate that gives up, and a rollback.

cat >drafts.lua <<'END'
---@class Letter
---@field to string

---@class (partial) Draft: Letter
---@field text string

---@class Unused: Elsewhere

for _, name in ipairs({"drafts", "spare_drafts"}) do
  local Drafts = object(name)
  function Drafts:init()
    if object(self) == "no_drafts" then return nil, "not this one" end
  end
  ---@param draft Draft
  function Drafts.replicated:save(draft) self.last = draft end
end
END
./syncsh deploy drafts.lua
./syncsh call drafts save '{text = "hello"}'
./syncsh call spare_drafts save '{to = "ann"}' || true
./syncsh call drafts save '{text = "hello"}' surplus || true
./syncsh create no_drafts drafts || true

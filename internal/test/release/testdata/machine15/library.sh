# Sourced by features.sh: cancel refuses another object's timer, syncsh.time stays within its second and parses
# more offsets, and a literal find is charged up to its match, without which "count" exceeds its budget.
cat >diary.lua <<'END'
local time = require("syncsh.time")
local Diary = object("diary")
function Diary:init() self.notes = {} end
function Diary.replicated:remind() self.timer = after(1e8, "remind") end
function Diary.replicated:forget() self.refusal = select(2, pcall(function() return cancel(diary.timer) end)) end
function Diary.replicated:note(text)
  table.insert(self.notes, (select(2, pcall(function() return time.format(time.parse(text)) end))))
end
function Diary.replicated:count()
  local text, at = (("x"):rep(39) .. "\n"):rep(2000), 0
  self.lines = -1
  while at do self.lines, at = self.lines + 1, text:find("\n", at + 1, true) end
end
object("other_diary", "diary")
END
./syncsh deploy diary.lua
./syncsh call diary remind
./syncsh call other_diary forget
for text in '2026-10-31T23:59:59.999999999Z' '1890-01-01 00:53:28+00:53:28' '2026-07-02 03:18:46+00' '2026-07-02 03:18:46' '2026-07-02' '2026-02-30T00:00:00Z'; do
	./syncsh call diary note "\"$text\""
done
./syncsh call diary count

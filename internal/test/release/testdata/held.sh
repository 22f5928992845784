# Sourced by make.sh: the directory of another node, which was restored to a point just before a timer and two rows fell due.
# The destination that it came from has a copy of a backup for each retention tier.
start_mailer() {
	./syncsh node --name n1 --addr "$addr" --insecure "$@" 2>log &
	node=$!
	./syncsh status --wait 30s
}
stop_mailer() { kill $node && wait $node; }

cat >mailer.lua <<'END'
local Mailer = object("mailer", {indexes = {letters = {by_due = {"due", fire = "post"}}}})
function Mailer:init() self.letters, self.posted, self.sent = {}, 0, 0 end
function Mailer.replicated:plan()
  self.letters.first, self.letters.second = {due = now() + 1}, {due = now() + 1}
  after(1, "send")
  return index()
end
function Mailer.replicated:send() self.sent = self.sent + 1 end
---@private
function Mailer.replicated:post(id) self.letters[id], self.posted = nil, self.posted + 1 end
function Mailer.query:counts() return self.sent, self.posted end
END
start_mailer --data mailer --expect 1 --backup-to tiers
./syncsh deploy mailer.lua
planned=$(./syncsh call mailer plan)
./syncsh eval 'while mailer.sent + mailer.posted < 3 do sleep(0.05) end'
stop_mailer

./syncsh restore mailer --at "$planned" --data held --name n1 --addr "$addr"
start_mailer --data held
./syncsh eval 'sleep(1) assert(mailer.sent + mailer.posted == 0)'
stop_mailer
rm -f held/lock held/*spare*
tar -czf "$out/held.tar.gz" --owner=0 --group=0 -C held .

# A copy is made only once its period is over, so the first backup is moved into the past.
first=$(ls tiers/syncsh-*.snap | head -n 1)
mv "$first" "tiers/syncsh-$(date -u -d '-40 days' +%Y%m%dT%H%M%SZ)-${first#tiers/syncsh-*-}"
start_mailer --data mailer --backup-to tiers --backup-every 1s --backup-keep 2,daily=2,weekly=2,monthly=2
until ls tiers/*-monthly.snap 2>/dev/null; do ./syncsh call mailer send && sleep 1; done
stop_mailer
cp -r tiers "$out"

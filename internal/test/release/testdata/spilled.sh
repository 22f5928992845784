# Sourced by make.sh: the directory of another node, which is stopped while its state is spilled. It has a snapshot,
# and a log after that.
(ulimit -d $((256 << 10)) && exec ./syncsh node --name n1 --addr "$addr" --data spilled --expect 1 --history off --insecure) 2>log &
node=$!
./syncsh status --wait 30s
cat >archive.lua <<'END'
local Archive = object("archive")
function Archive:init() self.rows = {} end
function Archive.replicated:add(from, to)
  for i = from, to do self.rows["row" .. i] = {id = i, text = ("x"):rep(1000)} end
end
function Archive.query:get(i) return self.rows["row" .. i].id, #self.rows["row" .. i].text, table.size(self.rows) end
END
./syncsh deploy archive.lua
until ./syncsh settings state_bytes $((128 << 20)); do sleep 1; done
./syncsh eval --timeout 60s 'for i = 0, 159 do archive:add(500 * i + 1, 500 * i + 500) end'
./syncsh snapshot
./syncsh call archive add 80001 80100
./syncsh status --json | grep -q '"cold_bytes": *[1-9]'
kill $node && wait $node
rm -f spilled/lock spilled/*spare*
tar -czf "$out/spilled.tar.gz" --owner=0 --group=0 -C spilled .

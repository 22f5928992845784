# Sourced by make.sh: takes the snapshot and the backup in the middle of stepwise migrations.
./syncsh settings state_bytes 100000000
./syncsh deploy "$here"/machine2/v1/*.lua
./syncsh eval 'for i = 1, 5 do object("tenant" .. i, "tenant") end
accounts:remind(0.5, "first") accounts:remind(0.6, "second")
work:arm(0, "fire") work:arm(0.5, "gone")'
./syncsh deploy "$here"/machine2/v2/{accounts,bonus,tenant,work}.lua &
deploy=$!
until (./syncsh status || true) | grep migrating; do :; done
sleep 0.6
./syncsh snapshot
./syncsh backup "$out/backup.snap"
./syncsh call work open
wait $deploy

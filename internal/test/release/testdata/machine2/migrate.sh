# Sourced by make.sh: takes the snapshot and the backup in the middle of stepwise migrations.
./syncsh settings state_bytes 100000000
./syncsh deploy "$here"/machine2/v1/*.lua
./syncsh eval 'for i = 1, 5 do object("tenant" .. i, "tenant") end
accounts:remind(0.5, "first") accounts:remind(0.6, "second")
work:arm(0, "fire") work:arm(0.5, "gone")'
migrated=("$here"/machine2/v2/{accounts,tenant,work}.lua)
if [ "$machine" = 2 ]; then
	migrated+=("$here/machine2/v2/bonus.lua") # later versions reject its use of an object in mid-migration
elif [ "$machine" -ge 15 ]; then
	migrated+=(--ignore broken-timer) # the timer "gone" is meant to lose its method
fi
./syncsh deploy "${migrated[@]}" &
deploy=$!
until (./syncsh status || true) | grep migrating; do :; done
sleep 0.6
./syncsh snapshot
./syncsh backup "$out/backup.snap"
./syncsh call work open
wait $deploy

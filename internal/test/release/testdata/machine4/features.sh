# Sourced by make.sh: what machine version 4 added, and the behaviour that version 5 changes.
./syncsh deploy "$here"/machine3/{edges,order}.lua "$here"/machine4/{desk,units}.lua
./syncsh run "$here/machine3/edges_calls.lua"

# A login acts for users, and gets new permissions without a new secret.
./syncsh user add site call:desk 'as:guest-*' >site
as_site() { SYNCSH_KEY_FILE= SYNCSH_CONNECT=$(cat site) ./syncsh "$@"; }
as_site eval --as guest-1 'desk:book{name = "tea", ["unit price"] = 2.5}'
as_site eval --as guest-2 'print(pcall(desk.book, desk, {name = "tea"})) print(pcall(desk.tag, desk, "a", nil, "b"))'
as_site call desk clear || true
./syncsh user permit site call:desk read
./syncsh exec 'desk.bookings.tea.name = "green tea"'

# A step gives up its migration.
./syncsh deploy "$here/machine4/v1/quitter.lua"
./syncsh deploy "$here/machine4/v2/quitter.lua" || ./syncsh drop quitter # from machine version 15 on, that halts it

# Unchanged scripts are deployed again, alone and beside an edited one, which is then rolled back twice.
./syncsh deploy "$here"/machine4/{desk,units}.lua "$here/probe.lua"
{ cat "$here/machine4/desk.lua" && echo '-- edited'; } >desk.lua
./syncsh deploy desk.lua "$here/machine4/units.lua" "$here/probe.lua"
./syncsh deploy --previous desk
./syncsh deploy --previous desk

# The leader logs only a deploy that passes its dry run. These migrations form a cycle at random, so
# that some pass it and are rejected in the log.
for version in $(seq 24); do
	sed "s/version = 1/version = $version/g" "$here/machine4/cycle.lua" >cycle.lua
	./syncsh deploy cycle.lua || true
done

# With the table of sessions full, a login evicts its own sessions, however many another has.
./syncsh user add worker call:desk >worker
./syncsh settings sessions 8
for _ in $(seq 12); do as_site call desk tag visitor; done
sleep 2
for _ in $(seq 4); do SYNCSH_KEY_FILE= SYNCSH_CONNECT=$(cat worker) ./syncsh call desk tag worker; done
./syncsh call desk tag administrator
./syncsh settings sessions 10000

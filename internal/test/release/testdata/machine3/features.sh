# Sourced by make.sh: what machine version 3 added, and the behaviour that version 4 changes.
./syncsh deploy "$here"/machine3/{edges,order,shop}.lua
./syncsh user add ben call:shop.add >ben
SYNCSH_KEY_FILE= SYNCSH_CONNECT=$(cat ben) ./syncsh eval 'shop:add{name = "tea", cents = 250}'
./syncsh eval 'print(pcall(shop.add, shop, {name = "tea", cents = "free"}))'
./syncsh call shop clear || true
./syncsh eval 'shop:overlooked() shop:tag{1, 2}'
./syncsh run "$here/machine3/edges_calls.lua"

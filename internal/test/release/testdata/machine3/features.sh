# Sourced by make.sh: what machine version 3 added, and the behaviour that version 4 changes.
./syncsh deploy "$here"/machine3/*.lua
./syncsh user add ben call:shop.add >ben
SYNCSH_KEY_FILE= SYNCSH_CONNECT=$(cat ben) ./syncsh eval 'shop:add{name = "tea", cents = 250}'
./syncsh eval 'print(pcall(shop.add, shop, {name = "tea", cents = "free"}))'
./syncsh call shop clear || true
./syncsh eval 'shop:overlooked() shop:tag{1, 2}'
./syncsh eval 'edges:run("level") edges:run("string_index") edges:run("callable", 100)
print(pcall(edges.run, edges, "callable", 2000))
print(pcall(edges.fail, edges))
for _, case in ipairs{"record", "list"} do
  edges:run(case, 0) -- release 0.3 needs less stack for a constructor that has run before
  for levels = 990, 1000 do print(case, levels, (pcall(edges.run, edges, case, levels))) end
end'

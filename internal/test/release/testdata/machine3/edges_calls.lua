-- Client code that calls the cases of edges.lua.
edges:run("level") edges:run("string_index") edges:run("callable", 100)
print(pcall(edges.run, edges, "callable", 2000))
print(pcall(edges.fail, edges))
for _, case in ipairs{"record", "list"} do
  edges:run(case, 0) -- release 0.3 needs less stack for a constructor that has run before
  for levels = 990, 1000 do print(case, levels, (pcall(edges.run, edges, case, levels))) end
end

local Quitter = object("quitter", {version = 2, stepwise = true})

function Quitter:migrate(from, cursor)
  if not cursor then return "second step" end
  return nil, "gave up"
end

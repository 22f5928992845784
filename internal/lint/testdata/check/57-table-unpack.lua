local X = object "x"
function X.replicated:m()
  return table.unpack({1})
end

local X = object "x"
function X.replicated:m(a)
  io.stderr:write(a)
end

local X = object "x"
function X.replicated:m()
  self.a += 1
end

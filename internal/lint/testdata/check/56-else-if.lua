local X = object "x"
function X.replicated:m()
  if self.a then return 1
  else if self.b then return 2 end
end

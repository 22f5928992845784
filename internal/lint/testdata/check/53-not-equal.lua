local X = object "x"
function X.replicated:m()
  if self.a != 2 then return 1 end
end

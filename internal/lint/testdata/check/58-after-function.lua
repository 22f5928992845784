local X = object "x"
function X.replicated:m()
  after(1, function() self.a = 1 end)
end

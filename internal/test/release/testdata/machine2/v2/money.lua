return {cents = function(n) assert(n ~= 2, "a bug") return n * 100 end}

local S = object "stuck"
function S:init() self.rows = {1, 2, 3} end

local B = object("bonus", {version = 2})
function B:migrate() accounts:pay("ann", 500) end -- reaches the object in mid-migration

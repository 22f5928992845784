-- Faults of machine version 1.
probe:trade("stock")                           -- the lock's timer binds to probe
probe:decode("[76561198000000001]")            -- rounded
probe:arm(0, "raise", "a timer that fails")    -- forgotten
probe:features()
object("gone", "probe"):arm(9e8, "note", "of a dropped object")
kv:swap("record", {cap = 1}, {cap = 2})        -- never matches
scheduler:set("report", 86400, {to = "anna"})    -- moves the due time
sleep(0.5)

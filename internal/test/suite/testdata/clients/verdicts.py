"""Tests the built-in methods that grant or refuse something with a plain "if". Prints "ok"."""

import syncsh

with syncsh.LocalNode("lock", "ratelimiter") as cluster:
    lock = syncsh.Lock(cluster)
    assert [who for who in ("ann", "bob") if lock.try_acquire("door", who, 60)] == ["ann"]
    assert lock.try_acquire("door", "bob", 60) == (None, "ann")

    limiter = syncsh.Ratelimiter(cluster)
    limiter.define("mail", 0.001, 1)
    assert [bool(limiter.allow("mail", "ann")) for _ in range(2)] == [True, False]
print("ok")

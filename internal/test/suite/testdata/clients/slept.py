"""Checks what a jump of each clock does to a lock whose next renewal is far off, and prints "ok"."""

import contextlib
import threading
import time

HOUR = 3600
wall_step = slept = 0
time.time = lambda read=time.time: read() + wall_step + slept
# The client reads the clock that runs while the host sleeps. Waits follow the one that does not.
time.clock_gettime = lambda clock, read=time.clock_gettime: read(clock) + slept

from syncsh import LocalNode, Lock, SyncshError

with LocalNode("lock") as cluster:
    lock = Lock(cluster)
    lost = threading.Event()

    def expires():
        with contextlib.closing(cluster.watch("lock", "held", "door", "expires")) as changes:
            return next(iter(changes))["value"]

    try:
        with lock.hold("door", ttl=HOUR, on_lost=lost.set) as held:
            wall_step = 2 * HOUR
            assert not lost.wait(1.5) and not held.lost

            before = expires()
            slept += HOUR / 2
            while expires() == before:
                time.sleep(0.05)
            assert not held.lost

            slept += 2 * HOUR
            assert held.lost
            lost.wait()
    except SyncshError as e:
        assert e.code == "lock_lost"
assert lost.is_set()
print("ok")

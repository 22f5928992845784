"""Checks what a jump of each clock does to a lock whose next renewal is far off, and prints "ok"."""

import contextlib
import sys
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

    # After the wall clock is set back, a lock's timeout is late by as much in many builds of Python.
    runtime = sys.modules[next(base.__module__ for base in type(held).__mro__ if base.__name__ == "_Lease")]
    runtime._Bell.wait = lambda bell, by=0, wait=runtime._Bell.wait: wait(bell, by + HOUR)
    with lock.hold("door", ttl=8) as held:
        before = expires()
        while expires() == before and not held.lost:
            time.sleep(0.05)
        assert not held.lost
print("ok")

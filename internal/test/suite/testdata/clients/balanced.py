# The Python client of TestLoadBalancer. balancer_test.go describes what it does and prints.
import contextlib
import itertools
import os
import threading
import time
from collections.abc import Callable
from typing import TypeVar

from syncsh import Board, Cluster, Lock, Queue, SyncshError

name = os.environ["NAME"]
ttl = float(os.environ["TTL"])
cluster = Cluster()
board = Board(cluster)
lock = Lock(cluster)
T = TypeVar("T")


def report(kind: str, value: object) -> None:
    os.write(1, f"{kind} {value}\n".encode())


def retry(f: Callable[[], T]) -> T:
    """A helper fails if its first request times out, as it may on a busy host."""
    while True:
        try:
            return f()
        except SyncshError:
            time.sleep(0.2)


def call(n: int) -> None:
    with contextlib.suppress(SyncshError):
        report("calls", board.mark(name, n))
        report("acknowledged", n)


def hold_gate() -> None:
    with lock.hold(f"gate-{name}", ttl=ttl):
        report("lock", 2)
        threading.Event().wait()


def hold() -> None:
    with lock.hold(f"own-{name}", ttl=ttl, on_lost=lambda *_: report("lost", "own")):
        report("lock", 1)
        retry(hold_gate)


def work() -> None:
    Queue(cluster, f"jobs_{name}").consume(ttl).run(lambda job: report("worker", job.value))


live = retry(board.live.current)
live.on_change(lambda phase: report("live", phase))
report("live", retry(lambda: live.value))
for task in hold, work:
    threading.Thread(target=retry, args=[task]).start()
for number in itertools.count(1):
    call(number)
    time.sleep(0.2)

"""The application of TestAppServers. Like most, it sets up its client at import, which may be before the server forks.

A request fails if it sees something wrong. The test compares the records with what the cluster has stored.
"""

import os

if os.environ.get("PATCH_FIRST"):
    from gevent import monkey

    monkey.patch_all()

import itertools
import random
import signal
import sys
import threading
import time
import traceback

from syncsh import Books, Cluster, Lock, SyncshError

NAME, TIMEOUT = os.environ["NAME"], 60
LOGIN, NODES = os.environ.get("LOGIN", ""), os.environ["NODES"]
records = os.open(f"{NAME}.records", os.O_WRONLY | os.O_CREAT | os.O_APPEND)

cluster = Cluster(LOGIN + NODES, TIMEOUT)
books, lock = Books(cluster, NAME), Lock(cluster)
totals = cluster.mirror(NAME, "totals", max_staleness=TIMEOUT)
stored = cluster.mirror(NAME, "stored", max_staleness=None)
summary = Books(cluster.acting_as("ann"), NAME).live.summary(max_staleness=TIMEOUT)
events, event_readers, last_event = cluster.events(NAME), [], None

# No request uses this mirror or its client, so only the fork can restart it.
followed = {"up": 0}
Cluster(LOGIN + NODES, TIMEOUT).mirror(NAME, "totals", max_staleness=TIMEOUT).on_change(followed.update)

# Its first address never responds, so these calls are still unfinished when a worker is recycled.
slow_books = Books(Cluster(LOGIN + os.environ["SILENT"] + "," + NODES, TIMEOUT), NAME)


def record(kind, subject):
    os.write(records, f"{kind} {subject}\n".encode())


def add(id):
    n = books.add(NAME, id)
    record("acknowledged", id)
    return n


def uses_gevent():
    return "gevent.monkey" in sys.modules and sys.modules["gevent.monkey"].is_module_patched("threading")


def can_interrupt():
    return uses_gevent() or threading.current_thread() is threading.main_thread()


def interrupt(work):
    """Repeats work() until a request's time limit interrupts it."""
    seconds, expired = random.uniform(0.001, 0.03), []

    def expire(*_):
        expired.append(True)
        raise TimeoutError("the request took too long")

    if uses_gevent():
        import gevent

        with gevent.Timeout(seconds, False):
            while True:
                work()
    else:
        signal.signal(signal.SIGALRM, expire)
        try:
            signal.setitimer(signal.ITIMER_REAL, seconds)
            while not expired:
                work()
        except Exception:
            if not expired:
                raise
    record("interrupted", os.getpid())


def check_mirrors(id, n):
    value = totals.value
    assert value["up"] + value["down"] == 0, f"half a call: {value}"
    assert value["up"] >= n and id in stored.value, f"the mirrors lack write {n}: {value}"
    assert totals.value["up"] >= value["up"], "the mirror went backwards"
    assert summary.value["up"] >= n and summary.value["user"] == "ann", f"the live query lacks write {n}: {summary.value}"
    by = time.monotonic() + TIMEOUT
    while followed["up"] < n:
        assert time.monotonic() < by, f"on_change has reported {followed['up']}, not {n}"
        time.sleep(0.01)


def read_event(may_skip=0):
    global last_event
    (n,) = next(events)["values"]
    assert last_event is None or 1 <= n - last_event <= 1 + may_skip, f"event {n} follows {last_event}"
    last_event = n


def check_events(id):
    """One request at a time reads the subscription, is interrupted while it waits for more, and reads on."""
    event_readers.append(id)
    try:
        if event_readers != [id]:
            return
        n = add(f"{id}.before")
        while (last_event or 0) < n:
            read_event()
        if can_interrupt():
            interrupt(read_event)
            add(f"{id}.after")
            read_event(may_skip=1)  # the exception may have come between next() and the assignment
    finally:
        event_readers.remove(id)


def use_lock():
    assert not lock.try_acquire("taken", "app", 60), "a failed try_acquire is true"
    try:
        with lock.hold(NAME, ttl=4, wait=0.2) as held:
            alone = books.guarded(held.token) and books.guarded(held.token)
    except SyncshError as e:
        if e.code not in ("locked", "lock_lost"):
            raise
    else:
        assert alone, "two requests held the lock"
        record("held", os.getpid())


def handle(id):
    """Returns "ok", or what went wrong."""
    try:
        record("worker", os.getpid())
        check_mirrors(id, add(id))
        check_events(id)
        use_lock()
        if can_interrupt():
            more = itertools.count()
            interrupt(use_lock if random.random() < 0.2 else lambda: add(f"{id}.{next(more)}"))
        slow_books.submit.add(NAME, f"{id}.submitted")
        record("submitted", f"{id}.submitted")
    except Exception:  # noqa: BLE001 (the test reports it)
        return traceback.format_exc()
    return "ok"


def application(environ, start_response):
    text = handle(environ["PATH_INFO"][1:]).encode()
    start_response("200 OK", [("Content-Length", str(len(text)))])
    return [text]

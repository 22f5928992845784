"""Checks which mistakes raise an error, get a warning or are tolerated, and prints "ok"."""

import asyncio
import contextlib
import io
import logging
import os
import queue
import signal
import threading
import warnings
from datetime import timedelta

from syncsh import AsyncLock, Cluster, Kv, LocalNode, Lock, Queue, SyncshError

logged = queue.SimpleQueue()
logging.getLogger("syncsh").addFilter(lambda record: logged.put(record.getMessage()))
warned = threading.Event()


class Stderr(io.StringIO):
    def write(self, text):
        if "@private has no effect" in text:
            warned.set()
        return len(text)


async def lose_lock(cluster):
    """Checks that an `async def` runs in the loop of the `async with` block."""
    loop = asyncio.get_running_loop()
    ran_in = loop.create_future()

    async def on_lost():
        ran_in.set_result(asyncio.get_running_loop())

    with contextlib.suppress(SyncshError):
        async with AsyncLock(cluster).hold("front", ttl=4, on_lost=on_lost) as held:
            await AsyncLock(cluster).release("front", held.owner)
            await loop.create_future()
    assert await ran_in is loop


def expect(want):
    got = logged.get()
    assert want in got and logged.empty(), (got, want)


with contextlib.redirect_stderr(Stderr()):
    cluster = LocalNode("ignored.lua", "counter", "kv", "lock", "queue")
    warned.wait()

with cluster:
    with Kv(cluster).live.get("none", {"max_staleness": 5}), cluster.mirror("counter", "get"):
        assert logged.empty()
    with Lock(cluster, "door").hold("front"):
        pass
    expect("door:release failed")
    with contextlib.suppress(SyncshError), Lock(cluster, "gate").hold("front", ttl=4):
        expect("gate:prolong failed")
    with next(iter(Queue(cluster, "jobs").consume())) as job:
        pass
    expect("jobs:ack failed")
    job.fail()
    assert "fail() has no effect after" in logged.get_nowait()
    Queue(cluster).put("a")
    with next(iter(Queue(cluster).consume())) as job:
        Queue(cluster).release(job.receipt)
    assert job.lost and "queue:ack came after" in logged.get_nowait()
    with cluster.mirror("counter", max_staleness=None) as mirror:
        with contextlib.suppress(AttributeError):
            mirror.value = "local"
        assert mirror.value != "local"
    try:
        cluster.events("t", print)
    except TypeError as error:
        assert "takes no callback" in str(error)
    else:
        raise AssertionError("events accepted a callback")
    cluster.create("gone", "kv")
    try:
        cluster.watch("gone", "data", 2**60 + 1)
        raise AssertionError("an inexact key was accepted")
    except ValueError:
        pass
    with cluster.mirror("gone") as mirror:
        mirror.on_change(print)
        cluster.drop("gone")
        expect("the mirror of gone has failed: not_found")
    guard = Lock(cluster, "door").hold("front")
    warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
    if (child := os.fork()) == 0:
        del guard
        os._exit(0 if logged.empty() else 1)
    del guard  # it may be meant for a child
    assert os.waitpid(child, 0)[1] == 0 and logged.empty()
    Lock(cluster, "door").hold("front")
    expect("hold() took no lock")
    asyncio.run(lose_lock(cluster))
with LocalNode("counter", on_exit="restart", timeout=timedelta(minutes=2), start_timeout=timedelta(hours=1)) as cluster:
    assert cluster.timeout == 120
    with Cluster(cluster.address, timeout=None) as other:
        assert other.timeout == 10
        assert other.call("counter", "inc") == 1
    with Cluster(f"{cluster.address},127.0.0.1:740o,[::1]:7400,db") as other:
        assert other.call("counter", "inc") == 2
exits = queue.SimpleQueue()


async def on_exit(error):
    exits.put(error)


with LocalNode("counter", on_exit=on_exit) as cluster:
    os.kill(cluster.pid, signal.SIGTERM)
    assert "has ended" in str(exits.get())
for name, value in ("data", False), ("data", 0), ("data", ["a"]), ("data", b"a"), ("name", True), ("backup_to", False), ("start_timeout", "5s"), ("timeout", "5s"):
    try:
        LocalNode(program="absent", **{name: value})
    except TypeError as e:
        assert name in str(e), e
assert Cluster(timeout=timedelta(milliseconds=1500)).timeout == 1.5
assert Cluster(timeout="2.5").timeout == 2.5
for value in "5s", "", (3, 5), {"seconds": 5}:
    with contextlib.suppress(TypeError):
        Cluster(timeout=value)
        raise AssertionError(f"{value!r} was accepted as a timeout")
with contextlib.suppress(RuntimeError):  # the options are valid, but there is no such program
    LocalNode(program="absent", observer=False, join=["a:1"], expect=3)
print("ok")

"""Checks that calls without effect are reported, and prints "ok"."""

import asyncio
import contextlib
import io
import logging
import os
import queue
import signal
import threading
import warnings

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
    with cluster.live("counter", "get", 1):  # the first result may arrive before the response that has the warning
        expect("counter:get: argument #1 has no parameter")
    with Kv(cluster).live.get("none", {"max_staleness": 5}):
        assert "argument #2 of kv:get looks like options" in logged.get_nowait()
    with cluster.mirror("counter", "get"):  # as with live, the warning may arrive after the value
        expect("counter.get is a method")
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
    with contextlib.suppress(OSError), next(iter(Queue(cluster, "jobs").consume())) as job:
        job.fail(30)
        raise OSError
    job.fail()
    assert logged.empty()
    job.fail(60)
    assert "fail() ignores its delay" in logged.get_nowait()
    with job:
        assert "a second `with job:` has no effect" in logged.get_nowait()
    Queue(cluster).put("a")
    with next(iter(Queue(cluster).consume())) as job:
        Queue(cluster).release(job.receipt)
    assert job.lost and "queue:ack came after" in logged.get_nowait()

    def generator(*_):
        yield

    with cluster.mirror("counter") as mirror:
        mirror.on_change(generator)
        assert "on_change never runs" in logged.get_nowait()
        mirror.max_staleness = 5
        assert "max_staleness has no effect" in logged.get_nowait()
        mirror.on_change = print
        assert "on_change has no effect" in logged.get_nowait()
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
    with cluster.acting_as("ann") as view:
        view.call("counter", "inc")
        cluster.call("counter", "inc")
    with cluster.acting_as("ann"):
        pass
    assert logged.empty()
    with cluster.acting_as("ann"):
        cluster.call("counter", "inc")
    expect("does not affect calls on cluster")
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
    with Lock(cluster, "door").hold("front", on_lost=generator):
        assert "on_lost never runs" in logged.get_nowait()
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
    Queue(cluster, "jobs").consume(print)
    expect("consume() took no jobs")
with LocalNode("counter", on_exit="restart") as cluster:
    with Cluster(cluster.address, timeout="5") as other:
        expect("timeout is ignored")
        assert other.call("counter", "inc") == 1
    with Cluster(f"{cluster.address},127.0.0.1:740o,[::1]:7400,db") as other:
        expect("address 2 of the target has an invalid port")
        assert other.call("counter", "inc") == 2
exits = queue.SimpleQueue()


async def on_exit(error):
    exits.put(error)


with LocalNode("counter", on_exit=on_exit) as cluster:
    os.kill(cluster.pid, signal.SIGTERM)
    assert "has ended" in str(exits.get())
for name, value in ("data", False), ("data", 0), ("data", ["a"]), ("data", b"a"), ("name", True), ("backup_to", False), ("start_timeout", "5s"):
    try:
        LocalNode(program="absent", **{name: value})
    except TypeError as e:
        assert name in str(e), e
with contextlib.suppress(RuntimeError):  # the options are valid, but there is no such program
    LocalNode(program="absent", observer=False, join=["a:1"], expect=3)
print("ok")

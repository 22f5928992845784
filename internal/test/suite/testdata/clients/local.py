"""Checks mirrors, futures and helpers against a LocalNode, and prints "ok"."""

import asyncio
import copy
import os
import queue
import signal
import threading
import time
import warnings

from syncsh import AsyncQueue, AsyncWorld, Counter, LocalNode, Queue, SyncshError, World

warnings.simplefilter("ignore", DeprecationWarning)  # of fork() with threads


def code(function, *args):
    try:
        function(*args)
    except SyncshError as e:
        return e.code


def eventually(condition):
    while not condition():
        time.sleep(0.01)


def plain(v):
    """An empty table has no form of its own."""
    if isinstance(v, dict):
        return {k: plain(x) for k, x in v.items()} or []
    return [plain(x) for x in v] if isinstance(v, list) else v


def values_follow_writes_and_never_change(max_staleness):
    kept = []
    with cluster.mirror("world", "root", max_staleness=max_staleness) as m:
        for i in range(300):
            world.stir()
            assert plain(m.value) == plain(world.get()), (m.value, world.get())
            if i % 3 == 0:  # otherwise tables change in place
                part = m.value if i % 2 else next(iter(m.value.values() if isinstance(m.value, dict) else m.value), None)
                kept.append((part, copy.deepcopy(part)))
        before = m.index
        Counter(cluster).inc()
        assert m.snapshot()[1] > before
    assert all(part == was for part, was in kept)
    assert code(m.snapshot) == code(lambda: m.value) == "closed"


def readers_see_whole_calls():
    with cluster.mirror("world", "pair", max_staleness=None) as m:
        seen = queue.Queue()
        m.on_change(lambda pair: (Counter(cluster).inc(), seen.put(pair["b"])))
        moves = [world.submit.move() for _ in range(500)]
        while not moves[-1].done():
            pair = m.value
            assert pair["a"] + pair["b"] == 100
        assert [f.result() for f in moves] == list(range(1, 501)) and m.value["b"] == 500
        while seen.get() != 500:
            pass
        if os.fork() == 0:
            os._exit(world.move() != m.value["b"])
        assert os.wait()[1] == 0


def large_tables_load_in_pages():
    world.fill(8000)
    with cluster.mirror("world") as m:
        big = m.value["big"]
        assert big["list"] == [f"value number {i}" for i in range(1, 8001)]
        assert len(big["names"]) == len(big["ids"]) == 8000 and big["ids"][16000] == "value number 8000"


def a_mirror_reports_staleness_and_drops():
    cluster.create("mine", "counter")
    with cluster.mirror("mine", "value", max_staleness=0.5) as m:
        errors = queue.Queue()
        m.on_change(lambda _: None, errors.put)
        cluster._node.send_signal(signal.SIGSTOP)
        try:
            eventually(lambda: code(m.snapshot) == "stale")
            assert m.age >= 0.5
        finally:
            cluster._node.send_signal(signal.SIGCONT)
        eventually(lambda: code(m.snapshot) is None)
        cluster.drop("mine")
        assert errors.get().code == code(m.snapshot) == "not_found"
    assert code(cluster.mirror, "mine") == "not_found"


def subscriptions_start_where_they_should():
    with cluster.mirror("world", "pair", "b") as m:
        moved, index = m.snapshot()
    world.move()
    events = cluster.events("moved")
    world.move()
    assert next(events)["values"] == [moved + 2]
    assert next(cluster.events("moved", from_index=index))["values"] == [moved + 1]


def errors_have_an_index_and_a_traceback():
    e = world.submit.fail().exception()
    assert "local.lua" in e.traceback, vars(e)


def a_job_fails_with_a_delay():
    jobs = Queue(cluster)
    jobs.put("hook")
    for job in jobs.consume(timeout=0):
        with job:
            job.fail(3600)
    assert not job.lost and jobs.qsize() == (0, 1, 0)


async def asyncio_forms():
    async with cluster.mirror("world", "pair", "b") as m:
        assert await AsyncWorld(cluster).move() == m.value
        last = m.value + 2
        async for b in m:
            if b == last:
                break
            await AsyncWorld(cluster).move()

    await cluster.acreate("once", "queue")
    jobs = AsyncQueue(cluster, "once")
    await jobs.configure({"tries": 1})
    await jobs.put("unseen")
    cluster._node.send_signal(signal.SIGSTOP)
    await asyncio.to_thread(os.waitpid, cluster._node.pid, os.WUNTRACED)  # until it has stopped, it could answer
    consumer = asyncio.ensure_future(jobs.consume().__aiter__().__anext__())
    while not any(call.in_flight for call in cluster._sender("write")._callers.copy()):
        await asyncio.sleep(0.01)
    consumer.cancel()
    await asyncio.wait([consumer])
    cluster._node.send_signal(signal.SIGCONT)
    async for job in jobs.consume():
        async with job:
            assert (job.value, job.tries) == ("unseen", 1)
        break


with LocalNode("local.lua", "counter", "queue", timeout=120) as cluster:
    world = World(cluster)
    values_follow_writes_and_never_change(10)
    values_follow_writes_and_never_change(None)
    readers_see_whole_calls()
    large_tables_load_in_pages()
    a_mirror_reports_staleness_and_drops()
    subscriptions_start_where_they_should()
    errors_have_an_index_and_a_traceback()
    a_job_fails_with_a_delay()
    asyncio.run(asyncio_forms())
    unclosed = cluster.mirror("counter"), cluster.events("moved")
assert cluster._node.returncode == 0
eventually(lambda: threading.active_count() == 1)
try:
    LocalNode("missing.lua")
except RuntimeError as e:
    assert "missing.lua" in str(e)
    print("ok")

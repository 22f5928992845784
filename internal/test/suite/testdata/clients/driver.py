"""Executes the commands of scenarios_test.go, one JSON array per line; with an argument, through asyncio."""

import asyncio
import json
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from syncsh import AsyncKv, AsyncLock, AsyncQueue, Cluster, Kv, Lock, Queue, SyncshError


def say(text):
    print(text, flush=True)


def scalar(rng, lossy):
    choices = [
        rng.random() < 0.5,
        rng.randrange(-5, 5),
        rng.uniform(-1, 1) * 10.0 ** rng.randrange(-300, 300),
        rng.randrange(2**53) << rng.randrange(30),
        rng.choice([float("inf"), "", "1", "$map", "$bytes", 'é/"\\\n\u2028\0😀']),
        b"\xff" + rng.randbytes(3),
    ]
    if rng.random() < 0.05:
        lossy.append(rng.choice([None, 2**53 + 1, 76561198000000020, b"text", {1}, "\ud800", 1j]))
        return lossy[-1]
    return rng.choice(choices)


def value(rng, lossy, depth=0):
    """A random value. Appends to lossy what can't come back equal."""
    n, kind = rng.randrange(4), rng.randrange(6 if depth < 3 else 2)
    if kind < 2 and depth > 0:
        return scalar(rng, lossy)
    if kind < 3:
        return [value(rng, lossy, depth + 1) for _ in range(n)]
    keys = [range(1, n + 1), rng.sample(["a", "1", "$map", "$number", ""], n), rng.sample([1001, "1001", 0.5, False, b"\xfe", 2**60], n)][kind - 3]
    return {k: value(rng, lossy, depth + 1) for k in keys}


class Blocking:
    def connect(self, target, seconds):
        self.cluster = Cluster(target, timeout=seconds)

    def call(self, *args):
        return self.cluster.call(*args)

    def create(self, name, prototype):
        return self.cluster.create(name, prototype)

    def drop(self, name):
        return self.cluster.drop(name)

    def watch(self, *path):
        self.changes = self.cluster.watch(*path)

    def next(self):
        return next(self.changes).get("value")

    def burst(self, n, size):
        with ThreadPoolExecutor(n) as pool:
            return len(list(pool.map(lambda i: Kv(self.cluster).set(f"burst{i}", "x" * size), range(n))))

    def store(self, object, v):
        kv = Kv(self.cluster, object)
        kv.set("v", v)
        return kv.get("v")

    def roundtrip(self, object, seed, n):
        rng = random.Random(seed)
        for _ in range(n):
            lossy = []
            v = value(rng, lossy)
            try:
                got = self.store(object, v)
            except (SyncshError, TypeError, ValueError) as e:
                if not lossy:
                    return f"{v!r} was rejected: {e}"
            else:
                if got != v:
                    return f"{v!r} came back as {got!r}"
        return "equal"

    def hold(self, name, ttl, wait, seconds):
        lost = threading.Event()
        with Lock(self.cluster).hold(name, ttl=ttl, wait=wait, on_lost=lost.set) as held:
            say(held.token)
            if lost.wait(seconds):
                say("interrupted")

    def postpone(self, object, delay):
        queue = Queue(self.cluster, object)
        queue.add("first", {"key": "k"})
        queue.add("second", {"key": "k", "replace": True, "delay": delay})
        return [queue.find("k")["state"], queue.list("delayed")[0]["key"], queue.cancel("k")["value"]]

    def expire(self, key, ttl):
        Kv(self.cluster).expire(key, ttl)
        return Kv(self.cluster).ttl(key)[0]

    def consume(self, object, n, ttl, seconds):
        seen = []
        for job in Queue(self.cluster, object).consume(ttl, delay=0.01):
            seen.append(f"{job.value}:{job.tries}")
            try:
                with job:
                    time.sleep(seconds if job.value == "slow" else 0)
                    if seen[-1] == "bad:1":
                        raise KeyError
            except KeyError:
                pass
            if len(seen) == n:
                return seen


class Async(Blocking):
    def __init__(self):
        self.run = asyncio.new_event_loop().run_until_complete

    def call(self, *args):
        return self.run(self.cluster.acall(*args))

    def create(self, name, prototype):
        return self.run(self.cluster.acreate(name, prototype))

    def drop(self, name):
        return self.run(self.cluster.adrop(name))

    def next(self):
        while True:
            try:  # a cancelled read loses nothing
                return self.run(asyncio.wait_for(self.changes.__anext__(), 0.05)).get("value")
            except asyncio.TimeoutError:
                pass

    def burst(self, n, size):
        async def run():
            return len(await asyncio.gather(*(AsyncKv(self.cluster).set(f"burst{i}", "x" * size) for i in range(n))))

        return self.run(run())

    def store(self, object, v):
        kv = AsyncKv(self.cluster, object)
        self.run(kv.set("v", v))
        return self.run(kv.get("v"))

    def hold(self, name, ttl, wait, seconds):
        async def run():
            async with AsyncLock(self.cluster).hold(name, ttl=ttl, wait=wait) as held:
                say(held.token)
                try:
                    await asyncio.sleep(seconds)
                except asyncio.CancelledError:
                    say("interrupted")
                    raise

        return self.run(run())

    def consume(self, object, n, ttl, seconds):
        async def run():
            seen = []
            async for job in AsyncQueue(self.cluster, object).consume(ttl, delay=0.01):
                seen.append(f"{job.value}:{job.tries}")
                try:
                    async with job:
                        await asyncio.sleep(seconds if job.value == "slow" else 0)
                        if seen[-1] == "bad:1":
                            raise KeyError
                except KeyError:
                    pass
                if len(seen) == n:
                    return seen

        return self.run(run())


driver = Async() if sys.argv[1:] else Blocking()
for line in sys.stdin:
    command, *arguments = json.loads(line)
    try:
        say(json.dumps(getattr(driver, command)(*arguments), separators=(",", ":")))
    except SyncshError as error:
        say(f"error {error.code} {json.dumps(error.happened)}")

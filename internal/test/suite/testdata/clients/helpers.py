"""The Python and asyncio drivers of TestHelpers. helpers_test.go describes the workload and the records."""

import asyncio
import contextlib
import itertools
import math
import os
import random
import sys
import threading
import time

from syncsh import AsyncLock, AsyncQueue, Cluster, Lock, Queue, SyncshError

NAME, TTL = os.environ["NAME"], float(os.environ["TTL"])
PACE = float(os.environ["PACE"])
random.seed(os.environ["SEED"])
cluster = Cluster()
numbers = itertools.count(1)
adds = itertools.count(1)
snoozed = set()
PING = f"ping-{NAME}"
USERS = f"{NAME}-a", f"{NAME}-b"
HOLDERS = {
    "shared": lambda waited: random.random() / 5,
    f"long-{NAME}": lambda waited: math.inf,
    f"brief-{NAME}": lambda waited: TTL if waited > 1 else 0,
}


def record(kind, subject, n, text=""):
    os.write(1, f"{time.time():.6f} {kind} {subject} {int(n)} {text}\n".encode())


def stopped():
    return os.path.exists("stop")


@contextlib.contextmanager
def reporting(what):
    began = time.monotonic()
    try:
        yield
    except SyncshError as e:
        if e.code not in ("locked", "lock_lost") and what != "migrating":
            record("outage" if e.status >= 503 or e.code in ("stale", "session") else "error", what, 0, e)
    if what in ("call", "migrating", "wait"):
        record("took", what, (time.monotonic() - began) * 1000)


def holding(lease, held, waited):
    """Yields the pauses of a holder."""
    record("enter", lease, held.token)
    by = time.monotonic() + HOLDERS[lease](waited)
    while time.monotonic() < by and not stopped():
        yield 0.05
        if held.lost:
            break
    record("lost" if held.lost else "leave", lease, held.token)


def working(job):
    """Yields the pauses of a worker."""
    lease, by = f"job-{job.value['n']}", time.monotonic() + job.value["seconds"]
    if "due" in job.value:
        record("due", lease, 0, job.value["due"])
    record("enter", lease, job.receipt, job.tries)
    while time.monotonic() < by and not job.lost:
        yield 0.02


def outcome(job):
    """Records how a job ends, and returns the method to call for that, if any. Raises ValueError if the job fails."""
    lease = f"job-{job.value['n']}"
    if job.lost:
        record("lost", lease, job.receipt)
        return None  # the job must be delivered again nevertheless
    if job.value["fails"] and job.tries == 1:
        record("fail", lease, job.receipt)
        raise ValueError
    if "hopeless" in job.value:
        record("give-up", lease, job.receipt)
        return "give_up", "hopeless"
    if "snooze" in job.value and lease not in snoozed:
        snoozed.add(lease)
        record("snooze", lease, job.receipt)
        return "snooze", job.value["snooze"]
    record("finish", lease, job.receipt)
    return None


def read_pair(mirror):
    confirmed = time.time() - mirror.age
    pair = mirror.value
    record("mirror", "pair", pair["up"], pair["down"])
    record("fresh", "mirror", pair["up"], confirmed)


def read_live(both):
    pair = both.value
    record("live", "pair", pair["up"], pair["down"])


@contextlib.contextmanager
def visiting(user):
    try:
        yield
    except SyncshError:
        record("visit-failed", user, 0)
        raise


@contextlib.contextmanager
def writing():
    """Yields the number of a write, and records its outcome."""
    n = next(numbers)
    try:
        yield n
    except SyncshError as e:
        record("refused" if e.happened is False else "unknown", NAME, n, e)
    else:
        record("wrote", NAME, n)


@contextlib.contextmanager
def adding():
    """Yields the arguments of a call that adds a keyed job, and records its success."""
    i, began = next(adds), time.time()
    value = {"n": f"{NAME}-{i // 3}", "seconds": 0.1, "fails": i % 7 == 0, "due": began + random.random() * PACE}
    key = f"job-{value['n']}"
    yield f"jobs_{NAME}", "add", value, {"key": key, "at": value["due"], "replace": i % 2 == 0}
    record("added", key, 0, began)


def read_visits(user, visits, mine):
    record("visit", user, visits)
    value = mine.value
    record("mine", user, value["visits"], value["user"])


def with_threads(events, ticks, mirrors, live):
    def loop(what, step):
        while not stopped():
            with reporting(what):
                step(what)
            time.sleep(PACE)

    def hold(lease):
        began = time.monotonic()
        held = Lock(cluster).hold(lease, ttl=TTL, wait=2, on_lost=lambda: record("lost", lease, held.token))
        with held:
            for pause in holding(lease, held, time.monotonic() - began):
                time.sleep(pause)

    def wait(_):
        with Lock(cluster).hold("taken", ttl=TTL, wait=1):
            record("error", "wait", 0, "entered")

    def process(job):
        with contextlib.suppress(ValueError), job:
            for pause in working(job):
                time.sleep(pause)
            if call := outcome(job):
                getattr(job, call[0])(call[1])

    def consume(_):
        for job in Queue(cluster).consume(seconds=TTL, delay=0.1, timeout=1):
            process(job)

    def worker(_):
        for job in Queue(cluster, f"jobs_{NAME}").consume(seconds=TTL, delay=0.1):
            if stopped():  # a thread can't be cancelled, so the test adds a job to wake it
                return  # without `with`, so the job's renewals must stop
            process(job)

    def gate(_):
        with Lock(cluster).hold(f"gate-{NAME}", ttl=TTL):
            record("passed", "gate", 0)

    def query(_):
        began = time.time()
        record("fresh", "query", cluster.query("probe", "both")["up"], began)

    def write(_):
        with writing() as n:
            cluster.call("probe", "write", NAME, n)

    def add(_):
        if os.path.exists("adding"):
            with adding() as call:
                cluster.call(*call)

    def ping(_):
        n = next(numbers)
        with contextlib.closing(cluster.events(PING)) as pings:
            cluster.call("probe", "ping", PING, n)
            time.sleep(1)
            if any(event["values"][0] == n for event in pings):
                record("pinged", "-", n)

    def watch():
        with reporting("watch"):
            for change in ticks:
                record("watch", "pair", change["value"])

    def own_write(_):
        written = cluster.call("counter", "inc")
        record("own-write", "counter", mirrors[1].value, written)

    def visit(user):
        with visiting(user):
            visits = cluster.acting_as(user).call("probe", "visit")
        read_visits(user, visits, live[user])

    def follow():
        time.sleep(1)  # the position was fixed before
        with reporting("events"):
            for event in events:
                record("event", "tick", event["values"][0])

    steps = dict.fromkeys(HOLDERS, hold)
    steps.update(wait=wait, consume=consume, call=lambda _: cluster.call("counter", "inc"), migrating=lambda _: cluster.call("rows", "add"))
    steps.update(worker=worker, gate=gate, query=query, write=write, add=add, ping=ping)
    if mirrors:
        steps.update({"mirror": lambda _: read_pair(mirrors[0]), "own-write": own_write})
    if live:
        steps.update(dict.fromkeys(USERS, visit), live=lambda _: read_live(live["both"]))
    threads = [threading.Thread(target=loop, args=step) for step in steps.items()]
    threads += [threading.Thread(target=follow), threading.Thread(target=watch)]
    for thread in threads:
        thread.start()
    while not stopped():
        time.sleep(0.1)
    events.close()
    ticks.close()
    for thread in threads:
        thread.join()
    return []


async def with_tasks(events, ticks, mirrors, live):
    async def loop(what, step):
        while not stopped():
            with reporting(what):
                await step(what)
            await asyncio.sleep(PACE)

    async def hold(lease):
        began = time.monotonic()
        async with AsyncLock(cluster).hold(lease, ttl=TTL, wait=2) as held:
            try:
                for pause in holding(lease, held, time.monotonic() - began):
                    await asyncio.sleep(pause)
            except asyncio.CancelledError:
                record("lost", lease, held.token)
                raise

    async def wait(_):
        async with AsyncLock(cluster).hold("taken", ttl=TTL, wait=1):
            record("error", "wait", 0, "entered")

    async def process(job):
        with contextlib.suppress(ValueError):
            async with job:
                for pause in working(job):
                    await asyncio.sleep(pause)
                if call := outcome(job):
                    await getattr(job, "a" + call[0])(call[1])

    async def cancel(task):
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task

    async def consume(_):
        busy = False

        async def work():
            nonlocal busy
            async for job in AsyncQueue(cluster).consume(seconds=TTL, delay=0.1):
                busy = True
                await process(job)
                busy = False

        task = asyncio.create_task(work())
        await asyncio.sleep(random.random())
        while busy and not task.done():
            await asyncio.sleep(0.05)
        await cancel(task)

    async def worker(_):
        async def work():
            async for job in AsyncQueue(cluster, f"jobs_{NAME}").consume(seconds=TTL, delay=0.1):
                await process(job)

        task = asyncio.create_task(work())
        while not stopped() and not task.done():
            await asyncio.sleep(0.2)
        await cancel(task)

    async def gate(_):
        async with AsyncLock(cluster).hold(f"gate-{NAME}", ttl=TTL):
            record("passed", "gate", 0)

    async def query(_):
        began = time.time()
        record("fresh", "query", (await cluster.aquery("probe", "both"))["up"], began)

    async def write(_):
        with writing() as n:
            await cluster.acall("probe", "write", NAME, n)

    async def add(_):
        if os.path.exists("adding"):
            with adding() as call:
                await cluster.acall(*call)

    async def ping(_):
        n = next(numbers)
        with contextlib.closing(cluster.events(PING)) as pings:
            await pings.ready()
            await cluster.acall("probe", "ping", PING, n)
            await asyncio.sleep(1)
            async for event in pings:
                if event["values"][0] == n:
                    record("pinged", "-", n)
                    return

    async def cancelled(_):
        lease, began = f"cancelled-{NAME}{next(numbers)}", time.monotonic()

        async def take():
            async with AsyncLock(cluster).hold(lease, ttl=3600):
                pass

        task = asyncio.create_task(take())
        await asyncio.sleep(random.random() / 10)
        with contextlib.suppress(SyncshError):
            await cancel(task)
        record("cancelled", lease, (time.monotonic() - began) * 1000)

    async def watch():
        with reporting("watch"):
            async for change in ticks:
                record("watch", "pair", change["value"])

    async def mirror(_):
        read_pair(mirrors[0])

    async def own_write(_):
        written = await cluster.acall("counter", "inc")
        record("own-write", "counter", mirrors[1].value, written)

    async def both(_):
        read_live(live["both"])

    async def visit(user):
        with visiting(user):
            visits = await cluster.acting_as(user).acall("probe", "visit")
        read_visits(user, visits, live[user])

    async def follow():
        await asyncio.sleep(1)  # the position was fixed before
        with reporting("events"):
            async for event in events:
                record("event", "tick", event["values"][0])

    steps = dict.fromkeys(HOLDERS, hold)
    steps.update(wait=wait, consume=consume, call=lambda _: cluster.acall("counter", "inc"), migrating=lambda _: cluster.acall("rows", "add"))
    steps.update(worker=worker, gate=gate, query=query, write=write, add=add, ping=ping, cancelled=cancelled)
    if mirrors:
        steps.update({"mirror": mirror, "own-write": own_write})
    if live:
        steps.update(dict.fromkeys(USERS, visit), live=both)
    following = asyncio.gather(follow(), watch())
    await asyncio.gather(*(loop(*step) for step in steps.items()))
    events.close()
    ticks.close()
    await following
    await asyncio.sleep(1)
    return list(asyncio.all_tasks() - {asyncio.current_task()})


def main():
    with contextlib.ExitStack() as stack:
        paths = [("probe", "pair"), ("counter", "value")] if hasattr(cluster, "mirror") else []
        mirrors = [stack.enter_context(cluster.mirror(*path, max_staleness=TTL / 2)) for path in paths]
        live = {}
        if hasattr(cluster, "live"):
            live = {user: stack.enter_context(cluster.acting_as(user).live("probe", "mine", max_staleness=TTL / 2)) for user in USERS}
            live["both"] = stack.enter_context(cluster.live("probe", "both", max_staleness=TTL / 2))
            live["both"].on_change(lambda pair: record("changed", "pair", pair["up"]))
        events = cluster.events("tick")
        subscriptions = events, cluster.watch("probe", "pair", "up"), mirrors, live
        record("ready", "-", 0)
        tasks = asyncio.run(with_tasks(*subscriptions)) if NAME == "asyncio" else with_threads(*subscriptions)
    if hasattr(cluster, "close"):  # earlier releases lack it, and mirrors
        cluster.close()
    by = time.monotonic() + TTL
    while threading.active_count() > 1 and time.monotonic() < by:
        time.sleep(0.05)
    left = tasks + threading.enumerate()[1:]
    if hasattr(cluster, "close"):  # a cancelled wait leaves its line in the background, and may have reconnected for that
        cluster.close()
    record("left", "-", len(left), left)
    sys.stdin.read()  # the test counts connections first


main()

"""A worker for TestWorkerPromises, which describes the protocol."""

import asyncio
import os
import signal
import sys
import time
import traceback
from concurrent.futures import Future, ThreadPoolExecutor

from syncsh import Cluster, Queue, SyncshError

way, name = sys.argv[1:3]
concurrency, seconds, timeout = map(int, sys.argv[3:])
jobs = Queue(Cluster(timeout=timeout), name).consume(seconds, delay=0.01)


def say(line):
    os.write(1, f"{line}\n".encode())


def begin(job):
    say(f"began {job.value} {job.tries}")
    if getattr(job, "key", None) is not None:  # the clients of earlier releases have no key
        say(f"key {job.key}")
    kind = job.value if job.tries == 1 else "succeed"
    if kind == "raise" or job.value == "poison":
        raise ValueError("out of paper")
    return kind


def must_wait(job, kind):
    return kind.startswith("hold") and not os.path.exists(kind) or kind == "lose" and not job.lost


async def await_cancelled_task():
    task = asyncio.create_task(asyncio.sleep(3600))
    task.cancel()
    await task


def work(job):
    kind = begin(job)
    if kind == "timeout":
        Future().result(0.01)
    elif kind == "cancelled":
        asyncio.run(await_cancelled_task())
    elif kind == "postpone":
        job.fail(3600)
    while must_wait(job, kind):
        time.sleep(0.1)
    say(f"ended {job.value} {job.tries}")


async def async_work(job):
    kind = begin(job)
    if kind == "timeout":
        await asyncio.wait_for(asyncio.sleep(3600), 0.01)
    elif kind == "cancelled":
        await await_cancelled_task()
    elif kind == "postpone":
        await job.afail(3600)
    while must_wait(job, kind):
        await asyncio.sleep(0.1)
    say(f"ended {job.value} {job.tries}")


def loop():
    for job in jobs:
        try:
            with job:
                work(job)
        except (Exception, asyncio.CancelledError):  # noqa: BLE001
            traceback.print_exc()


async def async_loop():
    async for job in jobs:
        try:
            async with job:
                await async_work(job)
        except (Exception, asyncio.CancelledError):  # noqa: BLE001
            traceback.print_exc()


def until_stopped(consume):
    while True:
        try:
            return consume()
        except SyncshError as e:
            say(f"error {e.code}")
            time.sleep(0.2)


async def async_until_stopped(consume):
    while True:
        try:
            return await consume()
        except SyncshError as e:
            say(f"error {e.code}")
            await asyncio.sleep(0.2)


async def async_loops():
    await asyncio.gather(*[async_until_stopped(async_loop) for _ in range(concurrency)])


signal.signal(signal.SIGTERM, lambda *_: (jobs.stop(), say("stopping")))
if way == "run":
    until_stopped(lambda: jobs.run(work, concurrency))
elif way == "arun":
    asyncio.run(async_until_stopped(lambda: jobs.arun(async_work, concurrency)))
elif way == "async_for":
    asyncio.run(async_loops())
else:
    with ThreadPoolExecutor(concurrency) as pool:
        for _ in range(concurrency - 1):
            pool.submit(until_stopped, loop)
        until_stopped(loop)

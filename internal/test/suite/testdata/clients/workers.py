"""A worker for TestWorkers. A job N lasts until the counter reaches abs(N).

A negative one first stops the worker and increments the counter.
"""

import asyncio
import sys
import time

from syncsh import AsyncCounter, AsyncQueue, Cluster, Counter, Queue

name, concurrency = sys.argv[1], int(sys.argv[2])
cluster = Cluster()


def work(job):
    if job.value < 0:
        jobs.stop()
        Counter(cluster).inc()
    while Counter(cluster).get() < abs(job.value):
        time.sleep(0.05)


async def async_work(job):
    if job.value < 0:
        jobs.stop()
        await AsyncCounter(cluster).inc()
    while await AsyncCounter(cluster).get() < abs(job.value):
        await asyncio.sleep(0.05)


if sys.argv[3:] == ["asyncio"]:
    jobs = AsyncQueue(cluster, name).consume()
    asyncio.run(jobs.arun(async_work, concurrency=concurrency))
else:
    jobs = Queue(cluster, name).consume()
    jobs.run(work, concurrency=concurrency)
print("stopped")

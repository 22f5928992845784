"""A worker of TestFailingJobs. Each job says how it fails. It prints one line with the runs, and one with its warnings."""

import asyncio
import logging
import os
import threading

from syncsh import AsyncQueue, Cluster, Queue

runs, warnings = [], []
logging.getLogger("syncsh").addFilter(lambda record: warnings.append(record.getMessage().split(",")[0]))
threading.excepthook = lambda _: None


class Declined(Exception):
    pass


def broken(_):
    raise Declined


def choose(job):
    """Returns the job's method to call, with its arguments."""
    runs.append(f"{job.value}{job.tries}")
    if job.value == "raise":
        raise Declined("secret")
    if job.value == "snooze" and runs.count("snooze1") == 3:
        return "give_up", None
    return {
        "fail": ("fail", 0, Declined("secret")),
        "text": ("give_up", "\udcff" + "é" * 10_000_000),
        "snooze": ("snooze", 0),
        "forever": ("snooze", 1e6),
        "end": ("give_up", None),
    }[job.value]


def work(job):
    method, *args = choose(job)
    getattr(job, method)(*args)
    if job.value == "end":
        jobs.stop()


async def awork(job):
    method, *args = choose(job)
    await getattr(job, "a" + method)(*args)
    if job.value == "end":
        jobs.stop()


uses_asyncio = os.environ["QUEUE"].startswith("asyncio")
describe = {"message": str, "broken": broken}.get(os.environ["DESCRIBE"])
queue = (AsyncQueue if uses_asyncio else Queue)(Cluster(timeout=60), os.environ["QUEUE"])
jobs = queue.consume(600, 0, describe=describe)
if uses_asyncio:
    asyncio.run(jobs.arun(awork))
else:
    jobs.run(work)
print(*sorted(runs))
print(*sorted({warning.split(":")[1].split()[0] for warning in warnings}))

"""Checks that those who share the result of hold() are never inside the lock together, and prints "ok"."""

import asyncio
import os
import warnings
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

from syncsh import LocalNode, Lock, Queue, SyncshError


def enter(guard):
    with guard:
        return guard.token


async def aenter(guard):
    async with guard:
        return guard.token


async def share_among_tasks(lock):
    guard = lock.hold("a", wait=5)
    with lock.hold("a"):
        tasks = [asyncio.ensure_future(aenter(guard)) for _ in range(2)]
        done, waiting = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        assert isinstance(done.pop().exception(), RuntimeError)
    assert await waiting.pop()


with LocalNode("lock", "queue") as cluster:
    lock = Lock(cluster)
    guard = lock.hold("a", wait=5)
    with ThreadPoolExecutor() as pool:
        with lock.hold("a"):  # so that the first thread is still in line when the second enters
            done, waiting = wait([pool.submit(enter, guard) for _ in range(2)], return_when=FIRST_COMPLETED)
            assert isinstance(done.pop().exception(), RuntimeError)
        assert waiting.pop().result()
    asyncio.run(share_among_tasks(lock))

    # A forked child is another owner. A block that didn't get the lock may be tried again.
    warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
    guard, (reader, writer) = lock.hold("a", wait=0), os.pipe()
    if (child := os.fork()) == 0:
        os.close(writer)
        os.read(reader, 1)
        try:
            enter(guard)
        except SyncshError as e:
            os._exit(0 if e.code == "locked" else 1)
        os._exit(1)
    with lock.hold("a"):
        try:
            raise AssertionError(enter(guard))
        except SyncshError as e:
            assert e.code == "locked", e
    with guard:
        os.write(writer, b"x")
        assert os.waitpid(child, 0)[1] == 0

    # A child that leaves its parent's blocks ends neither the lock nor the job.
    queue = Queue(cluster)
    queue.put(1)
    with lock.hold("b") as held, next(iter(queue.consume())) as job:
        if (child := os.fork()) != 0:
            os.waitpid(child, 0)
            assert lock.is_acquired("b")[0] == held.owner and queue.qsize()[1] == 1
    if child == 0:
        os._exit(0)
    assert not job.lost and sum(queue.qsize()) == 0
print("ok")

"""How Python's consumers treat jobs that are handed on, put aside or can't run. Each check has a queue with one try."""

import asyncio
import itertools
import os
import signal
import threading
import time
import warnings
from concurrent.futures import ThreadPoolExecutor

from syncsh import Cluster, Queue

SECONDS = 8  # a job is given back in the last tenth, which must outlast a busy machine's delays
cluster = Cluster(timeout=60)


def new_queue(name, jobs):
    cluster.create(name, "queue")
    queue = Queue(cluster, name)
    queue.configure({"tries": 1})
    for value in range(jobs):
        queue.put(value)
    return queue


def eventually(condition):
    while not condition():
        time.sleep(0.05)


def a_slow_pool_gets_every_job_but_not_all_at_once():
    queue, ran, free = new_queue("threads", 40), [], threading.Event()
    jobs = queue.consume(SECONDS)

    def work(job, value):
        with job:
            free.wait()
            ran.append(value)

    def feed():
        with ThreadPoolExecutor(1) as pool:
            for job in jobs:
                pool.submit(work, job, job.value)

    feeder = threading.Thread(target=feed, daemon=True)
    feeder.start()
    time.sleep(1.5 * SECONDS)
    _, reserved, dead = queue.qsize()
    free.set()
    assert reserved < 20 and dead == 0, (reserved, dead)
    eventually(lambda: queue.qsize()[:2] == (0, 0))
    jobs.stop()
    feeder.join()
    assert sorted(ran) == list(range(40)), ran


def so_do_tasks_behind_a_semaphore():
    queue, ran = new_queue("tasks", 40), []
    jobs = queue.consume(SECONDS)

    async def work(job, value, slots):
        async with slots, job:
            ran.append(value)
            if value == 0:
                await asyncio.sleep(1.5 * SECONDS)
                assert queue.qsize()[1] < 20

    async def main():
        slots = asyncio.Semaphore(1)
        tasks = [asyncio.create_task(work(job, job.value, slots)) async for job in jobs]
        await tasks[0]
        await asyncio.gather(*tasks, return_exceptions=True)

    threading.Thread(target=lambda: (eventually(lambda: queue.qsize()[:2] == (0, 0)), jobs.stop()), daemon=True).start()
    asyncio.run(main())
    assert sorted(ran) == list(range(40)), ran


def a_job_that_was_never_looked_at_keeps_its_try():
    queue = new_queue("unseen", 1)
    next(iter(queue.consume(SECONDS)))
    eventually(lambda: queue.qsize()[1] == 0)
    assert queue.qsize() == (1, 0, 0)


def a_job_that_is_tried_without_with_uses_its_try():
    queue = new_queue("outside", 1)
    job = next(iter(queue.consume(SECONDS)))
    assert job.value == 0
    eventually(lambda: queue.qsize()[1] == 0)
    assert queue.qsize() == (0, 0, 1)


def a_loop_that_collects_a_batch_is_not_held_up():
    jobs = iter(new_queue("batch", 10).consume(86400))
    with next(jobs):
        assert len(list(itertools.islice(jobs, 9))) == 9


def run_reports_a_failed_job_and_continues():
    queue, reported = new_queue("failing", 3), []
    threading.excepthook = lambda args: reported.append(args.exc_type)
    queue.consume(timeout=0).run(lambda job: 1 / job.value, concurrency=2)
    threading.excepthook = threading.__excepthook__
    assert (queue.qsize(), reported) == ((0, 0, 1), [ZeroDivisionError])


def run_acknowledges_no_job_whose_function_has_not_run():
    async def later(job):
        pass

    def generator(job):
        yield

    queue = new_queue("lazy", 1)
    warnings.simplefilter("ignore", RuntimeWarning)
    for run in [
        lambda: queue.consume().run(later),
        lambda: queue.consume().run(lambda job: later(job)),
        lambda: queue.consume().run(generator),
        lambda: asyncio.run(queue.consume().arun(generator)),
    ]:
        try:
            run()
        except TypeError:
            assert queue.qsize() == (1, 0, 0)
        else:
            raise AssertionError("no TypeError")


def ctrl_c_lets_the_running_job_finish():
    def work(job):
        os.kill(os.getpid(), signal.SIGINT)
        eventually(lambda: jobs._stopped)

    queue = new_queue("interrupted", 2)
    jobs = queue.consume()
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        jobs.run(work)
    except KeyboardInterrupt:
        assert queue.qsize() == (1, 0, 0)
    else:
        raise AssertionError("no KeyboardInterrupt")


def a_signal_handler_stops_a_waiting_loop():
    jobs = new_queue("signalled", 0).consume()
    signal.signal(signal.SIGALRM, lambda *_: jobs.stop())
    signal.setitimer(signal.ITIMER_REAL, 0.3)
    assert list(jobs) == []


run_reports_a_failed_job_and_continues()
run_acknowledges_no_job_whose_function_has_not_run()
ctrl_c_lets_the_running_job_finish()
a_signal_handler_stops_a_waiting_loop()
with ThreadPoolExecutor(5) as checks:
    for future in [
        checks.submit(a_slow_pool_gets_every_job_but_not_all_at_once),
        checks.submit(so_do_tasks_behind_a_semaphore),
        checks.submit(a_job_that_was_never_looked_at_keeps_its_try),
        checks.submit(a_job_that_is_tried_without_with_uses_its_try),
        checks.submit(a_loop_that_collects_a_batch_is_not_held_up),
    ]:
        future.result()
print("ok")

"""How Python's consumers treat jobs that are handed on, put aside or can't run. Each check has a queue with one try."""

import asyncio
import itertools
import os
import signal
import sys
import threading
import time
import warnings
from concurrent.futures import ThreadPoolExecutor

from syncsh import Cluster, Queue

SECONDS = 24  # a job is given back in the last tenth, which must outlast a busy machine's delays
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


def a_slow_pool_gets_every_job():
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
    dead = queue.qsize()[2]
    free.set()
    assert dead == 0, dead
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
                assert queue.qsize()[2] == 0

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


def a_pool_runs_its_batches_at_the_same_time():
    queue, together, entered = new_queue("batches", 40), threading.Barrier(8), threading.Semaphore(0)
    jobs = iter(queue.consume(86400, timeout=0))

    def work(batch):
        for job in batch:
            with job:
                entered.release()
                together.wait()

    with ThreadPoolExecutor(8) as pool:
        while batch := list(itertools.islice(jobs, 5)):
            pool.submit(work, batch)
            entered.acquire()
    assert queue.qsize() == (0, 0, 0)


def cancelling_arun_cancels_its_jobs_but_a_job_only_itself():
    queue, reported = new_queue("cancelled", 3), []
    jobs = queue.consume()

    async def main():
        async def work(job):
            (asyncio.current_task() if job.value == 0 else worker).cancel()
            await asyncio.sleep(3600)

        worker = asyncio.create_task(jobs.arun(work))
        await asyncio.wait([worker])
        assert worker.cancelled() and queue.qsize() == (1, 0, 2), queue.qsize()
        await jobs.arun(lambda _: jobs.stop())

    usual_hook = threading.excepthook
    threading.excepthook = lambda args: reported.append(args.exc_type)
    asyncio.run(main())
    threading.excepthook = usual_hook
    assert (queue.qsize(), reported) == ((0, 0, 2), [asyncio.CancelledError]), reported


def a_job_can_exit_the_program():
    try:
        new_queue("exiting", 1).consume().run(lambda _: sys.exit(3), concurrency=4)
    except SystemExit as e:
        assert e.code == 3
    else:
        raise AssertionError("no SystemExit")


def run_keeps_its_threads():
    queue, threads = new_queue("trickle", 0), set()
    jobs = queue.consume()
    with ThreadPoolExecutor(1) as pool:
        worker = pool.submit(jobs.run, lambda _: threads.add(threading.current_thread()), 2)
        for value in range(8):
            queue.put(value)
            eventually(lambda: queue.qsize() == (0, 0, 0))
        jobs.stop()
        worker.result()
    assert len(threads) <= 2, threads


def run_reports_a_failed_job_and_continues():
    queue, reported = new_queue("failing", 3), []
    usual_hook = threading.excepthook
    threading.excepthook = lambda args: reported.append(args.exc_type)
    queue.consume(timeout=0).run(lambda job: 1 / job.value, concurrency=2)
    threading.excepthook = usual_hook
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
        eventually(lambda: all(taker().waiter.cancelled for taker in jobs._source.takers._takers))

    queue = new_queue("interrupted", 2)
    jobs = queue.consume()
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        jobs.run(work)
    except KeyboardInterrupt:
        assert queue.qsize() == (1, 0, 0)
    else:
        raise AssertionError("no KeyboardInterrupt")
    jobs.run(lambda _: jobs.stop())
    assert queue.qsize() == (0, 0, 0), "the consumer can run again"


def a_signal_handler_stops_a_waiting_loop():
    jobs = new_queue("signalled", 0).consume()
    signal.signal(signal.SIGALRM, lambda *_: jobs.stop())
    signal.setitimer(signal.ITIMER_REAL, 0.3)
    assert list(jobs) == []


run_reports_a_failed_job_and_continues()
run_acknowledges_no_job_whose_function_has_not_run()
cancelling_arun_cancels_its_jobs_but_a_job_only_itself()
a_job_can_exit_the_program()
run_keeps_its_threads()
ctrl_c_lets_the_running_job_finish()
a_signal_handler_stops_a_waiting_loop()
with ThreadPoolExecutor(6) as checks:
    for future in [
        checks.submit(a_slow_pool_gets_every_job),
        checks.submit(a_pool_runs_its_batches_at_the_same_time),
        checks.submit(so_do_tasks_behind_a_semaphore),
        checks.submit(a_job_that_was_never_looked_at_keeps_its_try),
        checks.submit(a_job_that_is_tried_without_with_uses_its_try),
        checks.submit(a_loop_that_collects_a_batch_is_not_held_up),
    ]:
        future.result()
print("ok")

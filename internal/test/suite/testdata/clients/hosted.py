"""Checks the client against what its process can do to it: forks, signals, closed event loops and suspensions.

It prints the outcome of each check, then "done". Arguments select checks. Nothing here times out: a fault hangs.
"""

import asyncio
import contextlib
import functools
import multiprocessing
import os
import pathlib
import pickle
import queue
import signal
import socket
import subprocess
import sys
import threading
import time
import traceback
import warnings

import syncsh
from syncsh import AsyncQueue, Cluster, Lock, Queue, SyncshError

warnings.simplefilter("ignore", DeprecationWarning)  # of fork() with threads
FOREVER = 3600


def eventually(condition):
    while not condition():
        time.sleep(0.01)


def code(function):
    try:
        function()
    except SyncshError as e:
        return e.code


@contextlib.contextmanager
def paused_node():
    pid = int(os.environ["NODE_PID"])
    os.kill(pid, signal.SIGSTOP)
    try:
        eventually(lambda: all(") T " in stat.read_text() for stat in pathlib.Path(f"/proc/{pid}/task").glob("*/stat")))
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def interrupted(exception):
    """Raises an exception from a signal handler while the block waits in the client, and checks that it comes out."""

    def handler(_, frame):
        if any(caller.f_globals is vars(syncsh) for caller, _ in traceback.walk_stack(frame)):
            raise exception
        signal.setitimer(signal.ITIMER_REAL, 0.05)

    signal.signal(signal.SIGALRM, handler)
    signal.setitimer(signal.ITIMER_REAL, 0.05)
    try:
        yield
    except type(exception) as e:
        assert e is exception
    else:
        raise AssertionError(f"{exception!r} was swallowed")


def in_child(function):
    child = multiprocessing.get_context("fork").Process(target=function)
    child.start()
    return child


def succeeds(child):
    child.join()
    return child.exitcode == 0


def check_a_failed_result_is_false(cluster):
    lock = Lock(cluster)
    assert lock.try_acquire("door", "ann", 600)
    failed = lock.try_acquire("door", "ben", 600)
    assert not failed and failed == (None, "ann") and repr(failed) == "(None, 'ann')"
    assert not pickle.loads(pickle.dumps(failed)) and not lock.submit.try_acquire("door", "ben", 600).result()
    assert Queue(cluster).qsize(), "as in Lua, 0 is true"


def check_an_interrupted_call_raises_and_later_calls_get_their_own_results(cluster):
    for i, exception in enumerate([TimeoutError("timed out"), ValueError(), RuntimeError(), KeyboardInterrupt()]):
        cluster.call("kv", "set", "own", i)
        with paused_node(), interrupted(exception):
            cluster.call("counter", "inc")
        assert cluster.call("kv", "set", "own", -1) == i


def check_a_lone_caller_needs_no_thread_and_follows_its_submitted_calls(cluster):
    before = set(threading.enumerate())
    cluster.call("counter", "set", 0)
    assert cluster.query("counter", "get") == 0 and set(threading.enumerate()) <= before
    for _ in range(200):
        cluster.submit("counter", "inc")
    assert cluster.call("counter", "inc") == 201


def check_the_deadline_covers_a_name_lookup(_):
    lookup, released = socket.getaddrinfo, threading.Event()

    def hang(*_):
        released.wait()
        raise socket.gaierror

    socket.getaddrinfo = hang
    try:
        assert code(lambda: Cluster("localhost:1", timeout=0.1).call("counter", "inc")) == "timeout"
    finally:
        released.set()
        socket.getaddrinfo = lookup


def check_loops_continue_after_an_interrupted_wait(cluster):
    cluster.create("interrupted", "queue")
    events, jobs = cluster.events("acquired"), iter(Queue(cluster, "interrupted").consume())
    for waiting in events, jobs:
        with interrupted(KeyboardInterrupt()):
            next(waiting)
    Lock(cluster).try_acquire("news", "ann", 600)
    Queue(cluster, "interrupted").put("job")
    assert next(events)["values"][0] == "news"
    with next(jobs) as job:
        assert job.value == "job"


def check_an_interrupt_after_any_call_loses_no_event(cluster):
    """Python runs signal handlers when a function starts and after a call. A profiler raises in the same places, one after another."""
    events, lock, seen = cluster.events("acquired"), Lock(cluster), []
    steps = 60

    def interrupt(frame, event, _):
        nonlocal countdown
        if event in ("call", "c_return") and frame.f_code is not read.__code__:
            countdown -= 1
            if countdown < 0:
                raise KeyboardInterrupt

    def read():
        for event in events:
            sys.setprofile(None)
            return event["values"][0]

    for step in range(steps):
        lock.try_acquire(f"step{step}", "ann", 600)
    lock.try_acquire("last step", "ann", 600)
    while "last step" not in seen:
        countdown = len(seen)
        with contextlib.suppress(KeyboardInterrupt):
            sys.setprofile(interrupt)
            seen.append(read())
            continue
        seen.append(read())
    assert len(seen) == steps + 1, seen


def check_async_loops_continue_after_a_cancelled_wait(cluster):
    async def main():
        await cluster.acreate("cancelled", "queue")
        values, jobs = (await cluster.mirror("kv", "data", "cancelled")).__aiter__(), AsyncQueue(cluster, "cancelled").consume().__aiter__()
        assert await values.__anext__() is None
        for waiting in values, jobs:
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(waiting.__anext__(), 0.05)
        await cluster.acall("kv", "set", "cancelled", 1)
        await cluster.acall("cancelled", "put", "job")
        assert await values.__anext__() == 1
        async with await jobs.__anext__() as job:
            assert job.value == "job"

    asyncio.run(main())


def check_a_lock_is_released_if_hold_is_interrupted(cluster):
    spawn = syncsh._spawn

    def spawn_then_interrupt(function, *args):
        thread = spawn(function, *args)
        if "_keep" in function.__qualname__:
            raise KeyboardInterrupt
        return thread

    syncsh._spawn = spawn_then_interrupt
    try:
        with contextlib.suppress(KeyboardInterrupt), Lock(cluster).hold("interrupted", ttl=600):
            raise AssertionError("it was not interrupted")
    finally:
        syncsh._spawn = spawn
    assert Lock(cluster).is_acquired("interrupted")[0] is None


def check_a_wait_for_an_event_notices_a_signal_to_another_thread(cluster: Cluster) -> None:
    def is_waiting() -> bool:
        return sys._current_frames()[threading.main_thread().ident].f_code is syncsh._Reading.wait.__code__

    def signal_itself() -> None:
        eventually(is_waiting)
        time.sleep(0.2)
        signal.pthread_kill(threading.get_ident(), signal.SIGUSR1)

    signal.signal(signal.SIGUSR1, signal.default_int_handler)
    events = cluster.events("quiet")
    with contextlib.suppress(KeyboardInterrupt):
        threading.Thread(target=signal_itself).start()
        raise AssertionError(next(events))


def check_a_descendant_with_the_same_pid_is_another_process(cluster: Cluster) -> None:
    """A daemon's workers may get the pid of the process that started it. Here, os.getpid pretends that they have."""
    pid = os.getpid()
    cluster.call("counter", "set", 0)
    mirror = cluster.mirror("kv", "data", "reused", max_staleness=None)

    def work(count: int) -> None:
        os.getpid = lambda: pid
        assert cluster.call("counter", "inc") == count
        cluster.submit("kv", "set", "reused", count).result()
        assert mirror.value == count
        held.__exit__(None)

    def daemon() -> None:
        for count in 1, 2:
            assert succeeds(in_child(functools.partial(work, count)))

    with Lock(cluster).hold("ancestor's", ttl=600) as held:
        assert succeeds(in_child(daemon))
        assert Lock(cluster).is_acquired(held.name)
    assert cluster.call("counter", "inc") == 3


def check_a_fork_hook_without_a_fork_changes_nothing(cluster: Cluster) -> None:
    """uWSGI calls its hook in that way."""
    with Lock(cluster).hold("unforked", ttl=600) as held:
        syncsh._announce_fork()
    assert not Lock(cluster).is_acquired(held.name)


def check_a_child_finishes_its_submitted_calls(cluster):
    before = cluster.query("counter", "get")
    assert succeeds(in_child(lambda: [cluster.submit("counter", "inc") for _ in range(200)]))
    assert cluster.query("counter", "get") == before + 200


def check_a_child_finishes_the_calls_of_a_thread_that_outlives_its_target(cluster):
    def submit():
        eventually(lambda: not threading.main_thread().is_alive())
        for _ in range(2):
            cluster.submit("counter", "inc").result()
            for _ in range(99):
                cluster.submit("counter", "inc")

    before = cluster.query("counter", "get")
    assert succeeds(in_child(lambda: threading.Thread(target=submit).start()))
    assert cluster.query("counter", "get") == before + 200


def submit_in_a_pool(count):
    for _ in range(count):
        client.submit("counter", "inc")


def check_a_pool_finishes_the_submitted_calls_of_its_tasks(cluster):
    before = cluster.query("counter", "get")
    with multiprocessing.get_context("fork").Pool(2) as pool:
        pool.map(submit_in_a_pool, [500] * 4)
    assert cluster.query("counter", "get") == before + 2000


FORK_UNDER_GEVENT = """
from gevent import monkey; monkey.patch_all()
import gevent, os, syncsh, threading
mirror = syncsh.Cluster(timeout=3600).mirror("counter", "value")
inherited = [thread for thread in threading.enumerate() if thread.name == "syncsh"]
if os.fork() == 0:
    ended = []
    for thread in inherited:
        thread._delete = lambda delete=thread._delete: (ended.append(1), delete())
    while not ended:
        gevent.sleep(0.01)
    gevent.sleep(0.01)
    os._exit(0)
os.wait()
"""

EXIT_AFTER_A_LATE_PATCH = """
import atexit
atexit.register(lambda: print(hub._reader._threads[0].is_alive()))  # it runs after the client's handlers
import syncsh, time
mirror = syncsh.Cluster(timeout=3600).mirror("counter", "value")
from gevent import monkey; monkey.patch_all()
hub = mirror._stream()._hub
old = hub._shared
old.link.stop()  # a real thread now reconnects with gevent's sockets
while hub._shared is old or not any(item.running for item in hub._shared.items.copy().values()):
    time.sleep(0.01)
"""


def run_with_gevent(program):
    """Returns the program's output, or None if gevent is missing."""
    for python in sys.executable, "/usr/bin/python3":
        if os.path.exists(python) and subprocess.run([python, "-c", "import gevent"], capture_output=True, check=False).returncode == 0:
            result = subprocess.run([python, "-c", program], capture_output=True, text=True, check=True)
            assert "Traceback" not in result.stderr, result.stderr
            return result.stdout
    print("skipped: needs gevent", file=sys.stderr)


def check_inherited_greenlets_end_quietly(_):
    run_with_gevent(FORK_UNDER_GEVENT)


def check_real_threads_end_before_a_patched_process_exits(_):
    assert run_with_gevent(EXIT_AFTER_A_LATE_PATCH) in ("False\n", None)


def check_submit_waits_for_room(cluster):
    backlog, syncsh._BACKLOG, futures = getattr(syncsh, "_BACKLOG", 0), 1_000_000, []
    submitter = threading.Thread(target=lambda: [futures.append(cluster.submit("kv", "set", "large", "x" * 300_000)) for _ in range(8)])
    with paused_node():
        submitter.start()
        eventually(lambda: len(futures) >= 3)
        submitter.join(0.1)
        accepted = len(futures)
    submitter.join()
    syncsh._BACKLOG = backlog
    assert accepted == 3 and not any(future.exception() for future in futures)


def check_a_child_has_callbacks_and_subscriptions_of_its_own(cluster):
    seen, events = queue.SimpleQueue(), cluster.events("acquired")
    cluster.mirror("kv", "data", "forked").on_change(seen.put)

    def follow():
        while seen.get() != "changed":  # a child first gets the value that it has loaded
            pass
        assert next(events)["values"][0] == "forked"

    child = in_child(follow)
    cluster.call("kv", "set", "forked", "changed")
    Lock(cluster).try_acquire("forked", "ann", 600)
    follow()
    assert succeeds(child)


def check_a_child_takes_over_the_callbacks_of_an_idle_event_loop(cluster):
    seen, loop = queue.SimpleQueue(), asyncio.new_event_loop()

    async def setup():
        (await cluster.mirror("kv", "data", "idle")).on_change(seen.put)

    def follow():
        while seen.get() != "changed":
            pass

    loop.run_until_complete(setup())
    child = in_child(follow)
    cluster.call("kv", "set", "idle", "changed")
    assert succeeds(child)
    loop.close()


def check_callbacks_outlive_their_event_loop_and_may_be_async(cluster):
    seen = queue.SimpleQueue()

    async def note(value):
        await asyncio.sleep(0)
        seen.put((value, threading.current_thread() is threading.main_thread()))

    async def first():
        mirror = await cluster.mirror("kv", "data", "loops")
        mirror.on_change(note)
        await cluster.acall("kv", "set", "loops", 1)
        while seen.empty():
            await asyncio.sleep(0.01)
        return mirror

    async def second():
        async for value in mirror:
            if value == 2:
                break
            await cluster.acall("kv", "set", "loops", 2)

    mirror = asyncio.run(first())
    asyncio.run(second())
    assert [seen.get(), seen.get()] == [(1, True), (2, False)]


def check_a_late_on_error_is_called(cluster):
    cluster.create("dropped", "counter")
    mirror, errors = cluster.mirror("dropped"), queue.SimpleQueue()
    cluster.drop("dropped")
    eventually(lambda: code(mirror.snapshot) == "not_found")
    mirror.on_change(print, errors.put)
    assert errors.get().code == "not_found"


def check_a_stuck_mirror_does_not_hold_up_calls(cluster):
    async def main():
        mirror = await cluster.mirror("kv", "data", "stuck", max_staleness=None)
        mirror._stream()._link.stop()
        for _ in range(3):
            await cluster.acall("counter", "inc")
        await cluster.acall("kv", "set", "stuck", 1)
        assert code(lambda: mirror.value) == "stale"

    asyncio.run(main())


def check_a_mirror_is_stale_after_a_suspension_and_recovers(cluster):
    """The node is suspended too, so its clock has not counted the time either."""
    mirror, now = cluster.mirror("counter", max_staleness=60), syncsh._now
    syncsh._now = lambda: now() + 600
    assert mirror.age >= 600 or mirror._stream()._dates._began > now()
    eventually(lambda: mirror.age < 60)


checks = {name: check for name, check in globals().items() if name.startswith("check_")}
for name in sys.argv[1:] or checks:
    try:
        with Cluster(timeout=FOREVER) as client:
            checks[name](client)
        print(name, "passed", flush=True)
    except Exception:  # noqa: BLE001 (the test reports it)
        traceback.print_exc()
        print(name, "failed", flush=True)
print("done")

"""A contender of helpertable_test.go. Its argument selects threads or asyncio."""

import asyncio
import atexit
import json
import signal
import sys

import syncsh

HOUR = 3600


def work():
    print("working", flush=True)
    sys.stdin.readline()


def helper(how, prefix):
    cluster = syncsh.Cluster(how["connect"], timeout=60)
    instance = getattr(syncsh, prefix + how["object"].capitalize())(cluster, how["instance"])
    if hasattr(instance, "consume"):
        return instance.consume(HOUR, timeout=how["wait"])
    mode = ["read"] if how["mode"] == "read" else []  # "write" is the default
    return instance.hold("door", *mode, ttl=HOUR, wait=how["wait"])


def contend(how):
    waiting = helper(how, "")
    if isinstance(waiting, syncsh.Consumer):
        waiting = next(iter(waiting), None)
    if waiting is None:
        return "timeout"
    with waiting:
        work()
    return "done"


async def acontend(how):
    asyncio.get_running_loop().add_signal_handler(signal.SIGINT, asyncio.current_task().cancel)
    waiting = helper(how, "Async")
    if isinstance(waiting, syncsh.Consumer):
        async for job in waiting:
            async with job:
                await asyncio.to_thread(work)
            return "done"
        return "timeout"
    async with waiting:
        await asyncio.to_thread(work)
    return "done"


def deliver_every_interrupt():
    """Python can lose a Ctrl-C, which a person would press again.

    It drops an exception that is raised in a finalizer, and overlooks a signal that arrives just
    before it blocks. A tick repeats the first, and reveals the second. It ends no wait by itself.
    """
    dropped = []

    def on_unraisable(event):
        if event.exc_type is KeyboardInterrupt:
            dropped.append(True)
        else:
            sys.__unraisablehook__(event)

    def on_tick(*_):
        if dropped:
            dropped.clear()
            raise KeyboardInterrupt

    sys.unraisablehook = on_unraisable
    signal.signal(signal.SIGINT, signal.default_int_handler)  # the parent may ignore it
    signal.signal(signal.SIGALRM, on_tick)
    signal.setitimer(signal.ITIMER_REAL, 1, 1)
    atexit.register(signal.setitimer, signal.ITIMER_REAL, 0)


if sys.argv[1] == "threads":
    deliver_every_interrupt()
for line in iter(sys.stdin.readline, ""):
    try:
        how = json.loads(line)
        outcome = asyncio.run(acontend(how)) if sys.argv[1] == "asyncio" else contend(how)
    except (KeyboardInterrupt, asyncio.CancelledError):
        outcome = "cancelled"
    except syncsh.SyncshError as e:
        outcome = "timeout" if e.code == "locked" else str(e)
    print(outcome, flush=True)

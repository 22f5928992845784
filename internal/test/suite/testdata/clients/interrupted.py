"""Raises an exception at each point of an operation in turn, as a signal handler may, and checks the client after it.

It prints the outcome of each check, then "done". Arguments select checks.
"""

import contextlib
import itertools
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import Future
from types import FrameType

import syncsh
from syncsh import Cluster, Lock, Queue, SyncshError

PATIENCE = 30
TTL = 3
raised = []  # their tracebacks keep the interrupted frames' variables alive, as an error reporter may


class Interrupted(Exception):
    pass


def raise_at(point, events):
    """Returns a function for settrace or setprofile. Python removes it once it has raised."""
    points = itertools.count()

    def hook(frame, event, function):
        if event == "c_return" and function.__name__ == "__enter__" and frame.f_code is threading.Thread.start.__code__:
            return hook  # since Python 3.14, this would leave the threading module itself locked
        frame.f_trace_opcodes = "opcode" in events
        if event in events and frame.f_globals is not globals() and next(points) == point:
            raised.append(Interrupted())
            raise raised[-1]
        return hook

    return hook


def at_instruction(point):
    sys._getframe().f_trace_opcodes = True  # Python 3.12 needs this before settrace
    sys.settrace(raise_at(point, ["opcode"]))


def at_call(point):
    """Unlike at_instruction, it spares the exit of a built-in lock's `with`, as signals do in most versions."""
    sys.setprofile(raise_at(point, ["call", "return", "c_return"]))


def again_after(builtin):
    """Interrupts a built-in function, and then each point of the cleanup."""

    def arm(point):
        def first(frame, event, function):
            if event == "c_call" and builtin(frame, function):
                sys.settrace(hook := raise_at(point, ["call", "line"]))
                for outer, _ in traceback.walk_stack(frame):
                    if outer.f_code.co_name != "run":  # its `with` has a built-in lock
                        outer.f_trace = hook
                raise Interrupted

        sys.setprofile(first)

    return arm


def interruptions(arm, operation):
    """Runs an operation until it has no further point, and yields after each run."""
    for point in itertools.count():
        before = len(raised)
        try:
            arm(point)
            operation()
        except Interrupted:
            pass
        except RuntimeError as e:  # from the wait of a Condition
            assert isinstance(e.__context__, Interrupted)
        finally:
            sys.settrace(None)
            sys.setprofile(None)
        yield point
        if len(raised) == before:
            assert point > 2, "too few points"
            return


def eventually(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def new(cluster, prototype):
    name = f"{prototype}_{os.urandom(4).hex()}"
    cluster.create(name, prototype)
    return name


def expect_new_calls(cluster, arm, increment):
    """After an interrupted increment, an equal call must run, and return its own result."""
    name = new(cluster, "counter")
    for point in interruptions(arm, lambda: increment(name)):
        before = cluster.query(name, "get")
        got = increment(name)
        assert before < got <= 2 * (point + 1), (point, before, got)


def before_response(_, function):
    return function.__name__ == "recv"


def check_a_call(cluster):
    expect_new_calls(cluster, at_instruction, lambda name: cluster.call(name, "inc"))
    assert not cluster._sender("write")._callers


def check_a_call_that_is_interrupted_twice(cluster):
    expect_new_calls(cluster, again_after(before_response), lambda name: cluster.call(name, "inc"))


def check_a_query_gets_its_own_response(cluster):
    cluster.call("kv", "set", "a", "a")
    cluster.call("kv", "set", "b", "b")
    for arm in again_after(before_response), at_call:
        for point in interruptions(arm, lambda: cluster.query("kv", "get", "a")):
            assert cluster.query("kv", "get", "b") == "b", point


def check_a_call_that_opens_a_session(cluster):
    name = new(cluster, "counter")
    fresh = Cluster(timeout=PATIENCE)
    for point in interruptions(at_call, lambda: fresh.call(name, "inc")):
        assert cluster.query(name, "get") < fresh.call(name, "inc"), point
        fresh.close()


def check_an_idle_session_is_kept_while_a_call_could_still_run(cluster):
    cluster.call("counter", "inc")
    lane = cluster._sender("write")._lane
    session = lane._session
    for point in interruptions(again_after(before_response), lambda: cluster.call("counter", "inc")):
        lane._used_at -= 86400
        cluster.call("counter", "inc")
        assert lane._session == session, point


def check_a_call_in_a_batch(cluster):
    cluster._sender("write")._direct = False  # as under gevent
    expect_new_calls(cluster, at_call, lambda name: cluster.call(name, "inc"))


def check_a_submitted_call(cluster):
    expect_new_calls(cluster, at_call, lambda name: cluster.submit(name, "inc").result(PATIENCE))


def check_close_waits_for_submitted_calls(cluster):
    for point in interruptions(at_call, lambda: cluster.submit("counter", "inc")):
        future = cluster.submit("counter", "inc")
        cluster.close()
        assert future.done(), point


def check_a_mirror_shows_the_next_write(cluster):
    mirror = cluster.mirror("kv", max_staleness=PATIENCE)
    for point in interruptions(at_call, lambda: cluster.call("counter", "inc")):
        cluster.call("kv", "set", "a", f"after {point}")
        assert f"after {point}" in repr(mirror.value)


def check_no_mutex_stays_locked(cluster: Cluster) -> None:
    """In Python 3.9 and 3.14, a signal can skip the exit of a built-in lock's `with`, as at_instruction does."""
    future = cluster.submit("counter", "inc")
    future.result()
    stream = cluster.mirror("counter", max_staleness=None)._stream()
    copy = stream.copy
    hub = stream._hub
    operations = [
        *[future.result, future.exception, future.done, future.running, future.cancel, future.cancelled],
        lambda: future.add_done_callback(id),
        lambda: repr(future),
        copy.latest,
        lambda: copy.read(PATIENCE),
        lambda: copy.want(0),
        lambda: copy.require(0, 0, 0),
        lambda: hub.join(stream),
        lambda: hub.leave(None),
        lambda: copy.end(SyncshError("closed", "by the test", False, 409)),
    ]
    for number, operation in enumerate(operations):
        for point in interruptions(at_instruction, operation):
            assert not any(lock._is_owned() for lock in (future._condition, copy._lock, hub._lock)), (number, point)


def closes_at(point: int, cluster: Cluster, operation: Callable[[Future, syncsh.Mirror], object]) -> bool:
    """Closes a client in an operation, with a call in flight. Returns False if the operation has no such point."""
    mirror = cluster.mirror("counter", max_staleness=None)
    before = cluster.submit("counter", "inc").result()
    cluster._sender("write").hold_until(gate := Future())
    future = cluster.submit("counter", "inc")
    future.add_done_callback(lambda _: mirror._stream().copy.latest())
    points = itertools.count()

    def hook(frame: FrameType, *_: object) -> None:
        if frame.f_globals is not globals() and next(points) == point:
            gate.set_result(None)
            cluster.close()
            assert cluster.query("counter", "get") > before, point

    try:
        sys.setprofile(hook)
        operation(future, mirror)
    except SyncshError as e:
        assert e.code in ("closed", "stale"), e
    finally:
        sys.setprofile(None)
    reached = gate.done()
    if not reached:
        gate.set_result(None)
    future.result(PATIENCE)
    return reached


def check_a_signal_handler_may_close_the_client(cluster: Cluster) -> None:
    for operation in (
        lambda *_: cluster.submit("kv", "set", "a", 1),
        lambda future, _: future.running(),
        lambda _, mirror: mirror.snapshot(),
    ):
        point = 0
        while closes_at(point, cluster, operation):
            point += 1
        assert point > 2, "too few points"


def check_no_lock_is_renewed_after_its_block(cluster):
    lock = Lock(cluster)
    holds = []

    def hold():
        holds.append(lock.hold(f"lock {len(holds)}", ttl=TTL))
        with contextlib.suppress(SyncshError), holds[-1]:  # a busy host may lose it
            pass

    list(interruptions(at_call, hold))
    eventually(lambda: not any(lock.is_acquired(held.name) for held in holds))


def check_a_lock_without_a_with_statement_is_renewed(cluster):
    held = Lock(cluster).hold("stacked", ttl=2 * TTL)
    inspected = held.__exit__  # as by a wrapper
    with contextlib.ExitStack() as stack:
        sent = stack.enter_context(held)._sent
        del inspected
        eventually(lambda: held._sent > sent)


def check_a_job_without_a_with_statement_is_renewed(cluster: Cluster) -> None:
    queue = Queue(cluster, new(cluster, "queue"))
    queue.put("job")
    jobs = iter(queue.consume(2 * TTL))
    job = next(jobs)
    inspected = job.__exit__  # as by a wrapper
    with contextlib.ExitStack() as stack:
        sent = stack.enter_context(job)._reservation._sent
        del inspected
        eventually(lambda: job._reservation._sent > sent)


def check_no_job_is_renewed_after_its_block(cluster):
    queue = Queue(cluster, new(cluster, "queue"))
    jobs = iter(queue.consume(TTL, 0))

    def work():
        with contextlib.suppress(SyncshError), next(jobs):  # a busy host may lose it
            pass

    queue.put("job")
    for _ in interruptions(at_call, work):
        queue.put("job")
    eventually(lambda: not queue.list("reserved"))


def check_a_run_that_has_ended_starts_no_job(cluster):
    queue = Queue(cluster, new(cluster, "queue"))
    started = []
    threads = set(threading.enumerate())

    def waiting(frame, _):
        return frame.f_code.co_name == "wait" and frame.f_back.f_code.co_name == "wait_checking_signals"

    list(interruptions(again_after(waiting), lambda: queue.consume().run(started.append)))
    queue.put("job")

    def has_ended():
        frames = [sys._current_frames().get(thread.ident) for thread in set(threading.enumerate()) - threads]
        return not any(frame.f_code.co_name == "_serve" for top in frames for frame, _ in traceback.walk_stack(top))

    eventually(lambda: started or has_ended())
    assert not started


def check_a_wait_for_a_job_uses_no_try(cluster):
    queue = Queue(cluster, new(cluster, "queue"))
    jobs = iter(queue.consume(3600))
    queue.put("job")
    for _ in interruptions(at_call, lambda: next(jobs)):
        queue.put("job")
    now = syncsh._now
    syncsh._now = lambda: now() + 3600  # a job that nobody has begun is given back at the end of its lease
    eventually(lambda: not queue.list("reserved"))
    assert not any(job["tries"] for job in queue.list("ready"))


sys.unraisablehook = lambda _: None  # Python ignores an exception in a finalizer
checks = {name: check for name, check in globals().items() if name.startswith("check_")}
for name in sys.argv[1:] or checks:
    try:
        checks[name](Cluster(timeout=PATIENCE))
        print(name, "passed", flush=True)
    except Exception:  # noqa: BLE001 (the test reports it)
        traceback.print_exc()
        print(name, "failed", flush=True)
print("done", flush=True)
os._exit(0)

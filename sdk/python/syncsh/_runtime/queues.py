"""Consumers of queues, by the rules in docs/WORKERS.md."""

from __future__ import annotations

import asyncio
import builtins
import contextlib
import functools
import inspect
import math
import os
import threading
import typing
import weakref

from .cluster import Cluster
from .jobs import _OLDER_QUEUE, ReservedJob, _Handoff, _Reservation, _runner
from .notices import _warn_once
from .process import _now
from .threads import _Bell, _report_exception, _spawn
from .values import SyncshError
from .waiter import _Waiter

# The methods that reserve a job. A consumer uses the first that the deployed queue has, and its user may call.
_RESERVE_METHODS = "reserve_or_wait", "reserve_once", "reserve"
_LEAVE = 1  # seconds for leaving the list of idle workers. If that fails, one job starts a little later.


class Consumer:
    """Yields the jobs of a queue to `for` or `async for`, waiting for each, or passes them to a function."""

    def __init__(
        self, cluster: Cluster, object: str, seconds: float = 30, delay: float = 1, timeout: float | None = None
    ):
        self._make_taker = functools.partial(_Taker, cluster, object, seconds, delay, timeout)
        self._takers: set[weakref.ref[_Taker]] = set()
        self._stopped = False

    def __iter__(self) -> typing.Iterator[ReservedJob]:
        return _Jobs(self._new_taker)

    def __aiter__(self) -> typing.AsyncIterator[ReservedJob]:
        return _Jobs(self._new_taker)

    def stop(self) -> None:
        """Ends run(), arun() and every loop over this consumer, once their current jobs have finished.

        It returns at once, and any thread or signal handler may call it.
        """
        self._stopped = True
        for reference in self._takers.copy():
            if taker := reference():
                taker.cancel()

    def run(self, work: typing.Callable[[ReservedJob], object], concurrency: int = 1) -> None:
        """Calls work(job) for each job, on up to `concurrency` threads, until stop().

        A job is acknowledged when work returns. If it raises, the exception goes to threading.excepthook and the
        job is retried. After Ctrl-C, run() waits for the running jobs; a second one ends that wait.
        """
        _check_work("run", work, concurrency)
        if inspect.iscoroutinefunction(work):
            raise TypeError("run() can't take an `async def`: use `await arun()`")
        _Crew(self, work, concurrency).run()

    async def arun(self, work: typing.Callable[[ReservedJob], object], concurrency: int = 1) -> None:
        """run() for asyncio: awaits work(job) in up to `concurrency` tasks. Cancelling it cancels those."""
        _check_work("arun", work, concurrency)
        loops: set[asyncio.Task[None]] = set()
        errors: list[BaseException] = []

        def add_loop() -> None:
            if len(loops) < concurrency:
                task = asyncio.create_task(loop())
                loops.add(task)
                task.add_done_callback(loops.discard)

        async def loop() -> None:
            try:
                async for job in self:
                    add_loop()
                    await _await_work(job, work)
            except Exception as e:  # noqa: BLE001 (arun raises it)
                errors.append(e)
                self.stop()

        add_loop()
        try:
            while loops:
                await asyncio.wait(loops.copy())
        except asyncio.CancelledError:
            for task in loops:
                task.cancel()
            await asyncio.gather(*loops, return_exceptions=True)
            raise
        if errors:
            raise errors[0]

    def _new_taker(self, handoff: _Handoff) -> _Taker:
        taker = self._make_taker(handoff)
        self._takers.add(weakref.ref(taker, self._takers.discard))
        if self._stopped:
            taker.cancel()
        return taker


def _check_work(method: str, work: object, concurrency: object) -> None:
    if not callable(work):
        raise TypeError(f"{method}() takes a function, not a {type(work).__name__}")
    if not isinstance(concurrency, int) or concurrency < 1:
        raise ValueError(f"concurrency must be a positive integer, not {concurrency!r}")


def _is_unstarted(result: object) -> bool:
    """Whether a function has returned its body instead of running it."""
    return inspect.iscoroutine(result) or inspect.isgenerator(result) or inspect.isasyncgen(result)


def _call_work(job: ReservedJob, work: typing.Callable[[ReservedJob], object]) -> None:
    result = None
    try:
        with job:
            result = work(job)
            if _is_unstarted(result):
                job._reservation.give_back()
    except Exception:  # noqa: BLE001 (the job is retried)
        _report_exception()
    if _is_unstarted(result):
        raise TypeError(f"run() needs a function that does the work, but it returned a {type(result).__name__}")


async def _await_work(job: ReservedJob, work: typing.Callable[[ReservedJob], object]) -> None:
    result = None
    try:
        async with job:
            result = work(job)
            if inspect.isawaitable(result):
                result = await result
            if _is_unstarted(result):
                await job._in_thread(job._reservation.give_back)
    except Exception:  # noqa: BLE001 (the job is retried)
        _report_exception()
    if _is_unstarted(result):
        raise TypeError(f"arun() needs a function that does the work, but it returned a {type(result).__name__}")


class _Crew:
    """The threads of Consumer.run. Each is an ordinary loop, so no job is reserved ahead.

    A loop that gets a job adds another, which also replaces those that have timed out.
    """

    def __init__(self, consumer: Consumer, work: typing.Callable[[ReservedJob], object], concurrency: int):
        self._consumer = consumer
        self._work = work
        self._concurrency = concurrency
        self._lock = threading.Lock()  # for the loops alone, since a signal handler may interrupt the caller
        self._loops = 0
        self._errors: list[BaseException] = []
        self._ended = _Bell()

    def run(self) -> None:
        try:
            _spawn(self._loop)
            self._ended.wait()
        except BaseException:
            self._consumer.stop()
            while self._loops:
                self._ended.wait()
            raise
        if self._errors:
            raise self._errors[0]

    def _loop(self, counted: bool = False) -> None:
        if not counted:
            self._loops = 1
        try:
            for job in self._consumer:
                self._add_loop()
                _call_work(job, self._work)
        except BaseException as e:  # noqa: BLE001 (run raises it)
            self._errors.append(e)
            self._consumer.stop()
        with self._lock:
            self._loops -= 1
            if not self._loops:
                self._ended.ring()

    def _add_loop(self) -> None:
        with self._lock, contextlib.suppress(RuntimeError):  # without another thread, the others do the work
            if self._loops < self._concurrency:
                _spawn(self._loop, True)
                self._loops += 1


class _Jobs:
    """One loop over a consumer. Unlike a generator, it continues after a wait has been interrupted."""

    _last: _Reservation | None = None

    def __init__(self, new_taker: typing.Callable[[_Handoff], _Taker]):
        self._handoff = _Handoff()
        self._new_taker = new_taker
        self._taker = new_taker(self._handoff)

    def __iter__(self) -> _Jobs:
        return self

    def __next__(self) -> ReservedJob:
        self.close()
        self._handoff.looper = _runner()
        job = self._taker.take()
        self._last = job._reservation if job else None
        # An error that the wait has outlasted may keep this frame in a cycle. That must not delay __del__, or a job
        # that is left without `with` would stay reserved.
        del self
        if job is None:
            raise builtins.StopIteration
        return job

    def __aiter__(self) -> _Jobs:
        return self

    async def __anext__(self) -> ReservedJob:
        self._handoff.looper = _runner()
        while True:
            self.close()
            if self._taker.waiter.cancelled:  # it may still be giving back a job
                self._taker = self._new_taker(self._handoff)
            taker = self._taker
            try:
                job: ReservedJob | None = await taker.waiter.in_thread(taker.take, _give_back)
            except asyncio.CancelledError:
                taker.cancel()
                raise
            if job is None:
                raise StopAsyncIteration
            # The event loop may have been slow to resume this task.
            if taker.waiter.cancelled:
                await job._in_thread(_give_back, job)
            elif not job.lost:
                self._last = job._reservation
                return job

    def close(self) -> None:
        """Lets the reservation of the last job expire, unless the job is entered."""
        last, self._last = self._last, None
        if last is not None:
            last.put_aside()

    async def aclose(self) -> None:
        self.close()

    __del__ = close


def _give_back(job: ReservedJob | None) -> None:
    if job is not None:
        job._reservation.give_back()


class _Taker:
    """Waits for jobs and reserves them, one at a time."""

    def __init__(
        self, cluster: Cluster, object: str, seconds: float, delay: float, timeout: float | None, handoff: _Handoff
    ):
        self._cluster = cluster
        self._object = object
        self._seconds = seconds
        self._delay = delay
        self._timeout = math.inf if timeout is None else timeout
        self._handoff = handoff
        self.waiter = _Waiter(cluster, [object, "ready_count"], bool, "ready")
        self._method = "reserve_or_wait" if self._timeout > 0 else "reserve_once"
        # Until the queue has been empty, reserve_once will do. A program may start a loop for each job, and would
        # otherwise be refused each time if its queue or its permissions are older.
        self._was_empty = False
        self._key = ""  # makes the queue return the same job again, and names this worker in its list of idle ones
        self._idle = False  # the last attempt found no job
        self._claimed = False  # it may have reserved one
        self._waiting = False  # the queue has listed the key

    def cancel(self) -> None:
        self.waiter.cancel()
        self._handoff.bell.ring()

    def take(self) -> ReservedJob | None:
        self._handoff.wait_for_pool(self._seconds / 10, lambda: self.waiter.cancelled)
        self._key = os.urandom(16).hex()
        self._idle = self._claimed = self._waiting = False
        try:
            reservation = self._wait()
        finally:
            self._leave()
        if reservation is None:
            return None
        if self.waiter.cancelled:
            reservation.give_back()
            return None
        return self._handoff.hand_out(reservation)

    def _wait(self) -> _Reservation | None:
        """Watches this worker's place in the queue's list or, if it has none, the number of ready jobs."""
        by = _now() + self._timeout
        listed = self._method == "reserve_or_wait"

        def attempt() -> _Reservation | bool | None:
            """Returns False if the other watch is needed."""
            return self._attempt() or (None if self._waiting == listed else False)

        while True:
            if listed:
                self.waiter.follow([self._object, "idle", self._key], lambda place: not place, ())
                self.waiter.topic = f"ready-for:{self._key}"
            else:
                self.waiter.follow([self._object, "ready_count"], bool, ())
                self.waiter.topic = "ready"
            result: _Reservation | typing.Literal[False] | None = self.waiter.until(attempt, by - _now(), 5)
            if result is not False:
                return result
            listed = self._waiting

    def _leave(self) -> None:
        """Gives back a job whose response has not arrived, and leaves the list."""
        with contextlib.suppress(SyncshError):
            if self._claimed and self._method != "reserve":
                if unseen := self._reserve("reserve_once", min(self._cluster.timeout, self._seconds)):
                    unseen.give_back()
            elif self._waiting:
                self._cluster._run([self._object, "stop_waiting", self._key], "write", 1, _LEAVE)

    def _attempt(self) -> _Reservation | None:
        """Returns a reservation that was confirmed recently, or None."""
        if self._idle and self._is_idle():
            return None
        method = self._method
        if method == "reserve_or_wait" and not self._was_empty:
            method = "reserve_once"
        while not self.waiter.cancelled:
            self._idle, claimed, self._claimed = False, self._claimed, True
            try:
                reservation = self._reserve(method, self._cluster.timeout)
            except SyncshError as e:
                self._claimed = claimed or e.happened is not False
                if e.code == "happened":  # the response was lost, and was too large for the cluster to keep
                    continue
                if e.code == "budget" and "state quota exceeded" in e.detail:  # not the method's own budget
                    if method == "reserve_or_wait":  # the room may be lacking only for the list
                        method = "reserve_once"
                        continue
                    _warn_once(f"{self._object}: the state quota is full; waiting for room to reserve a job")
                    return None
                if e.code in _OLDER_QUEUE and method != "reserve":
                    method = self._method = _RESERVE_METHODS[_RESERVE_METHODS.index(method) + 1]
                    continue
                raise
            if reservation is not None and method == "reserve" and not reservation._recent():
                reservation._sent = _now()
                if not self._cluster.call(self._object, *reservation.renewal):
                    continue
            if reservation is None and not self._was_empty:
                self._was_empty = True
                if method != self._method:
                    method, self._claimed = self._method, False
                    continue
            if reservation is None or reservation._recent():
                self._idle, self._claimed = reservation is None, False
                return reservation
        return None

    def _is_idle(self) -> bool:
        """Whether an attempt would be in vain. It is a query, so that an idle consumer writes nothing."""
        if not self._waiting:
            return bool(self._cluster._linearizable_query(self._object, "empty"))
        try:
            return bool(self._cluster._linearizable_query(self._object, "is_waiting", self._key))
        except SyncshError as e:
            if e.code not in _OLDER_QUEUE:
                raise
            return False

    def _reserve(self, method: str, timeout: float) -> _Reservation | None:
        sent = _now()
        key = [] if method == "reserve" else [self._key]
        self._waiting = False
        job, waiting = self._cluster._run([self._object, method, *key, self._seconds], "write", 2, timeout)[:2]
        self._waiting = waiting is True
        return _Reservation(self._cluster, self._object, self._seconds, self._delay, sent, job) if job else None


_Consumer = Consumer  # its name before 0.6

"""Consumers of queues, by the rules in docs/CLIENTS.md."""

from __future__ import annotations

import asyncio
import builtins
import contextlib
import functools
import os
import typing
from typing import Any

from .cluster import Cluster
from .leases import _Lease, _warn_of_refusal
from .notices import _warn_once
from .process import _now
from .threads import _finish_before_exit, _in_thread
from .values import SyncshError
from .waiter import _Waiter


class ReservedJob(_Lease):
    """A job from consume(). Process it inside `with job:` or `async with job:`.

    The block keeps the job reserved. Leaving it acknowledges the job, unless it is `lost`; an exception
    returns the job to the queue and propagates. If `lost` is true afterwards, the job is delivered again.
    Entering raises SyncshError "lock_lost" if the job was put aside until its reservation ended.
    """

    def __init__(self, cluster: Cluster, object: str, seconds: float, delay: float, sent: float, job: dict[str, Any]):
        super().__init__(cluster, object, seconds)
        self._delay, self._sent, self._entered = delay, sent, False
        self.value: Any = job["value"]
        self.id: int = job["id"]
        self.tries: int = job["tries"]
        self.receipt: int = job["receipt"]
        self._renewal = ["extend", self.receipt, seconds]
        self._settled_by = ""  # the method that ended the reservation

    def fail(self, delay: float | None = None) -> None:
        """Returns the job to the queue, to be retried after delay seconds or the queue's backoff, whichever is longer.

        Call it inside the `with` block: leaving the block acknowledges or fails the job for good.
        """
        if self._settled_by == "ack":
            _warn_once(
                "job.fail() has no effect after the `with` block, which acknowledges the job: call it inside the block"
            )
        self._settle("fail", self.receipt, self._delay if delay is None else delay)

    async def afail(self, delay: float | None = None) -> None:
        """fail() for asyncio."""
        await self._in_thread(self.fail, delay)

    def __enter__(self) -> ReservedJob:  # noqa: PYI034 (Self needs Python 3.11)
        self._entered = self._wanted = True
        self._entered_by = os.getpid()
        if not self._recent() and not self.lost:
            self._renew(self._renewal, True)
        if self.lost:
            raise SyncshError("lock_lost", f"the reservation of job {self.id} has ended", None, 409)
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if self._inherited():
            return
        if kind is None and not self.lost:  # after a loss, the block may have stopped early
            self._settle("ack", self.receipt)
        else:
            self.fail()

    async def __aenter__(self) -> ReservedJob:  # noqa: PYI034 (Self needs Python 3.11)
        if self._recent():
            return self.__enter__()
        try:
            return await asyncio.wrap_future(_in_thread(self.__enter__))
        except asyncio.CancelledError:
            _finish_before_exit(_in_thread(self._give_back), self._cluster.timeout)
            raise

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._in_thread(self.__exit__, kind)

    async def _in_thread(self, function: typing.Callable[..., None], *args: Any) -> None:
        future = _in_thread(function, *args)
        _finish_before_exit(future, self._cluster.timeout)  # also if the task is cancelled meanwhile
        await asyncio.wrap_future(future)

    def _settle(self, *call: Any) -> None:
        """Ends the reservation, unless it has been ended. Retries for as long as it is valid."""
        if not self._ended.is_set():
            lost = self._end()
            self._settled_by = call[0]
            try:
                timeout = max(self._left(), min(self._cluster.timeout, self._ttl))
                in_time = self._cluster._run([self._object, *call], "write", 1, timeout)
                self._lost = lost or not in_time
                if not in_time:
                    _warn_once(
                        f"{self._object}:{call[0]} came after the job's reservation had ended, so it has no effect; "
                        "the job may be delivered again"
                    )
            except SyncshError as e:
                self._lost = True  # the reservation expires by itself
                if e.code == "script":  # an invalid delay
                    raise
                _warn_of_refusal(
                    f"{self._object}:{call[0]}", e, "the job is delivered again when its reservation expires"
                )

    def _give_back(self) -> None:
        """Returns a job that no code has seen, without using up one of its tries."""
        self._end()
        timeout = min(self._cluster.timeout, self._ttl)
        with contextlib.suppress(SyncshError):
            try:
                self._cluster._run([self._object, "release", self.receipt], "write", 1, timeout)
            except SyncshError as e:
                if e.code not in _OLDER_QUEUE:
                    raise
                self._cluster._run([self._object, "fail", self.receipt], "write", 1, timeout)
                self._cluster._run([self._object, "revive", self.id], "write", 1, timeout)  # if that was its last try


_OLDER_QUEUE = "not_found", "denied"  # the errors of a method that the deployed script or the user's permissions lack


class Consumer:
    """Yields the jobs of a queue to `for` or `async for`, waiting for each."""

    def __init__(
        self, cluster: Cluster, object: str, seconds: float = 30, delay: float = 1, timeout: float | None = None
    ):
        self._new_taker = functools.partial(_Taker, cluster, object, seconds, delay, timeout)

    def __iter__(self) -> typing.Iterator[ReservedJob]:
        return _Jobs(self._new_taker)

    def __aiter__(self) -> typing.AsyncIterator[ReservedJob]:
        return _Jobs(self._new_taker)


class _Jobs:
    """One loop over a consumer. Unlike a generator, it continues after a wait has been interrupted."""

    def __init__(self, new_taker: typing.Callable[[], _Taker]):
        self._job: ReservedJob | None = None
        self._new_taker, self._taker = new_taker, new_taker()

    def __iter__(self) -> _Jobs:
        return self

    def __next__(self) -> ReservedJob:
        self.close()
        self._job = job = self._taker.take()
        # An error that the wait has outlasted may keep this frame in a cycle. That must not delay __del__, or a job
        # that is left without `with` would stay reserved.
        del self
        if job is None:
            raise builtins.StopIteration
        return job

    def __aiter__(self) -> _Jobs:
        return self

    async def __anext__(self) -> ReservedJob:
        while True:
            self.close()
            if self._taker.waiter.cancelled:  # it may still be giving back a job
                self._taker = self._new_taker()
            self._job = await self._taker.waiter.in_thread(self._taker.take, lambda job: job and job._give_back())
            if self._job is None:
                raise StopAsyncIteration
            if not self._job.lost:  # the event loop may have been slow to resume this task
                return self._job

    def close(self) -> None:
        """Lets the reservation of the last job expire, unless the job was entered."""
        job, self._job = self._job, None
        if job is not None:
            job._wanted = job._entered

    async def aclose(self) -> None:
        self.close()

    __del__ = close


class _Taker:
    """Waits for jobs and reserves them, one at a time."""

    def __init__(self, cluster: Cluster, object: str, seconds: float, delay: float, timeout: float | None):
        self._cluster = cluster
        self._object = object
        self._seconds = seconds
        self._delay = delay
        self._timeout = timeout
        self.waiter = _Waiter(cluster, [object, "ready_count"], bool, "ready")
        self._older = False  # the queue has no reserve_once
        self._key = ""  # makes reserve_once return the same job again
        self._idle = self._claimed = False  # the last attempt found no job; it may have reserved one

    def take(self) -> ReservedJob | None:
        self._key, self._idle, self._claimed = os.urandom(16).hex(), False, False
        try:
            job: ReservedJob | None = self.waiter.until(self._attempt, self._timeout, 5)
        finally:
            if self._claimed and not self._older:
                with contextlib.suppress(SyncshError):
                    if unseen := self._reserve(min(self._cluster.timeout, self._seconds)):
                        unseen._give_back()
        if job is not None:
            job._keep(job._renewal, True, lambda: None)
        return job

    def _attempt(self) -> ReservedJob | None:
        """Returns a job whose reservation was confirmed recently, or None."""
        if self._idle and self._cluster._linearizable_query(self._object, "empty"):  # so that it writes nothing
            return None
        while not self.waiter.cancelled:
            self._idle, claimed, self._claimed = False, self._claimed, True
            try:
                job = self._reserve(self._cluster.timeout)
            except SyncshError as e:
                self._claimed = claimed or e.happened is not False
                if e.code == "happened":  # the response was lost, and was too large for the cluster to keep
                    continue
                if e.code == "budget" and "state quota exceeded" in e.detail:  # not the method's own budget
                    _warn_once(f"{self._object}: the state quota is full; waiting for room to reserve a job")
                    return None
                if e.code in _OLDER_QUEUE and not self._older:
                    self._older = True
                    continue
                raise
            if job is not None and self._older and not job._recent():
                job._sent = _now()
                if not self._cluster.call(self._object, *job._renewal):
                    continue
            if job is None or job._recent():
                self._idle, self._claimed = job is None, False
                return job
        return None

    def _reserve(self, timeout: float) -> ReservedJob | None:
        sent, call = _now(), ["reserve"] if self._older else ["reserve_once", self._key]
        job = self._cluster._run([self._object, *call, self._seconds], "write", 1, timeout)
        return ReservedJob(self._cluster, self._object, self._seconds, self._delay, sent, job) if job else None


_Consumer = Consumer  # its name before 0.6

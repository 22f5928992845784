"""Batching and ordering of concurrent calls."""

from __future__ import annotations

import collections
import concurrent.futures
import contextlib
import math
import queue
import threading
import time
import typing
from typing import Any

from .lane import _Call, _complete, _Kind, _Lane, _wake
from .threads import _join, _Worker

_LINES = 1024  # calls per batch: a session's window
_OVERLAP = 128  # calls per batch from which the node and the callers work at the same time
_STALL = 0.05  # seconds for which a batch in flight delays the next one
_LANES = 32  # batches in flight; each has a thread, a connection and a session
_LANES_IDLE = 4  # that are kept after a stall


class _Flight:
    """A batch in flight."""

    def __init__(self, calls: list[_Call], lane: _Lane, worker: _Worker):
        self.calls, self.lane, self.worker = calls, lane, worker
        self.open = len(calls)
        self.stalled = self.finished = False
        self.done = threading.Lock()
        self.done.acquire()


class _Dispatcher:
    """Gathers calls into batches, gives these to lanes, and enforces deadlines. It does no I/O.

    Normally one batch is in flight, and what is called meanwhile forms the next. A batch that takes
    longer than _STALL is left to its lane, and other calls continue on another. Only those wait
    that must follow one of its calls, or that would be refused like one of them.

    Many calls are split into two batches that take turns, so that the node executes one while the callers
    handle the other's results. These are held until the next batch is sent: woken callers would keep the GIL.

    Callers touch only the inbox, which needs no lock, so a signal handler can interrupt them anywhere.
    """

    def __init__(self, kind: _Kind, finish: typing.Callable[[list[_Call], _Worker], object]):
        """finish() wakes the callers of calls that have ended. It gets a worker for what it must wait for."""
        # A call; a future that later calls wait for; True if a stalled batch has progressed; None to stop.
        self.inbox: queue.SimpleQueue[_Call | concurrent.futures.Future[Any] | bool | None] = queue.SimpleQueue()
        self.callbacks = _Worker()  # completes the futures of submit()
        self.thread: threading.Thread | None = None
        self.stopped = False  # nothing reads the inbox anymore
        self._kind, self._finish, self._finisher = kind, finish, _Worker()
        self._waiting: collections.deque[Any] = collections.deque()  # calls and futures
        self._parked: list[_Call] = []  # taken from _waiting because of the next two
        self._refused: set[object] = set()  # objects whose calls are being retried
        self._busy: set[object] = set()  # objects and callers whose ordered calls are in flight or parked
        self._stalled: list[_Flight] = []
        self._held: collections.deque[list[_Call]] = collections.deque()  # ended, but their callers are not woken yet
        self._idle: list[tuple[_Lane, _Worker]] = []
        self._size_max = math.inf
        self._due = math.inf  # no deadline is earlier
        self._stopping = False

    def run(self) -> None:
        sent = False
        while not self._stopping or sent or self._waiting or self._parked or self._stalled:
            self._receive(block=not sent)
            if time.monotonic() >= self._due:
                self._expire()
            sent = len(self._stalled) < _LANES and self._dispatch(self._batch())
            if not sent or self._stalled:
                self._release()
            if not self._stalled:
                self._retire(keep=_LANES_IDLE)
        self.stopped = True
        self._retire(keep=0)
        self._finisher.stop()
        _join(self._finisher.thread)
        self.callbacks.stop()
        self.drain()

    def _retire(self, keep: int) -> None:
        while len(self._idle) > keep:
            lane, worker = self._idle.pop(0)
            worker.stop()
            _join(worker.thread)
            lane.link.close()

    def drain(self) -> None:
        """Fails the calls that have raced with the end of run()."""
        with contextlib.suppress(queue.Empty):
            while True:
                if isinstance(call := self.inbox.get_nowait(), _Call):
                    call.fail({"code": "closed", "detail": "the client was closed", "happened": False, "status": 409}, False)
                    (_complete if call.loop is self.callbacks else _wake)([call])

    def _receive(self, block: bool) -> None:
        inbox, progressed = self.inbox, False
        try:
            items = [inbox.get(timeout=min(max(self._due - time.monotonic(), 0), 3600))] if block else []
        except queue.Empty:
            return
        items += [inbox.get() for _ in range(inbox.qsize())]
        for item in items:
            if type(item) is _Call:
                self._waiting.append(item)
                self._due = min(self._due, item.by)
            elif isinstance(item, concurrent.futures.Future):
                self._waiting.append(item)
                item.add_done_callback(lambda _: inbox.put(True))
            else:
                progressed, self._stopping = True, self._stopping or item is None
        if progressed:
            self._reconsider()

    def _reconsider(self) -> None:
        """Works out anew which calls must wait for stalled batches."""
        self._refused, self._busy, now = set(), set(), time.monotonic()
        for flight in list(self._stalled):
            if flight.finished:
                self._stalled.remove(flight)
                self._idle.append((flight.lane, flight.worker))
            for call in [c for c in flight.calls if c.pending(now)]:
                if call.last is not None and (call.caller is not None or call.last.code == "overloaded"):
                    self._refused.add(call.object)
                elif call.caller is not None:
                    self._busy.update((call.object, call.caller))
        self._waiting.extendleft(reversed(self._parked))
        self._parked = []

    def _expire(self) -> None:
        now = time.monotonic()
        self._reconsider()
        calls = [c for c in self._waiting if type(c) is _Call] + [c for f in self._stalled for c in f.calls]
        self._waiting = collections.deque(c for c in self._waiting if type(c) is not _Call or c.pending(now))
        self._due = max(min((c.by for c in calls if c.pending(now)), default=math.inf), now + 0.01)  # sweeps cost O(n)
        _wake([c for c in calls if c.by <= now and not c.abandoned and c.answer is None])

    def _batch(self) -> list[_Call]:
        calls: list[_Call] = []
        waiting, size = self._waiting, 0
        callers = len(waiting) + sum(map(len, self._held.copy()))
        most = min(_LINES, callers if callers < 2 * _OVERLAP else callers * 5 // 8)
        while waiting and len(calls) < most:
            call = waiting[0]
            if type(call) is not _Call:
                if not call.done():
                    break
            elif call.object in self._refused:
                self._parked.append(call)
            elif self._busy and (call.object in self._busy or call.caller in self._busy):
                self._parked.append(call)
                if call.caller is not None:
                    self._busy.update((call.object, call.caller))
            else:
                size += len(call.line) + 1
                if calls and size > min(self._size_max, 1 << 20):
                    break
                calls.append(call)
            waiting.popleft()
        return calls

    def _dispatch(self, calls: list[_Call]) -> bool:
        """Sends a batch, and waits a moment for it. Returns whether there was one."""
        if not calls:
            return False
        flight = _Flight(calls, *(self._idle.pop() if self._idle else (_Lane(self._kind), _Worker())))
        flight.worker.call_soon_threadsafe(self._fly, flight)
        if flight.done.acquire(timeout=_STALL):
            self._idle.append((flight.lane, flight.worker))
        else:
            flight.stalled = True
            self._stalled.append(flight)
            self._reconsider()
        return True

    def _release(self) -> None:
        """Wakes the callers of held calls. Any thread may call it."""
        while True:
            try:
                ended = self._held.popleft()
            except IndexError:
                return
            self._finish(ended, self._finisher)

    def _fly(self, flight: _Flight) -> None:
        """Runs on the lane's thread."""

        def report(ended: list[_Call]) -> None:
            flight.open -= len(ended)
            if ended:
                self._held.append(ended)
            if flight.open or flight.stalled or len(flight.calls) < _OVERLAP:
                self._release()
            if flight.stalled:
                self.inbox.put(True)

        try:
            flight.lane.send(flight.calls, report)
        finally:
            self._size_max = min(self._size_max, flight.lane.size_max)
            flight.finished = True
            report([c for c in flight.calls if c.answer is None and not c.abandoned])  # their deadline has passed
            flight.done.release()

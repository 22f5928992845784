"""Batching of concurrent calls."""

from __future__ import annotations

import builtins
import collections
import contextlib
import math
import os
import typing

from .call import _Call, _Kind, _wake
from .lane import _Lane
from .order import _Order
from .pace import _Pace
from .process import _now
from .threads import _Bell, _Worker

_LINES = 1024  # calls per batch: a session's window
_OVERLAP = 128  # calls per batch from which the node and the callers work at the same time
_STALL = 0.05  # seconds for which a batch in flight delays the next one
_LANES = 32  # batches in flight; each has a thread, a connection and a session
_LANES_IDLE = 4  # that are kept after a stall


class _Flight:
    """A batch in flight."""

    def __init__(self, calls: list[_Call], size: int, lane: _Lane, worker: _Worker):
        self.calls, self.lane, self.worker = calls, lane, worker
        self.size = size
        self.began, self.took = _now(), 0.0
        self.open = len(calls)
        self.stalled = self.finished = False
        self.landed = _Bell()


class _Dispatcher:
    """Gathers calls into batches, gives these to lanes, and enforces deadlines. Its thread does no I/O.

    Normally one batch is in flight, and what is called meanwhile forms the next. A batch that takes
    longer than _STALL is left to its lane, and other calls continue on another. So is one that has passed
    over other calls, at once.

    Many calls are split into two batches that take turns, so that the node executes one while the callers
    handle the other's results. These are held until the next batch is sent: woken callers would keep the GIL.
    """

    def __init__(self, kind: _Kind, pace: _Pace, finish: typing.Callable[[list[_Call]], object]):
        """finish() wakes the callers of calls that have ended. It must not block."""
        self._kind: _Kind = kind
        self._pace, self._finish, self._pid = pace, finish, os.getpid()
        self._inbox: collections.deque[_Call] = collections.deque()
        self._bell = _Bell()
        self._order = _Order()
        self._stalled: list[_Flight] = []
        self._held: collections.deque[list[_Call]] = collections.deque()  # ended, but their callers are not woken yet
        self._idle: list[tuple[_Lane, _Worker]] = []
        self._size_max = 1 << 20  # of a batch: nginx's default limit
        self._due = math.inf  # no deadline is earlier
        self._progressed = self._stopping = self._stopped = False

    def put(self, call: _Call) -> None:
        self._inbox.append(call)
        self._bell.ring()
        if self._stopped:
            self._refuse()

    def progress(self) -> None:
        """Reports that something has happened for which calls may be waiting."""
        self._progressed = True
        self._bell.ring()

    def stop(self) -> None:
        """Makes run() return once the calls have ended."""
        self._stopping = True
        self._bell.ring()

    def run(self) -> None:
        while self._pid == os.getpid():
            stopping = self._stopping
            self._receive()
            dispatched = self._dispatch()
            if not dispatched or self._stalled:
                self._release()
            if not self._stalled:
                self._retire(keep=_LANES_IDLE)
            if not dispatched:
                if stopping and not self._order and not self._stalled:
                    self._stopped = True
                    self._refuse()
                    return self._retire(keep=0)
                self._bell.wait(self._due)

    def _receive(self) -> None:
        """Takes in new calls, the progress of stalled batches, and the passing of deadlines."""
        if calls := [self._inbox.popleft() for _ in range(len(self._inbox))]:
            self._order.ready.extend(calls)
            self._due = min(self._due, min([c.by for c in calls]))
        now = _now()
        if now >= self._due:
            calls = [*self._order, *[c for flight in self._stalled for c in flight.calls]]
            self._order.keep_pending(now)
            self._due = max(
                min((c.by for c in calls if c.pending(now)), default=math.inf), now + 0.01
            )  # sweeps cost O(n)
            self._progressed = True
            _wake([c for c in calls if c.by <= now and not c.abandoned and c.answer is None])
        if self._progressed:
            self._progressed = False
            for flight in [f for f in reversed(self._stalled) if f.finished]:
                self._stalled.remove(flight)
                self._collect(flight)
            self._order.reconsider(
                [c for flight in self._stalled for c in flight.calls if c.pending(now)],
                len(self._stalled) >= _LANES // 2,
            )

    def _dispatch(self) -> bool:
        """Sends the next batch, and waits a moment for it. Returns whether there was one."""
        if len(self._stalled) >= _LANES:
            return False
        callers = len(self._order.ready) + sum(map(len, self._held.copy()))
        most = min(_LINES, callers if callers < 2 * _OVERLAP else callers * 5 // 8)
        calls, size, passed_over = self._order.take(most, self._size_max, self._pace.window)
        if not calls:
            return False
        flight = _Flight(calls, size, *(self._idle.pop() if self._idle else (_Lane(self._kind, self._pace), _Worker())))
        flight.worker.call_soon_threadsafe(self._fly, flight)
        if not passed_over and flight.landed.wait(_now() + _STALL):
            self._collect(flight)
            self._progressed = self._progressed or flight.lane.too_old
        else:
            flight.stalled = self._progressed = True
            self._stalled.append(flight)
        return True

    def _collect(self, flight: _Flight) -> None:
        """Frees the lane of a finished batch, and learns from it."""
        calls = flight.calls
        self._idle.append((flight.lane, flight.worker))
        if flight.lane.too_old:
            return self._order.split_by_user([c for c in calls if c.answer is None])
        codes = {c.last.code for c in calls if c.last is not None and c.last.status >= 503}
        self._order.note_speed(calls, self._pace.is_slow(flight.took - _STALL) or "overloaded" in codes)
        if not codes and any(type(c.answer) is list for c in calls):
            self._pace.measure(flight.size, flight.took, calls[0].timeout)

    def _fly(self, flight: _Flight) -> None:
        """Runs on the lane's thread."""

        def report(ended: list[_Call]) -> None:
            flight.open -= len(ended)
            if ended:
                self._held.append(ended)
            if flight.open or flight.stalled or len(flight.calls) < _OVERLAP:
                self._release()
            if flight.stalled:
                self.progress()

        try:
            flight.lane.send(flight.calls, report)
        finally:
            self._size_max = min(self._size_max, flight.lane.size_max)
            expired = [] if flight.lane.too_old else [c for c in flight.calls if c.answer is None and not c.abandoned]
            flight.took, flight.finished = _now() - flight.began, True
            report(expired)
            flight.landed.ring()

    def _release(self) -> None:
        """Wakes the callers of held calls. Any thread may call it."""
        while self._held and self._pid == os.getpid():
            try:
                ended = self._held.popleft()
            except builtins.IndexError:  # another thread was faster
                return
            self._finish(ended)

    def _retire(self, keep: int) -> None:
        while len(self._idle) > keep:
            lane, worker = self._idle.pop(0)
            worker.stop()
            worker.join()
            lane.link.close()

    def _refuse(self) -> None:
        """Fails the calls that have raced with the end of run()."""
        with contextlib.suppress(builtins.IndexError):
            while call := self._inbox.popleft():
                call.fail(
                    {"code": "closed", "detail": "the client was closed", "happened": False, "status": 409}, False
                )
                _wake([call])

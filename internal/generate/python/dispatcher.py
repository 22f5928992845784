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
from .process import _now
from .threads import _Bell, _Worker

_LINES = 1024  # calls per batch: a session's window
_OVERLAP = 128  # calls per batch from which the node and the callers work at the same time
_STALL = 0.05  # seconds for which a batch in flight delays the next one
_LANES = 32  # batches in flight; each has a thread, a connection and a session
_LANES_IDLE = 4  # that are kept after a stall
_LANES_KEPT = 10.0  # seconds for which all are kept after batches for several users


class _Flight:
    """A batch in flight."""

    def __init__(self, calls: list[_Call], lane: _Lane, worker: _Worker):
        self.calls, self.lane, self.worker = calls, lane, worker
        self.open = len(calls)
        self.stalled = self.finished = False
        self.landed = _Bell()


class _Dispatcher:
    """Gathers calls into batches, gives these to lanes, and enforces deadlines. Its thread does no I/O.

    Normally one batch is in flight, and what is called meanwhile forms the next. A batch that takes
    longer than _STALL is left to its lane, and other calls continue on another. Calls for different
    users need a batch each, and these are in flight together.

    Many calls are split into two batches that take turns, so that the node executes one while the callers
    handle the other's results. These are held until the next batch is sent: woken callers would keep the GIL.
    """

    def __init__(self, kind: _Kind, finish: typing.Callable[[list[_Call]], object]):
        """finish() wakes the callers of calls that have ended. It must not block."""
        self._kind: _Kind = kind
        self._finish, self._pid = finish, os.getpid()
        self._inbox: collections.deque[_Call] = collections.deque()
        self._bell = _Bell()
        self._order = _Order()
        self._stalled: list[_Flight] = []
        self._held: collections.deque[list[_Call]] = collections.deque()  # ended, but their callers are not woken yet
        self._idle: list[tuple[_Lane, _Worker]] = []
        self._size_max = 1 << 20  # of a batch: nginx's default limit
        self._due = math.inf  # no deadline is earlier
        self._keep_until = 0.0  # idle lanes are not retired before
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
            batches = self._next_batches()
            if batches:
                self._dispatch(batches)
            if not batches or self._stalled:
                self._release()
            keeping = len(self._idle) > _LANES_IDLE and _now() < self._keep_until
            if not self._stalled and not keeping:
                self._retire(keep=_LANES_IDLE)
            if self._order.changed_user:
                self._order.changed_user, self._progressed = False, True
            if not batches:
                if stopping and not self._order and not self._stalled:
                    self._stopped = True
                    self._refuse()
                    return self._retire(keep=0)
                self._bell.wait(min(self._due, self._keep_until) if keeping else self._due)

    def _receive(self) -> None:
        """Takes in new calls, the progress of stalled batches, and the passing of deadlines."""
        if calls := [self._inbox.popleft() for _ in range(len(self._inbox))]:
            self._order.ready.extend(calls)
            self._due = min(self._due, min([c.by for c in calls]))
        now = _now()
        if now >= self._due:
            calls = [*self._order, *[c for flight in self._stalled for c in flight.calls]]
            self._order.keep_pending(now)
            self._due = max(min((c.by for c in calls if c.pending(now)), default=math.inf), now + 0.01)  # sweeps cost O(n)
            self._progressed = True
            _wake([c for c in calls if c.by <= now and not c.abandoned and c.answer is None])
        if self._progressed:
            self._progressed = False
            for flight in [f for f in self._stalled if f.finished]:
                self._stalled.remove(flight)
                self._idle.append((flight.lane, flight.worker))
            self._order.reconsider([c for flight in self._stalled for c in flight.calls if c.pending(now)])

    def _next_batches(self) -> list[list[_Call]]:
        if len(self._stalled) >= _LANES:
            return []
        callers = len(self._order.ready) + sum(map(len, self._held.copy()))
        most = min(_LINES, callers if callers < 2 * _OVERLAP else callers * 5 // 8)
        return self._order.take(_LANES - len(self._stalled), most, self._size_max)

    def _dispatch(self, batches: list[list[_Call]]) -> None:
        """Sends batches, and waits a moment for them."""
        flights = [_Flight(calls, *(self._idle.pop() if self._idle else (_Lane(self._kind), _Worker()))) for calls in batches]
        for flight in flights:
            flight.worker.call_soon_threadsafe(self._fly, flight)
        by = _now() + _STALL
        if len(flights) > 1:
            self._keep_until = by + _LANES_KEPT
        for flight in flights:
            if flight.landed.wait(by):
                self._idle.append((flight.lane, flight.worker))
            else:
                flight.stalled = self._progressed = True
                self._stalled.append(flight)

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
            flight.finished = True
            report([c for c in flight.calls if c.answer is None and not c.abandoned])  # their deadline has passed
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
                call.fail({"code": "closed", "detail": "the client was closed", "happened": False, "status": 409}, False)
                _wake([call])

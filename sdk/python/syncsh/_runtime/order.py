"""Which of the waiting calls may be sent next."""

from __future__ import annotations

import collections
import itertools
import typing

from .call import _Call
from .process import _now

_SMALL_BATCH = 4 << 10  # bytes that a batch may have even if the window is full
_SLOW_MAX = 8  # objects that get batches of their own
_OLD_NODES = 60.0  # seconds for which batches act for one user each, after a node has required that


class _Order:
    """Calls that wait to be sent, first come first served.

    While batches are stalled, later calls overtake them. Only those are parked that must follow a stalled
    or parked call, that would be refused like a stalled one, or that the link has no room for.

    A node runs a batch's calls in order. So an object whose last batch was slow shares its next one only with the same
    callers.
    """

    def __init__(self) -> None:
        self.ready: collections.deque[_Call] = collections.deque()
        self.unanswered = 0  # bytes in stalled batches
        self._parked: list[_Call] = []
        self._refused: set[object] = set()  # objects whose calls are being retried
        self._busy: set[object] = set()  # subjects and callers whose ordered calls are in flight or parked
        self._crowding: set[str] = set()  # objects that may take no more lanes
        self._slow: list[str] = []  # objects, the latest last
        self._one_user_until = 0.0

    def __iter__(self) -> typing.Iterator[_Call]:
        return itertools.chain(self._parked, self.ready)

    def __len__(self) -> int:
        return len(self._parked) + len(self.ready)

    def take(self, most: int, size_max: int, window: float) -> tuple[list[_Call], int, bool]:
        """Removes the next batch.

        Returns it, its bytes, and whether it has passed over calls that need not wait for it.
        """
        calls: list[_Call] = []
        callers: set[object] = set()
        ready, busy, slow, one_user = self.ready, self._busy, self._slow, _now() < self._one_user_until
        size, others, room = 0, 0, min(size_max, max(window - self.unanswered, _SMALL_BATCH))
        while ready and len(calls) < most and others < most:
            call = ready[0]
            if call.after and not all(future.done() for future in call.after):
                break
            if call.object in self._refused:
                self._parked.append(call)
            elif busy and (call.subject in busy or call.caller in busy) or call.object in self._crowding:
                self._park(call)
            elif one_user and calls and call.acting != calls[0].acting:
                others += call.caller is None or call.caller not in callers
                break
            elif (
                slow
                and calls
                and self._kept_apart(call, calls[0])
                and (call.caller is None or call.caller not in callers)
            ):
                others += 1
                self._park(call)
            elif size + (more := call.size()) > room and calls:
                break
            elif more > room and self.unanswered > window / 2:
                self._park(call)
                room = _SMALL_BATCH  # so that it is not overtaken forever
            else:
                size += more
                calls.append(call)
                callers.add(call.caller)
            ready.popleft()
        return calls, size, others > 0

    def _kept_apart(self, a: _Call, b: _Call) -> bool:
        return a.object != b.object and (a.object in self._slow or b.object in self._slow)

    def _park(self, call: _Call) -> None:
        self._parked.append(call)
        if call.caller is not None:
            self._busy.update((call.subject, call.caller))

    def note_speed(self, calls: list[_Call], slow: bool) -> None:
        """Records whether a batch was slow."""
        if slow or self._slow:
            objects = {call.object for call in calls}
            self._slow = [name for name in self._slow if name not in objects]
            if slow and len(objects) <= _SLOW_MAX:
                self._slow = [*self._slow, *objects][-_SLOW_MAX:]

    def split_by_user(self, calls: list[_Call]) -> None:
        """Takes back a batch that an older node has rejected. reconsider() must follow."""
        self._parked[:0] = calls
        self._one_user_until = _now() + _OLD_NODES

    def reconsider(self, stalled: list[_Call], crowded: bool) -> None:
        """Works out anew what must be parked, given the calls that are still pending in stalled batches.

        crowded: the remaining lanes are for other objects.
        """
        self._refused, self._busy = set(), set()
        self._crowding = {call.object for call in stalled} if crowded else set()
        self.unanswered = sum(call.size() for call in stalled if call.last is None or call.maybe)
        for call in stalled:
            if call.last is not None and (call.caller is not None or call.last.code == "overloaded"):
                self._refused.add(call.object)
            elif call.caller is not None:
                self._busy.update((call.subject, call.caller))
        self.ready.extendleft(reversed(self._parked))
        self._parked = []

    def keep_pending(self, now: float) -> None:
        """Forgets the calls that have expired or were abandoned."""
        self.ready, self._parked = collections.deque(c for c in self if c.pending(now)), []

"""Which of the waiting calls may be sent next."""

from __future__ import annotations

import collections
import itertools
import typing

from .call import _Call
from .process import _now

_LOOKAHEAD = 64  # calls that are parked for a change of user before take() gives up looking for others
_SEARCH = 0.05  # seconds after which it looks through all calls anyway


class _Order:
    """Calls that wait to be sent, first come first served.

    While batches are stalled, later calls overtake them. Only those are parked that must follow a stalled
    or parked call, or that would be refused like a stalled one.

    A batch acts for one user. So a call is also parked until its caller's calls for another user have ended.
    """

    def __init__(self) -> None:
        self.ready: collections.deque[_Call] = collections.deque()
        self._parked: list[_Call] = []
        self._refused: set[object] = set()  # objects whose calls are being retried
        self._busy: set[object] = set()  # subjects and callers whose ordered calls are in flight or parked
        self._search_at = 0.0
        self.changed_user = False  # the last take() has parked a call for that; reconsider() once its batches have ended

    def __iter__(self) -> typing.Iterator[_Call]:
        return itertools.chain(self._parked, self.ready)

    def __len__(self) -> int:
        return len(self._parked) + len(self.ready)

    def take(self, lanes: int, most: int, size_max: int) -> list[list[_Call]]:
        """Removes and returns the next batches, one per user and at most one per lane. The other limits apply to their sum."""
        batches: dict[str, list[_Call]] = {}
        users: dict[object, str] = {}  # of the callers in these batches
        ready, busy, size, count = self.ready, self._busy, 0, 0
        parked_max, self.changed_user = len(self._parked) + _LOOKAHEAD, False
        while ready and count < most:
            call = ready[0]
            if call.after and not all(future.done() for future in call.after):
                break
            if call.object in self._refused:
                self._parked.append(call)
            elif busy and (call.subject in busy or call.caller in busy):
                if self.changed_user and len(self._parked) == parked_max and not self._may_search():
                    break
                self._park(call)
            elif call.caller is not None and users.setdefault(call.caller, call.acting) != call.acting:
                self.changed_user = True
                self._park(call)
            else:
                size += len(call.line) + 1
                if count and size > size_max or len(batches) == lanes and call.acting not in batches:
                    break
                batches.setdefault(call.acting, []).append(call)
                count += 1
            ready.popleft()
        return list(batches.values())

    def _park(self, call: _Call) -> None:
        self._parked.append(call)
        if call.caller is not None:
            self._busy.update((call.subject, call.caller))

    def _may_search(self) -> bool:
        """A caller that changes the user with every call gets one call per batch. Parking the rest each time would cost O(n²)."""
        now = _now()
        if now < self._search_at:
            return False
        self._search_at = now + _SEARCH
        return True

    def reconsider(self, stalled: list[_Call]) -> None:
        """Works out anew what must be parked, given the calls that are still pending in stalled batches."""
        self._refused, self._busy = set(), set()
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

"""Which of the waiting calls may be sent next."""

from __future__ import annotations

import collections
import itertools
import typing

from .call import _Call


class _Order:
    """Calls that wait to be sent, first come first served.

    While batches are stalled, later calls overtake them. Only those are parked that must follow a stalled
    or parked call, or that would be refused like a stalled one.
    """

    def __init__(self) -> None:
        self.ready: collections.deque[_Call] = collections.deque()
        self._parked: list[_Call] = []
        self._refused: set[object] = set()  # objects whose calls are being retried
        self._busy: set[object] = set()  # objects and callers whose ordered calls are in flight or parked

    def __iter__(self) -> typing.Iterator[_Call]:
        return itertools.chain(self._parked, self.ready)

    def __len__(self) -> int:
        return len(self._parked) + len(self.ready)

    def take(self, most: int, size_max: int) -> list[_Call]:
        """Removes and returns the next batch, which may be empty."""
        batch: list[_Call] = []
        ready, size = self.ready, 0
        while ready and len(batch) < most:
            call = ready[0]
            if call.after and not all(future.done() for future in call.after):
                break
            if call.object in self._refused:
                self._parked.append(call)
            elif self._busy and (call.object in self._busy or call.caller in self._busy):
                self._parked.append(call)
                if call.caller is not None:
                    self._busy.update((call.object, call.caller))
            else:
                size += len(call.line) + 1
                if batch and size > size_max:
                    break
                batch.append(call)
            ready.popleft()
        return batch

    def reconsider(self, stalled: list[_Call]) -> None:
        """Works out anew what must be parked, given the calls that are still pending in stalled batches."""
        self._refused, self._busy = set(), set()
        for call in stalled:
            if call.last is not None and (call.caller is not None or call.last.code == "overloaded"):
                self._refused.add(call.object)
            elif call.caller is not None:
                self._busy.update((call.object, call.caller))
        self.ready.extendleft(reversed(self._parked))
        self._parked = []

    def keep_pending(self, now: float) -> None:
        """Forgets the calls that have expired or were abandoned."""
        self.ready, self._parked = collections.deque(c for c in self if c.pending(now)), []

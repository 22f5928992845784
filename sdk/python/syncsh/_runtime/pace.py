"""How much to send, and how late."""

from __future__ import annotations

import math

from .process import _now

_WINDOW_MIN, _WINDOW_MAX = 64 << 10, 32 << 20
_WINDOW_TIME = 1.0  # seconds' worth of bytes that may be unanswered, besides the network's latency
_RESERVE_MAX, _RESERVE_OVERLOADED = 2.0, 1.0  # see reserve()
_OVERLOAD_LASTS = 5.0  # seconds after the last refusal


class _Pace:
    """What a sender has learned from its batches.

    A call that is in flight at its deadline has an unknown outcome, whereas one that is still waiting fails with no
    effect.
    """

    def __init__(self) -> None:
        self.window: float = (
            _WINDOW_MIN  # bytes that may be unanswered; more would wait in buffers, where no node sees their deadline
        )
        self._latency = math.inf  # seconds that the quickest batch took
        self._took = 0.0  # seconds that the last batch took
        self._overloaded_at = -math.inf

    def measure(self, size: int, took: float, timeout: float) -> None:
        """Records a batch that needed no retry.

        Others may have shared the link, so the window errs on the small side.
        """
        self._took = took
        self._latency = min(self._latency, took)
        fitting = size * (self._latency + min(_WINDOW_TIME, timeout / 4)) / max(took, 0.001)
        if fitting >= size:
            self.window = min(max(self.window, min(fitting, 4 * size)), _WINDOW_MAX)
        elif size > _WINDOW_MIN / 2:  # a small batch says nothing of the link
            self.window = max(min(self.window, fitting), _WINDOW_MIN)

    def is_slow(self, took: float) -> bool:
        """Returns whether the network does not explain so many seconds. Before the first batch, it explains none."""
        return took > (0 if self._latency == math.inf else self._latency)

    def lost(self) -> None:
        """Records that a request got no response, perhaps because too much was in flight."""
        self.window = _WINDOW_MIN

    def overloaded(self) -> None:
        """Records that the cluster has refused a call as overloaded."""
        self._overloaded_at = _now()

    def reserve(self) -> float:
        """Returns the seconds that a call must have left to be worth sending.

        An overloaded leader would only refuse one that is nearly due.
        """
        least = _RESERVE_OVERLOADED if _now() - self._overloaded_at < _OVERLOAD_LASTS else 0.0
        return min(max(1.5 * self._took, least), _RESERVE_MAX)

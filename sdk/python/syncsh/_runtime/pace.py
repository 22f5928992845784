"""How much to send, and how late."""

from __future__ import annotations

import math

from .process import _now

_WINDOW_MIN = 64 << 10
_WINDOW_MAX = 32 << 20
_WINDOW_TIME = 1.0  # seconds' worth of bytes that may be unanswered, besides the network's latency
_WINDOW_GROWTH = 4  # the window grows to at most this multiple of a batch that has been measured
_BATCH_SIZE_MAX = 1 << 20  # nginx's default limit
_RESERVE_FACTOR = 1.5  # times the duration of the last batch; see reserve()
_RESERVE_OVERLOADED = 1.0
_RESERVE_MAX = 2.0
_OVERLOAD_LASTS = 5.0  # seconds after the last refusal


class _Pace:
    """What a sender has learned from its batches.

    A call that is in flight at its deadline has an unknown outcome, whereas one that is still waiting fails with no
    effect.
    """

    def __init__(self) -> None:
        # Bytes that may be unanswered. More would wait in buffers, where no node sees their deadline.
        self.window: float = _WINDOW_MIN
        self.batch_size_max = _BATCH_SIZE_MAX  # bytes that one request may have
        self._latency = math.inf  # seconds that the quickest batch took
        self._took = 0.0  # seconds that the last batch took
        self._overloaded_at = -math.inf

    def measure(self, size: int, took: float, timeout: float) -> None:
        """Records a batch that needed no retry.

        Others may have shared the link, so the window errs on the small side.
        """
        self._took = took
        self._latency = min(self._latency, took)
        allowed = self._latency + min(_WINDOW_TIME, timeout / 4)
        fitting = size * allowed / max(took, 0.001)
        if fitting >= size:
            grown = min(fitting, _WINDOW_GROWTH * size, _WINDOW_MAX)
            self.window = max(self.window, grown)
        elif size > _WINDOW_MIN / 2:  # a small batch says nothing of the link
            shrunk = max(fitting, _WINDOW_MIN)
            self.window = min(self.window, shrunk)

    def is_slow(self, took: float) -> bool:
        """Returns whether the network does not explain so many seconds. Before the first batch, it explains none."""
        return took > (0 if self._latency == math.inf else self._latency)

    def lost(self) -> None:
        """Records that a request got no response, perhaps because too much was in flight."""
        self.window = _WINDOW_MIN

    def too_large(self, size: int) -> None:
        """Records that a proxy has rejected a batch of so many bytes as too large."""
        self.batch_size_max = min(self.batch_size_max, size // 2)

    def overloaded(self) -> None:
        """Records that the cluster has refused a call as overloaded."""
        self._overloaded_at = _now()

    def reserve(self) -> float:
        """Returns the seconds that a call must have left to be worth sending.

        An overloaded leader would only refuse one that is nearly due.
        """
        least = _RESERVE_OVERLOADED if _now() - self._overloaded_at < _OVERLOAD_LASTS else 0.0
        return min(max(_RESERVE_FACTOR * self._took, least), _RESERVE_MAX)

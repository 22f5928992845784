"""The fallback for nodes older than 0.5, whose batches can act for only one user."""

from __future__ import annotations

import math

from .process import _now
from .values import _UNAVAILABLE, SyncshError, _copy_error

_FALLBACK_LASTS = 60.0  # seconds; by then the node may have been upgraded


class _Legacy:
    """Keeps the calls of different users in separate batches, for a while after a node has required that."""

    def __init__(self) -> None:
        self._until = -math.inf

    def separates_users(self) -> bool:
        return _now() < self._until

    def fall_back_after(self, error: SyncshError) -> bool:
        """Starts the fallback if a node has rejected a batch for its several users. Returns whether it has."""
        if not _rejects_option(error, "as"):
            return False
        self._until = _now() + _FALLBACK_LASTS
        return True


def _explain_legacy(error: SyncshError) -> SyncshError:
    """Returns what an older node's rejection of a request amounts to. Other errors are returned as they are."""
    if _rejects_option(error, "acting"):
        return _copy_error(error, detail="acting for a user requires a newer version of syncsh: upgrade the nodes")
    if _rejects_option(error, "as"):
        # A batch that may have taken effect can't be split, so it is retried until it reaches a newer node.
        return _copy_error(error, status=_UNAVAILABLE)
    return error


def _rejects_option(error: SyncshError, name: str) -> bool:
    return str(error.detail).startswith(f'unknown option "{name}"')

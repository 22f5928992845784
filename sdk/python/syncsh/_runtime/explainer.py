"""How a consumer tells its queue why a job has failed."""

from __future__ import annotations

import math
import typing

from .cluster import Cluster
from .leases import _warn_of_refusal
from .notices import _warn_once
from .process import _from_signal_handler, _now
from .values import SyncshError

_Describe = typing.Callable[[BaseException], typing.Optional[str]]

_OLDER_QUEUE = "not_found", "denied"  # the errors of a method that the deployed script or the user's permissions lack
_EXPLAIN_BYTES = 500  # of an error's text. The queue keeps no more, but the cluster's log would.
_EXPLAIN_TIMEOUT = 2  # seconds by which the text may hold up a job's outcome
_EXPLAIN_AGAIN = 60  # seconds after which a queue that lacks or forbids `explain` is asked again


class _Explainer:
    """Sends the errors of a consumer's jobs. Nothing depends on its success."""

    def __init__(self, cluster: Cluster, object: str, describe: _Describe | None):
        if describe is not None and not callable(describe):
            raise TypeError(f"describe must be a function, such as repr, not a {type(describe).__name__}")
        self._cluster = cluster
        self._object = object
        self._describe = describe
        self._refused_until = -math.inf

    def send(self, receipt: int, error: str | BaseException, time_left: float) -> None:
        """time_left: that of the reservation. Half of it remains for the outcome."""
        if _now() < self._refused_until:
            return
        text = _shorten_text(self._text_of(error))
        if not text:
            return
        timeout = min(_EXPLAIN_TIMEOUT, self._cluster.timeout, time_left / 2)
        try:
            self._cluster._run([self._object, "explain", receipt, text], "write", 1, timeout)
        except SyncshError as e:
            if e.code not in _OLDER_QUEUE:
                return
            self._refused_until = _now() + _EXPLAIN_AGAIN
            if self._describe is not None or isinstance(error, str):  # the program has asked for it
                _warn_of_refusal(f"{self._object}:explain", e, "the errors of jobs are not recorded")

    def _text_of(self, error: str | BaseException) -> str:
        """Without `describe`, an exception has only the name of its class, since its message may hold a secret."""
        if isinstance(error, str):
            return error
        if self._describe is not None:
            try:
                return str(self._describe(error) or "")
            except Exception as e:
                if _from_signal_handler(e):
                    raise
                _warn_once(f"{self._object}: describe raised {type(e).__name__}, so only the error's type is recorded")
        return type(error).__name__


def _shorten_text(text: str) -> str:
    """Returns the whole characters that a queue keeps, with "?" for those that UTF-8 can't encode."""
    encoded = text[:_EXPLAIN_BYTES].encode(errors="replace")
    return encoded[:_EXPLAIN_BYTES].decode(errors="ignore")

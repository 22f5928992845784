"""Lua values as JSON, and errors."""

from __future__ import annotations

import base64
import contextlib
import datetime
import json
import math
import typing
from typing import Any

from .notices import _warn_once

# The HTTP statuses that the client acts on. Those from _UNAVAILABLE up mean that a retry may help.
_NOT_FOUND = 404
_REQUEST_TIMEOUT = 408
_CONFLICT = 409
_TOO_LARGE = 413
_TOO_MANY_REQUESTS = 429
_SERVER_ERROR = 500
_UNAVAILABLE = 503
_GATEWAY_TIMEOUT = 504

_FROM_PROXY = "a proxy responded with status"


class SyncshError(Exception):
    """The error from a failed call.

    code: "script" if the method raised it, "denied", "timeout" and so on
    detail: a human-readable message
    happened: whether the call took effect; None if unknown
    value: what the method passed to error(), unless that was a string
    index: the log index of the call, or of the state that a query read; None if it never ran
    traceback: the Lua stack at the error, or None
    """

    def __init__(
        self,
        code: str,
        detail: str,
        happened: bool | None,
        status: int,
        value: Any = None,
        index: int | None = None,
        traceback: str | None = None,
        **more: Any,
    ):
        super().__init__(code, detail, happened, status, value)  # pickle calls the constructor with these
        self.code, self.detail, self.happened, self.status, self.value = code, detail, happened, status, value
        self.index, self.traceback = index, traceback
        if traceback:
            self.__notes__ = [f"at log index {index}: {traceback}" if index else traceback]  # Python 3.11 prints them

    def __str__(self) -> str:
        # These codes say that the last attempt had no effect, but an earlier one may have had.
        doubtful = self.happened is None and self.code in ("no_leader", "overloaded", "closed")
        return f"{self.code}: {self.detail}" + ("; outcome unknown" if doubtful else "")


class _Results(tuple[Any, ...]):
    """The results of a method that has several. As in Lua, they are false if the first is None or False."""

    __slots__ = ()

    def __bool__(self) -> bool:
        return len(self) > 0 and self[0] is not None and self[0] is not False


def _shaped(values: list[Any], returns: int) -> Any:
    """Returns a method's first value, or a tuple of at least `returns` values."""
    if returns == 1:
        return values[0] if values else None
    return _Results(values + [None] * (returns - len(values)))


def _copy_error(error: SyncshError, **changes: Any) -> SyncshError:
    return SyncshError(**{**vars(error), **changes})


def _is_unrouted(error: SyncshError) -> bool:
    """Whether a proxy has no route to a node. Some have none while its container restarts."""
    return error.detail == f"{_FROM_PROXY} {_NOT_FOUND}"


def _problem(status: int, text: bytes) -> SyncshError:
    """Returns the error in a response, which may come from a proxy instead of a node."""
    with contextlib.suppress(ValueError, TypeError):
        return SyncshError(**_decode(text.decode()))
    detail = f"{_FROM_PROXY} {status}"
    if status >= _SERVER_ERROR or status == _REQUEST_TIMEOUT:
        return SyncshError("timeout", detail, happened=None, status=_GATEWAY_TIMEOUT)
    if status == _TOO_MANY_REQUESTS:
        return SyncshError("overloaded", detail, happened=False, status=_UNAVAILABLE)
    if status == _TOO_LARGE:
        detail += ": raise its limit for request bodies (nginx: client_max_body_size)"
    code = {401: "login", 403: "denied", 404: "not_found"}.get(status, "bad_argument")
    return SyncshError(code, detail, happened=False, status=status)


def _encode(value: Any) -> str:
    if type(value) is list:  # a call: most have only scalars, which need no encoder
        return "[" + ",".join([_SCALARS.get(type(v), _encode_any)(v) for v in value]) + "]"
    return _encode_any(value)


def _encode_any(value: Any) -> str:
    return _ENCODER.encode(_plain(value))


def _plain(v: Any) -> Any:
    if isinstance(v, dict):
        if all(isinstance(k, str) for k in v) and not (len(v) == 1 and next(iter(v)) in _FORMS):
            return {k: _plain(x) for k, x in v.items()}
        return {"$map": [[_plain_key(k), _plain(x)] for k, x in v.items()]}
    if isinstance(v, (list, tuple)):
        return [_plain(x) for x in v]
    if isinstance(v, (bytes, bytearray)):
        return {"$bytes": base64.b64encode(v).decode()}
    if isinstance(v, float) and not math.isfinite(v):
        return {"$number": str(v)}
    return v


def _plain_key(k: Any) -> Any:
    if isinstance(k, bytes) and k.decode(errors="ignore").encode() == k:
        raise TypeError(f"the key {k!r} is valid UTF-8 and would come back as a str: decode it first")
    return _plain(k)


def _unsupported(v: Any) -> Any:
    if isinstance(v, datetime.datetime):
        advice = "send seconds, as value.timestamp()"
    elif isinstance(v, datetime.date):
        advice = "send seconds, as datetime.combine(value, time(), zone).timestamp(), or a str for the day"
    elif isinstance(v, datetime.timedelta):
        advice = "send seconds, as value.total_seconds()"
    else:
        advice = "convert it to a list, dict, str or number"
    raise TypeError(f"a {type(v).__name__} has no equivalent in Lua: {advice}")


def _decode(text: str) -> Any:
    decoder = _HOOKED_DECODER if '"$' in text else _DECODER  # the hook is several times slower than the parser
    if text[:1] == "[":  # the usual case, without the two searches for white space
        value, end = decoder.raw_decode(text)
        if end == len(text):
            return value
    return decoder.decode(text)


def _form(v: dict[str, Any]) -> Any:
    for key, value in v.items() if len(v) == 1 else ():
        return _FORMS[key](value) if key in _FORMS else v
    return v


def _map(pairs: list[Any]) -> dict[Any, Any]:
    table = dict(pairs)
    if len(table) < len(pairs):
        _warn_of_merged_keys()
    return table


def _warn_of_merged_keys() -> None:
    _warn_once(
        "a table has both true and 1, or false and 0, which are one key in a dict, so an entry is lost: use string keys"
    )


# What JSON has no form for: docs/HTTP.md#values.
_FORMS: dict[str, typing.Callable[[Any], Any]] = {"$number": float, "$bytes": base64.b64decode, "$map": _map}
_SCALARS: dict[type, typing.Callable[[Any], str]] = {str: json.encoder.encode_basestring, int: repr}
_ENCODER = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), allow_nan=False, default=_unsupported)
_DECODER, _HOOKED_DECODER = json.JSONDecoder(), json.JSONDecoder(object_hook=_form)

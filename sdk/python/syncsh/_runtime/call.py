"""A call, and how its outcome reaches the caller."""

from __future__ import annotations

import concurrent.futures
import contextlib
import typing
from typing import Any
from urllib.parse import unquote

from .link import _Nodes
from .process import _now
from .values import SyncshError, _encode, _shaped

_Kind = typing.Literal["write", "query", "renewal"]  # a renewal may be repeated, so it needs no session


class _Call:
    """A call, shared by its caller and the thread that sends it.

    The caller sets abandoned and then reads in_flight; the sender sets in_flight and then reads
    abandoned. So a call that is reported as not sent is never sent.
    """

    __slots__ = (
        "abandoned", "acting", "after", "answer", "by", "caller", "in_flight", "index", "last", "line", "loop", "maybe",
        "nodes", "object", "returns", "subject", "timeout", "waiter",
    )  # fmt: skip

    def __init__(self, nodes: _Nodes, acting: str, line: Any, returns: int, timeout: float):
        self.nodes, self.acting, self.returns, self.timeout = nodes, acting, returns, timeout
        self.object = str(line[0] if type(line) is list else line.get("create") or line.get("drop"))
        self.subject: object = (acting, self.object) if acting else self.object  # different users' calls need no order
        self.line = _encode(line).encode()
        self.by = _now() + timeout
        self.abandoned = self.in_flight = False
        self.maybe = False  # an earlier attempt may have taken effect
        self.last: SyncshError | None = None  # why the last attempt failed
        self.answer: Any = None  # a list of values, or an error
        self.index = 0  # in the log, once it has taken effect
        self.waiter: Any = None  # a bell to ring, or a future
        self.loop: Any = None  # the event loop or backlog that completes the future
        self.caller: object = None  # set if later calls of this caller, or with this subject, must follow this one
        self.after: typing.Collection[concurrent.futures.Future[Any]] = ()  # it is not sent before these are done

    def copy(self) -> _Call:
        """Returns an independent call with the same line and deadline."""
        copy = _Call.__new__(_Call)
        for name in self.__slots__:
            setattr(copy, name, getattr(self, name))
        return copy

    def size(self) -> int:
        """Returns about the bytes that it takes in a batch."""
        return len(self.line) + (len(self.acting) + 11 if self.acting else 1)

    def line_with_user(self) -> bytes:
        """Returns its line for a batch with several users."""
        if not self.acting:
            return self.line
        user = b'"as":' + _encode(unquote(self.acting)).encode()
        return (b"[{%s}," if self.line.startswith(b"[") else b"{%s,") % user + self.line[1:]

    def pending(self, now: float) -> bool:
        return self.answer is None and not self.abandoned and now < self.by

    def fail(self, problem: dict[str, Any], repeatable: bool) -> None:
        """Records a failed attempt, and ends the call unless it is to be retried.

        repeatable: it can't execute twice.
        """
        self.last = e = SyncshError(**problem)
        self.maybe = self.maybe or e.happened is None and e.code != "session"
        if not (_retryable(problem) and (repeatable or not self.maybe)):
            if self.maybe and e.happened is False and e.code not in ("script", "budget"):
                e.happened = None  # only the method's own error says anything about earlier attempts
            self.index, self.answer = (e.index or 0) if e.happened else 0, e
        self.in_flight = False

    def outcome(self) -> Any:
        """Abandons the call. Returns its result, or the SyncshError to raise."""
        self.abandoned = True
        unknown, answer = self.in_flight or self.maybe, self.answer
        if type(answer) is list:
            return _shaped(answer, self.returns)
        if answer is not None:
            return answer
        e = self.last or SyncshError("timeout", f"no response within {self.timeout:g} s", None, 504)
        return SyncshError(e.code, e.detail, None if unknown else False, e.status, None, e.index)


def _retryable(problem: dict[str, Any]) -> bool:
    return bool(problem["status"] >= 503 or problem["code"] == "session")


def _wake(calls: list[_Call]) -> None:
    """Resumes the callers, with one wake-up per event loop. Waking a caller twice is harmless."""
    by_loop: dict[Any, list[_Call]] = {}
    for call in calls:
        by_loop.setdefault(call.loop, []).append(call)
    for call in by_loop.pop(None, ()):
        call.waiter.ring()
    for loop, group in by_loop.items():
        with contextlib.suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(_complete, group)


def _complete(calls: list[_Call]) -> None:
    for call in calls:
        if not call.waiter.done():
            outcome = call.outcome()
            if type(outcome) is SyncshError:
                call.waiter.set_exception(outcome)
            else:
                call.waiter.set_result(outcome)

"""A call, and how its outcome reaches the caller."""

from __future__ import annotations

import concurrent.futures
import contextlib
import typing
from typing import Any
from urllib.parse import unquote

from .link import _Nodes
from .process import _now
from .values import _GATEWAY_TIMEOUT, _UNAVAILABLE, SyncshError, _copy_error, _encode, _shaped

# A "query" is linearizable, and a "weak" one has the client's read mode. A renewal may be repeated, so it needs no
# session.
_Kind = typing.Literal["write", "query", "weak", "renewal"]
_USER_OVERHEAD = len('{"as":""},')  # bytes that name a user in a line, besides the name


class _Call:
    """A call, shared by its caller and the thread that sends it.

    The caller sets abandoned and then reads in_flight; the sender sets in_flight and then reads
    abandoned. So a call that is reported as not sent is never sent.
    """

    __slots__ = (
        "abandoned", "acting", "answer", "caller", "deadline", "gates", "in_flight", "index", "last_error", "line",
        "loop", "may_have_happened", "nodes", "object", "returns", "subject", "timeout", "waiter",
    )  # fmt: skip

    def __init__(self, nodes: _Nodes, acting: str, line: Any, returns: int, timeout: float):
        """line: [object, method, *arguments], or a dict with "create" or "drop"."""
        self.nodes = nodes
        self.acting = acting
        self.object = str(line[0] if type(line) is list else line.get("create") or line.get("drop"))
        self.line = _encode(line).encode()
        self.returns = returns
        self.timeout = timeout
        self.deadline = _now() + timeout

        # Its order among other calls.
        self.subject: object = (acting, self.object) if acting else self.object  # different users' calls need no order
        self.caller: object = None  # set if later calls of this caller, or with this subject, must follow this one
        self.gates: typing.Collection[concurrent.futures.Future[Any]] = ()  # it is not sent before these are done

        # Its progress.
        self.in_flight = False
        self.may_have_happened = False  # in an earlier attempt
        self.last_error: SyncshError | None = None  # why the last attempt failed
        self.answer: list[Any] | SyncshError | None = None
        self.index = 0  # in the log, once it has taken effect

        # Its caller.
        self.abandoned = False
        self.waiter: Any = None  # a bell to ring, or a future
        self.loop: Any = None  # the event loop or backlog that completes the future

    def copy(self) -> _Call:
        """Returns an independent call with the same line and deadline."""
        copy = _Call.__new__(_Call)
        for name in self.__slots__:
            setattr(copy, name, getattr(self, name))
        return copy

    def size(self) -> int:
        """Returns about the bytes that it takes in a batch, including its newline."""
        user_size = len(self.acting) + _USER_OVERHEAD if self.acting else 0
        return len(self.line) + user_size + 1

    def line_with_user(self) -> bytes:
        """Returns its line for a batch with several users."""
        if not self.acting:
            return self.line
        user = b'"as":' + _encode(unquote(self.acting)).encode()
        rest = self.line[1:]
        if self.line.startswith(b"["):
            return b"[{" + user + b"}," + rest
        return b"{" + user + b"," + rest

    def awaits_answer(self) -> bool:
        return self.answer is None and not self.abandoned

    def pending(self, now: float) -> bool:
        """Whether it awaits an answer, and has time left."""
        return self.answer is None and not self.abandoned and now < self.deadline

    def has_run(self) -> bool:
        """Whether its method has returned or raised. Any other error may come from a node that has logged nothing."""
        answer = self.answer
        return type(answer) is list or isinstance(answer, SyncshError) and answer.code == "script"

    def could_still_run(self) -> bool:
        """Whether an attempt has left its outcome unknown."""
        answer = self.answer
        if answer is None:
            return self.in_flight or self.may_have_happened
        return isinstance(answer, SyncshError) and answer.happened is None

    def succeed(self, values: list[Any], index: int) -> None:
        self.index = index
        self.answer = values
        self.in_flight = False  # last, or its caller could take it for unsent

    def fail(self, error: SyncshError, *, repeatable: bool) -> None:
        """Records a failed attempt, and ends the call unless it is to be retried.

        repeatable: it can't execute twice.
        """
        self.last_error = error = _copy_error(error)  # a batch's calls share an error, but each caller raises its own
        if error.happened is None and error.code != "session":
            self.may_have_happened = True
        retried = _is_retryable(error) and (repeatable or not self.may_have_happened)
        if not retried:
            self._end_with(error)
        self.in_flight = False  # last, or its caller could take it for unsent

    def _end_with(self, error: SyncshError) -> None:
        # Only the method's own error says anything about earlier attempts.
        from_method = error.code in ("script", "budget")
        if self.may_have_happened and error.happened is False and not from_method:
            error.happened = None
        if error.happened:
            self.index = error.index or 0
        self.answer = error

    def outcome(self) -> Any:
        """Abandons the call. Returns its result, or the SyncshError to raise."""
        self.abandoned = True
        unknown = self.in_flight or self.may_have_happened  # before the answer, which the sender sets first
        answer = self.answer
        if type(answer) is list:
            return _shaped(answer, self.returns)
        if answer is not None:
            return answer

        happened = None if unknown else False
        last = self.last_error
        if last is None:
            return SyncshError("timeout", f"no response within {self.timeout:g} s", happened, _GATEWAY_TIMEOUT)
        error = SyncshError(last.code, last.detail, happened, last.status, index=last.index)
        return self.nodes._final(error, self.deadline - self.timeout, self.timeout)


def _is_retryable(error: SyncshError) -> bool:
    return error.status >= _UNAVAILABLE or error.code == "session"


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

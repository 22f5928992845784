"""The retries that execute a batch of calls exactly once."""

from __future__ import annotations

import operator
import re
import time
import typing
from typing import Any

from .call import _Call, _Kind, _retryable
from .link import _Link, _Nodes, _Request
from .notices import _warn_once
from .pace import _Pace
from .process import _from_signal_handler, _now
from .values import SyncshError, _decode

_Report = typing.Callable[[list[_Call]], object]
_Response = typing.Iterable[str]
_Problems = dict[_Call, dict[str, Any]]
_BY, _TIMEOUT = operator.attrgetter("by"), operator.attrgetter("timeout")
_SUCCESS = re.compile(r'{"values":(\[.*\]),"index":(\d+)}\n')
_RENEWAL_PATIENCE = 30.0  # seconds; meanwhile, renewal.py tries other nodes


class _Lane:
    """A connection and, for writes, a session. It has one batch in flight at a time."""

    def __init__(self, kind: _Kind, pace: _Pace):
        self.link = _Link()
        self.size_max = 1 << 20  # of a batch: nginx's default limit, halved when a proxy rejects a batch
        self.too_old = False  # the node rejected the last batch, because it had several users; that had no effect
        self._kind, self._pace = kind, pace
        self._plain = _Request("calls?read=linearizable&" if kind == "query" else "calls?")  # the option refuses writes
        self._request = self._plain  # of the last attempt
        self._session, self._serial = 0, 1  # the sequence number of the batch's first call

    def send(self, calls: list[_Call], report: _Report | None = None) -> None:
        """Retries a batch until its calls have ended or expired, or too_old is set.

        It remains usable if it is interrupted.

        report() gets the calls as they end. It is also called when an attempt has been sent or has failed.
        Without it, there must be only one call, which its caller is sending.
        """
        self.too_old = False
        try:
            response = None if report else self._shortcut(calls[0])
            too_large = self._retry(calls, report, response) if response is None or calls[0].answer is None else None
        except BaseException:
            self.link.close()  # the response may still arrive
            raise
        finally:
            self._serial += len(calls)
        if too_large:
            self.size_max = sum(len(c.line) for c in too_large) // 2
            self.send(too_large[: len(too_large) // 2], report)
            if not self.too_old:
                self.send(too_large[len(too_large) // 2 :], report)

    def _shortcut(self, call: _Call) -> _Response | None:
        """Sends a call like the previous one, if possible, and ends it if it succeeds at once. This only saves CPU."""
        if not self._session and self._kind != "query":
            return None
        request = self._plain.acting_for(call.acting)
        if request.url != self._request.url:
            return None
        call.in_flight = True
        response = self.link.repeat(
            call.nodes, call.nodes._first_try(call.timeout), call.by, call.line, request.head + self._key()
        )
        call.in_flight = response is not None
        if type(response) is tuple and (success := _SUCCESS.fullmatch(response[0])):
            try:
                call.index, call.answer = int(success[2]), _decode(success[1])
                call.in_flight = False
            except _FAILURES as why:  # _attempt deals with a malformed response
                if _from_signal_handler(why):
                    raise
        return response

    def _key(self) -> str:
        return f"Idempotency-Key: {self._session}.{self._serial}\r\n" if self._session else ""

    def _retry(self, calls: list[_Call], report: _Report | None, response: _Response | None) -> list[_Call]:
        """Returns the calls that must be sent in smaller batches.

        response: that of the first attempt, if it has been sent.

        A call keeps its sequence number and its bytes in all attempts.
        """
        timeout = min(map(_TIMEOUT, calls))
        patience = min(timeout, _RENEWAL_PATIENCE) if self._kind == "renewal" else calls[0].nodes._first_try(timeout)
        pause, began = 0.01, _now() if response is None else self.link.began
        while left := self._worth_sending(calls, began, report):
            problems, response = self._attempt(calls, left, patience, report, response), None
            if not problems:
                break
            too_large = len(left) > 1 and all(p["status"] == 413 for p in problems.values())
            too_old = all(p["detail"].startswith('unknown option "as"') for p in problems.values())
            if (too_large or too_old) and not any(c.maybe for c in left):
                for call in left:
                    call.in_flight = False
                self.too_old = too_old
                return left if too_large else []
            if too_old:  # only a newer node can settle them
                problems = {call: {**problem, "status": 503} for call, problem in problems.items()}
            codes = {p["code"] for p in problems.values()}
            if "session" in codes:  # it has expired
                self._session = 0
            if "timeout" in codes:
                self._pace.lost()
            if "overloaded" in codes:
                self._pace.overloaded()
            for call, problem in problems.items():
                call.fail(problem, self._kind != "write" or self._session != 0)
            if report:
                report([call for call in problems if call.answer is not None])
            now = _now()
            if now - began > 0.8 * patience:
                patience *= 2  # the call or the network may be slow, not the node
            elif len(problems) == len(left) and (
                rests := [c.by - now for c in left if c.pending(now)]
            ):  # otherwise there is progress
                time.sleep(min(pause, max(rests)))
                pause = min(2 * pause, 0.5, patience / 4)
            began = _now()
        return []

    def _worth_sending(self, calls: list[_Call], now: float, report: _Report | None) -> list[_Call]:
        """Ends the calls that have waited until too little time is left, and returns the others.

        An outage is retried to the end.
        """
        left, reserve = [c for c in calls if c.pending(now)], 0 if self._kind == "renewal" else self._pace.reserve()
        late = [c for c in left if c.by - now < reserve and c.by - now < c.timeout / 2 and not (c.maybe or c.in_flight)]
        if not (late := [c for c in late if c.last is None or c.last.code == "overloaded"]):
            return left
        for call in late:
            call.answer = call.last or SyncshError(
                "overloaded", "the call waited for earlier ones until too little time was left", False, 503
            )
        if report:
            report(late)
        return [c for c in left if c.answer is None]

    def _attempt(
        self, calls: list[_Call], left: list[_Call], patience: float, report: _Report | None, response: _Response | None
    ) -> _Problems:
        """Sends a batch to one node, unless there is a response.

        Returns the calls that did not end there, each with its problem.
        """
        link, sent = self.link, response is not None
        refused: _Problems = {}
        try:
            if response is None:
                by = max(map(_BY, left))
                # A call that has had no effect so far must hear that before its own deadline.
                self._open(left[0].nodes, patience, by, min([c.by for c in left if not c.maybe], default=by))
                sent, now = True, _now()
                for call in left:
                    call.in_flight = True
                    call.in_flight = call.pending(now)
                self._send(calls)
                if report:
                    report([])
                response = link.response()
            _read_answers(response, calls, refused, report)
            for call in left:
                if call.in_flight and call not in refused:
                    raise ValueError("the response is incomplete")
            # An overloaded object or leader is the same through every node.
            if refused and any(p["status"] >= 503 and p["code"] != "overloaded" for p in refused.values()):
                link.leave()
            return refused
        except _FAILURES as why:
            if _from_signal_handler(why):
                raise
            e = why if isinstance(why, SyncshError) else link.lost(why, None)
            problem = {**vars(e), "happened": e.happened if sent else False}
            return {c: refused.get(c, problem) for c in left if c.in_flight or not sent}

    def _send(self, calls: list[_Call]) -> None:
        """Sends the request for a batch. If its calls act for different users, their lines name these."""
        if len({c.acting for c in calls}) > 1:
            request, lines = (
                _Request(self._plain.url + "as=lines&"),
                [c.line_with_user() if c.in_flight else b"null" for c in calls],
            )
        else:
            request, lines = (
                self._plain.acting_for(calls[0].acting),
                [c.line if c.in_flight else b"null" for c in calls],
            )
        self._request = request
        self.link.send(request.url, b"\n".join(lines), request.head + self._key())

    def _open(self, nodes: _Nodes, patience: float, by: float, due: float) -> None:
        """Connects, and opens a session if one is needed."""
        if self._kind == "write" and self._session == 0:
            self.link.open(nodes, patience, by)
            self._session, self._serial = _decode("".join(self.link.request("session?", b"")))["session"], 1
        self.link.open(nodes, patience, by, due)


def _read_answers(response: _Response, calls: list[_Call], refused: _Problems, report: _Report | None) -> None:
    """Ends calls as their lines of a response arrive. Adds those that a retry may help to `refused`."""
    position = -1
    for lines in response:
        ended = []
        try:
            for answer in _decode("[" + lines.strip().replace("\n", ",") + "]"):
                position = answer.get("position", position + 1)
                call = calls[position]
                if not call.in_flight:
                    continue
                if "values" in answer:
                    call.index, call.answer = answer.get("index", 0), list(answer["values"])
                    call.in_flight = False
                elif _retryable(vars(SyncshError(**answer))):
                    refused[call] = answer
                    continue
                else:
                    call.fail(answer, False)
                ended.append(call)
                for warning in answer.get("warnings", ()):
                    _warn_once(warning)
        finally:
            if report:
                report(ended)


# What a node or a malformed response can cause. Any other exception interrupts a caller that does its own I/O.
_FAILURES = SyncshError, ValueError, TypeError, LookupError, AttributeError, RecursionError

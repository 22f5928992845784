"""Renewals of leases, which can afford neither to wait for a frozen node nor to give up on a slow one."""

from __future__ import annotations

import typing

from .call import _Call
from .process import _now
from .threads import _Bell, _spawn

_RENEWALS = 3  # requests in flight for one renewal


def _send_renewal(call: _Call, send: typing.Callable[[_Call], object]) -> _Call:
    """Sends copies of a renewal, each on a thread of its own, and returns the one that has its outcome.

    If a node is silent, its request stays open while another goes to the next node. The first response counts.
    """
    nodes, ended = call.nodes, _Bell()
    interval = min(nodes._first_try(call.timeout), call.timeout / 3)
    copies: list[_Call] = []
    finished: list[_Call] = []

    def run(copy: _Call) -> None:
        try:
            send(copy)
        finally:
            finished.append(copy)
            ended.ring()

    try:
        while True:
            at = nodes._at
            copies.append(call.copy())
            try:
                _spawn(run, copies[-1])
            except RuntimeError:  # there can be no threads
                run(copies[-1])
            is_last = len(copies) == _RENEWALS
            by = call.deadline if is_last else min(_now() + interval, call.deadline)
            while not finished and _now() < by:
                ended.wait_monotonic(by)
            if finished or is_last or _now() >= call.deadline:
                return next((copy for copy in copies if copy.answer is not None), copies[0])
            nodes._leave(at)
    finally:
        for copy in copies:
            copy.abandoned = True

"""Small batches that an event loop sends itself."""

from __future__ import annotations

import asyncio
import builtins
import collections
import contextlib
import itertools
import os
import threading
import typing
import weakref

from .call import _Call
from .lane import _Lane, _Response
from .link import _failing
from .order import _Order
from .process import _now
from .threads import _unlocking
from .values import SyncshError

_EXPRESS_TIMEOUT_MIN = 1.0  # seconds; the dispatcher, which enforces deadlines, may see a call late


class _Express:
    """A lane that the idle dispatcher has lent to an event loop. A batch on it saves four thread switches.

    It takes the loop's calls from the dispatcher's inbox, and handles only a plain response that arrives in one piece.
    In any other case it ends, and the dispatcher continues where it stopped. The dispatcher also ends it if it sends
    nothing for a while, so no call depends on a loop that is blocked, stopped or interrupted.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        lane: _Lane,
        inbox: collections.deque[_Call],
        order: _Order,
        finish: typing.Callable[[list[_Call]], object],
        on_end: typing.Callable[[], object],
    ):
        """finish() completes calls on the loop's thread. on_end() wakes the dispatcher."""
        self._loop = loop
        self._lane = lane
        self._inbox = inbox
        self._order = order
        self._finish = finish
        self._on_end = on_end

        self._lock = threading.RLock()  # held while the loop's thread uses the lane or the inbox
        self._ended = False
        self.sent_at = _now()

        # For the dispatcher, after end(). They are right at every point at which the loop's thread may be interrupted.
        self.calls: list[_Call] = []  # the batch, until its callers have been woken
        self.response: _Response | None = None  # None if the batch has not been sent

        # Used only by the loop's thread.
        self._busy = False  # _send() will run, without a further call
        self._awaits_response = False
        self._descriptor = -1  # that the loop watches
        self._close_descriptor: typing.Any = None  # a weakref.finalize, whose stub rejects a change of atexit

    def accept(self, call: _Call) -> bool:
        """Returns whether it will attend to a call that has been added to the inbox."""
        if not self._suits(call):
            return False
        if not self._busy:
            self._busy = True
            self._loop.call_soon(self._send)  # after the other tasks that are ready, whose calls join the batch
        return True

    def end(self, seconds: float = -1) -> bool:
        """Ends it from another thread. Returns False if the loop's thread still uses it after so many seconds."""
        self._ended = True
        if not self._lock.acquire(timeout=seconds):
            return False
        self._lock.release()
        if self._descriptor >= 0:
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._unwatch)
        return True

    def _suits(self, call: _Call) -> bool:
        return call.loop is self._loop and not call.gates and call.timeout >= _EXPRESS_TIMEOUT_MIN

    @_unlocking
    def _send(self) -> None:
        with self._lock:
            if self._ended or not self._inbox:
                self._busy = False
                self._unwatch()
                return
            self.response = None
            _move_calls(self._inbox, self.calls)
            if not (self._may_send() and self._watch() and self._send_batch()):
                self._give_up()

    def _may_send(self) -> bool:
        calls = self.calls
        if not calls or not all(map(self._suits, calls)):
            return False
        return self._order.is_small_and_quick(calls) and self._lane.is_ready(calls[0].nodes)

    def _send_batch(self) -> bool:
        link = self._lane.link
        self.sent_at = _now()
        request = self._lane.begin_now(self.calls)
        self.response = link.interrupted_response()
        try:
            link.send(*request, wait=False)
        except SyncshError as error:
            self.response = _failing(error)
            return False
        self.response = link.later_response()
        self._awaits_response = True
        return True

    @_unlocking
    def _receive(self) -> None:
        with self._lock:
            if self._ended:
                self._unwatch()
            elif not (self._awaits_response and self._read_response()):
                self._give_up()

    def _read_response(self) -> bool:
        link = self._lane.link
        self._awaits_response = False
        self.response = link.interrupted_response()
        response = link.response_now()
        if response is None:  # TLS has sent something of its own
            self.response = link.later_response()
            self._awaits_response = True
            return True
        self.response = response
        if not self._lane.end_now(self.calls, response):
            return False
        self._finish(self.calls)
        self.calls = []
        self._loop.call_soon(self._send)  # after the callers, which may make their next calls
        return True

    def _give_up(self) -> None:
        self._ended = True
        self._on_end()
        self._unwatch()

    def _watch(self) -> bool:
        """Has the loop watch the connection, and returns whether it can.

        It gets a descriptor of its own. The lane's may be closed while the loop is blocked, and its number be reused.
        """
        if self._descriptor >= 0:
            return True
        try:
            descriptor = os.dup(self._lane.link.fileno())
            self._close_descriptor = weakref.finalize(self, os.close, descriptor)  # the loop may never run again
            self._close_descriptor.atexit = False  # a later exit handler may run the loop
            self._descriptor = descriptor
            self._loop.add_reader(descriptor, self._receive)
        except (OSError, builtins.NotImplementedError):
            return False
        return True

    def _unwatch(self) -> None:
        if self._descriptor < 0 or self._close_descriptor is None:
            return
        with contextlib.suppress(builtins.NotImplementedError):
            self._loop.remove_reader(self._descriptor)
        descriptor, self._descriptor = self._descriptor, -1
        if self._close_descriptor.detach():  # calling it would do nothing in an exit handler
            os.close(descriptor)


def _move_calls(inbox: collections.deque[_Call], into: list[_Call]) -> None:
    """Empties an inbox. It runs no Python code between removing a call and adding it, so no interruption loses one."""
    try:
        into.extend(itertools.starmap(inbox.popleft, itertools.repeat((), len(inbox))))
    except builtins.IndexError:  # another thread was faster
        pass

"""Background threads. Unlike an executor's, they delay the program's exit only on request."""

from __future__ import annotations

import asyncio
import atexit
import concurrent.futures
import os
import queue
import sys
import threading
import time
import typing
from typing import Any


def _spawn(function: typing.Callable[..., object], *args: Any) -> threading.Thread:
    """Starts a thread. Raises RuntimeError if there can be none, as in some versions' atexit handlers."""
    thread = threading.Thread(target=function, args=args, name="syncsh", daemon=True)
    thread.start()
    return thread


def _in_thread(function: typing.Callable[..., Any], *args: Any) -> concurrent.futures.Future[Any]:
    """Runs a function that may block forever."""
    future: concurrent.futures.Future[Any] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(function(*args))
        except Exception as e:  # noqa: BLE001 (the future has it)
            future.set_exception(e)

    _spawn(run)
    return future


def _in_event_loop() -> bool:
    try:
        return asyncio.get_running_loop() is not None
    except RuntimeError:
        return False


# Futures that the program's exit waits for, with their callbacks, and until when at most.
_UNFINISHED: dict[Any, float] = {}


def _finish_before_exit(future: concurrent.futures.Future[Any], seconds: float) -> None:
    _UNFINISHED[future] = time.monotonic() + seconds
    future.add_done_callback(lambda _: _UNFINISHED.pop(future, None))


def _await_unfinished() -> None:
    for future, by in _UNFINISHED.copy().items():
        while future in _UNFINISHED and time.monotonic() < by:
            time.sleep(0.005)


def _join(thread: threading.Thread | None) -> None:
    if thread is not None and thread is not threading.current_thread():
        thread.join()


def _shielded(callback: typing.Callable[..., object], *args: Any) -> None:
    """Calls the user's code on one of the client's threads, which must survive it."""
    try:
        callback(*args)
    except BaseException:  # noqa: BLE001 (reported like that of any thread)
        threading.excepthook(threading.ExceptHookArgs((*sys.exc_info(), threading.current_thread())))


class _Worker:
    """Runs functions in order on one thread, which starts with the first of them."""

    def __init__(self) -> None:
        self._inbox: queue.SimpleQueue[tuple[Any, ...]] = queue.SimpleQueue()
        self._starting = threading.Lock()
        self.thread: threading.Thread | None = None

    def call_soon_threadsafe(self, function: typing.Callable[..., object], *args: Any) -> None:
        """Named as in an event loop, so that either can be given the results of calls."""
        if self.thread is None:
            try:
                with self._starting:
                    self.thread = self.thread or _spawn(self._run)
            except RuntimeError:
                return _shielded(function, *args)
        self._inbox.put((function, *args))

    def stop(self) -> None:
        """Ends the thread after the functions that it has been given."""
        self._inbox.put(())

    def _run(self) -> None:
        while work := self._inbox.get():
            _shielded(*work)
            del work  # an idle thread must not keep its cluster alive


atexit.register(_await_unfinished)
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_UNFINISHED.clear)

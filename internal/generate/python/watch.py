"""Streams of server-sent events: watches and subscriptions."""

from __future__ import annotations

import asyncio
import builtins
import collections
import contextlib
import math
import os
import threading
import time
import typing
from collections.abc import Iterator
from typing import Any
from urllib.parse import quote

from .link import _TRY, _Link, _Nodes
from .process import _now
from .threads import _started_future, _Worker
from .values import SyncshError, _decode, _encode


def _check_path(object: Any, path: tuple[Any, ...]) -> None:
    if not isinstance(object, (str, bytes)):
        raise TypeError(f"expected the name of an object, not a {type(object).__name__}")
    if any(isinstance(key, (list, tuple, dict)) for key in path):
        raise TypeError("a path's keys are strings, numbers or booleans: pass each as an argument of its own")


def _url_path(object: str, path: typing.Iterable[Any]) -> str:
    keys = [_encode(key).replace("/", "\\u002f") for key in path]  # proxies decode %2F
    return "/".join(quote(segment, "") for segment in [object, *keys])


def _follow(
    nodes: _Nodes, link: _Link, url: str, last: Any, begun: bool, reconnect: typing.Callable[[], bool] = lambda: False
) -> typing.Generator[tuple[list[dict[str, Any]], Any], None, None]:
    """Yields the records of whole messages, possibly none, with the id to resume from, until the link is stopped.

    Once it has begun, here or in a parent process, it outlasts outages. After each yield, reconnect() says whether
    to replace the request.
    """
    by, patience, outdated = math.inf if begun else _now() + nodes.timeout, nodes._first_try(nodes.timeout), 0
    while not link.stopped:
        try:
            link.open(nodes, patience, by)
            message: dict[str, str] = {}
            for lines in link.request(url, None, "" if last is None else f"Last-Event-ID: {quote(str(last))}\r\n"):
                records: list[dict[str, Any]] = []
                complete = False
                for line in lines.split("\n")[:-1]:
                    name, _, value = line.partition(": ")
                    if line:
                        message[name] = value
                    elif "id" in message or "data" in message:
                        records += _decode(message["data"]) if "data" in message else []
                        last, complete, message = message.get("id", last), True, {}
                if complete:
                    by, patience = math.inf, _TRY
                    yield records, last
                    if reconnect():
                        break
        except SyncshError as e:
            if e.status == 404 and e.detail.startswith("there is nothing at /v1/mirror"):
                if (outdated := outdated + 1) >= len(nodes.nodes) and by < math.inf:
                    raise SyncshError(e.code, "mirrors require a newer version of syncsh: upgrade the nodes", False, 404) from None
            elif not link.stopped and (e.status < 503 or _now() + patience / 10 > by):
                raise
        finally:
            link.close()
        if not link.stopped:
            link.leave()
            time.sleep(min(0.25, patience / 10))


class _Position(typing.NamedTuple):
    """How far a watch has come. It is replaced as a whole, so that a fork can't see it half updated."""

    unread: collections.deque[dict[str, Any]]
    last: Any  # the id of the last message
    begun: bool


class _Reading:
    """The reading of one message. Only event loops use its future: a signal handler's exception can leave a future locked."""

    def __init__(self) -> None:
        self.future, self.over = _started_future(), False
        self._latch = threading.Lock()
        self._latch.acquire()

    def end(self) -> None:
        self.over = True
        self._latch.release()
        self.future.set_result(None)

    def wait(self) -> None:
        with self._latch:
            pass


class _Feed:
    """A watch's connection in one process. It reads on a thread of its own, so that an interrupted wait loses nothing."""

    def __init__(self, nodes: _Nodes, url: str, position: _Position):
        self.position, self.pid = position, os.getpid()
        self.error: Exception | None = None  # final
        self._link, self._worker = _Link(), _Worker()
        self._messages = _follow(nodes, self._link, url, position.last, position.begun)
        self._reading: _Reading | None = None

    def read(self) -> _Reading:
        """Starts to read the next message, unless that is in progress."""
        if (reading := self._reading) is None or reading.over:
            reading = _Reading()
            self._worker.call_soon_threadsafe(self._read, reading)
            self._reading = reading
        return reading

    def _read(self, reading: _Reading) -> None:
        try:
            if not self.position.unread:
                if (message := next(self._messages, None)) is None:
                    raise SyncshError("closed", "the watch is closed", False, 409)
                self.position = _Position(collections.deque(message[0]), message[1], True)
        except Exception as e:  # noqa: BLE001 (the reader gets it)
            self.error = e
            self._worker.stop()
        finally:
            reading.end()

    def close(self) -> None:
        self._link.stop()
        if self._reading is not None and self.pid == os.getpid():
            self._worker.call_soon_threadsafe(self._disconnect)
        self._worker.stop()

    def _disconnect(self) -> None:
        with contextlib.suppress(ValueError):  # without a worker thread, a caller may be reading: it ends now
            self._messages.close()


class _Watch(Iterator[dict[str, Any]]):
    """Yields updates to `for` or `async for`, until close(). A forked child continues from the same position."""

    def __init__(self, nodes: _Nodes, url: str, last: Any):
        self._nodes, self._url, self._closed = nodes, url, False
        self._feed = _Feed(nodes, url, _Position(collections.deque(), last, False))

    def _own_feed(self) -> _Feed:
        if (feed := self._feed).pid != os.getpid():
            self._feed = feed = _Feed(self._nodes, self._url, feed.position)
        return feed

    def _read_ahead(self) -> _Reading:
        return self._own_feed().read()

    def _arrived(self) -> typing.Iterable[dict[str, Any]]:
        """Returns an iterable whose first step takes the next update, if that has arrived.

        Python runs signal handlers after a call, where an exception would lose what popleft() has returned.
        From 3.10 on, it runs none between the step of a `for` and a `return`.
        """
        feed = self._own_feed()
        if feed.position.unread:
            return iter(feed.position.unread.popleft, None)
        if feed.error is not None and not self._closed:
            raise feed.error
        return ()

    def __next__(self) -> dict[str, Any]:
        while not self._closed:
            for update in self._arrived():
                return update
            self._read_ahead().wait()
        raise builtins.StopIteration

    def __aiter__(self) -> _Watch:
        return self

    async def __anext__(self) -> dict[str, Any]:
        while not self._closed:
            for update in self._arrived():
                return update
            await asyncio.wrap_future(self._read_ahead().future)
        raise StopAsyncIteration

    def close(self) -> None:
        self._closed = True
        self._feed.close()

    __del__ = close

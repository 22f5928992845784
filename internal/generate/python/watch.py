"""Streams of server-sent events: watches and subscriptions."""

from __future__ import annotations

import asyncio
import collections
import concurrent.futures
import contextlib
import math
import time
import typing
from collections.abc import Iterator
from typing import Any
from urllib.parse import quote

from .link import _TRY, _Link, _Nodes
from .threads import _in_thread
from .values import SyncshError, _decode, _encode


def _url_path(object: str, path: typing.Iterable[Any]) -> str:
    keys = [_encode(key).replace("/", "\\u002f") for key in path]  # proxies decode %2F
    return "/".join(quote(segment, "") for segment in [object, *keys])


def _follow(
    nodes: _Nodes, link: _Link, url: str, last: Any, reconnect: typing.Callable[[], bool] = lambda: False
) -> typing.Generator[list[dict[str, Any]], None, None]:
    """Yields the records of whole messages, possibly none, until the link is stopped. Once begun, it outlasts outages.

    After each yield, reconnect() says whether to replace the request.
    """
    by, patience, outdated = time.monotonic() + nodes.timeout, nodes._first_try(nodes.timeout), 0
    while not link.stopped:
        try:
            link.open(nodes, patience, by)
            message: dict[str, str] = {}
            for lines in link.request(url, None, {} if last is None else {"Last-Event-ID": quote(str(last))}):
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
                    yield records
                    if reconnect():
                        break
        except SyncshError as e:
            if e.status == 404 and e.detail.startswith("there is nothing at /v1/mirror"):
                if (outdated := outdated + 1) >= len(nodes.nodes) and by < math.inf:
                    raise SyncshError(e.code, "mirrors require a newer version of syncsh: upgrade the nodes", False, 404) from None
            elif not link.stopped and (e.status < 503 or time.monotonic() + patience / 10 > by):
                raise
        finally:
            link.close()
        if not link.stopped:
            link.leave()
            time.sleep(min(0.25, patience / 10))


class _Watch(Iterator[dict[str, Any]]):
    """Yields updates to `for` or `async for`, until close()."""

    def __init__(self, nodes: _Nodes, url: str, last: Any):
        self._link = _Link()
        self._messages = _follow(nodes, self._link, url, last)
        self._steps: collections.deque[dict[str, Any]] = collections.deque()
        self._reading: concurrent.futures.Future[Any] | None = None

    def _read_ahead(self) -> concurrent.futures.Future[Any]:
        """Reads the next message in a thread. The read outlives a cancellation, so that its message is not lost."""
        self._reading = self._reading or _in_thread(next, self._messages, None)
        return self._reading

    def __next__(self) -> dict[str, Any]:
        while not self._steps:
            if self._reading is None:
                self._steps.extend(next(self._messages))
            else:
                self._reading.exception()  # waits
                reading, self._reading = self._reading, None
                self._steps.extend(reading.result() or [])
        return self._steps.popleft()

    def __aiter__(self) -> _Watch:
        return self

    async def __anext__(self) -> dict[str, Any]:
        while not self._steps:
            message = await asyncio.wrap_future(self._read_ahead())
            self._reading = None
            if message is None:
                raise StopAsyncIteration
            self._steps.extend(message)
        return self._steps.popleft()

    def close(self) -> None:
        self._link.stop()
        self._steps.clear()
        with contextlib.suppress(ValueError):  # another thread waits: it ends now
            self._messages.close()

    __del__ = close

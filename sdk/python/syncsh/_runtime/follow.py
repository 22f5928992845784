"""Server-sent events, and the retries that let a stream outlast its connections."""

from __future__ import annotations

import math
import time
import typing
from collections.abc import Iterator
from typing import Any
from urllib.parse import quote

from .link import _TRY, _Link, _Nodes, _Request
from .process import _now
from .values import SyncshError, _decode, _is_unrouted

_Message = dict[str, str]  # its fields: event, id and data
_Records = list[dict[str, Any]]


def _messages(response: typing.Iterable[str]) -> Iterator[list[_Message]]:
    """Yields the whole messages that have arrived together."""
    message: _Message = {}
    for lines in response:
        complete = []
        for line in lines.split("\n")[:-1]:
            name, _, value = line.partition(": ")
            if line:
                message[name] = value
            elif "id" in message or "data" in message:
                complete.append(message)
                message = {}
        if complete:
            yield complete


class _Follower:
    """Repeats a stream's request from where it stopped.

    Once it has begun, here or in a parent process, it outlasts outages.
    """

    def __init__(self, nodes: _Nodes, link: _Link, request: _Request, last: Any, begun: bool):
        self.link = link
        self.last = last  # the id to resume from
        self.by = math.inf  # the deadline for the first message
        self.patience = nodes._first_try(nodes.timeout)
        self._nodes, self._request, self._begun = nodes, request, begun
        self._routed = False  # a message has arrived, so a proxy does pass this request

    def request(self) -> _Request:
        if self.last is None:
            return self._request
        return self._request._replace(head=f"{self._request.head}Last-Event-ID: {quote(str(self.last))}\r\n")

    def take(self, messages: list[_Message]) -> _Records:
        """Moves past messages, and returns their records, possibly none."""
        records: _Records = []
        for message in messages:
            records += _decode(message["data"]) if "data" in message else []
            self.last = message.get("id", self.last)
        self.by, self.patience = math.inf, _TRY
        self._routed = True
        return records

    def _may_pass(self, error: SyncshError) -> bool:
        return error.status >= 503 or self._routed and _is_unrouted(error)

    def follow(
        self, reconnect: typing.Callable[[], bool] = lambda: False, share: typing.Callable[[], bool] = lambda: False
    ) -> typing.Generator[_Records, None, None]:
        """Yields the records that arrive on the link, until that is stopped.

        After each yield, reconnect() says whether to replace the request. Each attempt begins with share(), which
        either makes the attempt on a shared connection, or returns False to leave it to the link.
        """
        link, began = self.link, _now()
        self.by = math.inf if self._begun else began + self._nodes.timeout
        while not link.stopped:
            try:
                if not share():
                    link.open(self._nodes, self.patience, self.by)
                    for messages in _messages(link.stream(self.request())):
                        yield self.take(messages)
                        if reconnect():
                            break
                    link.leave()
            except SyncshError as e:
                error = self._nodes._final(e, began, self._nodes.timeout)
                if not link.stopped and (not self._may_pass(error) or _now() + self.patience / 10 > self.by):
                    raise error from None
            finally:
                link.close()
            if not link.stopped:
                time.sleep(min(0.25, self.patience / 10))

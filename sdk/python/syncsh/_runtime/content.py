"""How a stream's records change a copy: those of a mirror, and those of a live query."""

from __future__ import annotations

import hashlib
import typing
from typing import Any

from .copy import _Copy
from .follow import _Records
from .listener import _Version
from .tree import _Tree
from .values import SyncshError, _shaped


class _Content(typing.Protocol):  # noqa: PYI046 (stream.py uses it)
    def restart(self) -> None:
        """The node has started a new watch."""

    def receive(self, kind: str, records: _Records) -> None:
        """Gets consecutive records of one kind. It ignores kinds that it does not know."""

    def progress(self, index: int, current: float) -> None:
        """Everything up to the index has been received, and was current at that time."""


class _StateContent:
    """A part of an object's state, which is loaded in pages and then changed."""

    def __init__(self, copy: _Copy, depth: int):
        self._copy, self._depth = copy, depth
        self._loading: _Tree | None = None

    def restart(self) -> None:
        self._loading = None

    def receive(self, kind: str, records: _Records) -> None:
        if kind == "change":
            self._copy.apply(records)
        elif kind == "load":
            self._loading = _Tree(records[-1].get("value"), self._depth)
            self._copy.loading()
        elif kind == "page" and self._loading is not None:
            for page in records:
                self._loading.load(page)
            self._copy.loading()

    def progress(self, index: int, current: float) -> None:
        if self._loading is None:
            self._copy.advance(index, current)
        else:
            self._copy.replace(index, current, self._loading, _Version())
        self._loading = None


class _QueryContent:
    """The result of a query, or its error. Each replaces the last."""

    def __init__(self, copy: _Copy, returns: int):
        self._copy, self._returns = copy, returns
        self._digest = b""  # of the latest
        self._confirmed = False
        self._first: tuple[_Tree, _Version, SyncshError | None] | None = None  # unreadable until a progress dates it

    def restart(self) -> None:
        pass

    def receive(self, kind: str, records: _Records) -> None:
        record = records[-1]
        if kind == "delayed":
            self._copy.delay = record["problem"]["detail"]
        elif kind == "result":
            value = _shaped(record["values"], self._returns)
            self._take(record["index"], value, None, repr(value))  # == would take True for 1, and NaN for a change
        elif kind == "failed":
            e = SyncshError(**record["problem"])
            self._take(record["index"], None, e, f"{e.code} {e.detail!r} {e.value!r}")

    def _take(self, index: int, value: Any, failure: SyncshError | None, text: str) -> None:
        copy, digest = self._copy, hashlib.sha256(text.encode()).digest()
        copy.delay = None
        if digest == self._digest:  # after a reconnection, or if only a value has changed that is not returned
            copy.advance(index, copy.current)
        elif self._confirmed:
            copy.replace(index, copy.current, _Tree(value, 0), _Version(digest), failure)
        else:
            self._first = _Tree(value, 0), _Version(digest), failure
            copy.loading()
        self._digest = digest

    def progress(self, index: int, current: float) -> None:
        self._copy.delay = None
        if self._first is None:
            self._copy.advance(index, current)
        else:
            self._copy.replace(index, current, *self._first)
            self._first, self._confirmed = None, True

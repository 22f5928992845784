"""Python's container protocols for the built-in dict, list and set."""

from __future__ import annotations

import builtins
import operator
import typing
from typing import Any

from .cluster import Cluster
from .values import SyncshError

_PAGE = 1000  # entries per query, unless they are too large for one


class _Pages:
    """Yields the entries of a container from a cursor on, to `for` or `async for`. It can be read once.

    Each page is a query of its own, so calls may run between two.
    """

    def __init__(self, cluster: Cluster, name: str, what: str, cursor: Any = None):
        """what: "keys", "values" or "items" of a dict, "members" of a set, or "positions" for a list's values"""
        if what == "positions" and cursor == 0:  # it has no value, so the first page would look like the last
            cursor = 1
        self._cluster, self._name, self._what, self._cursor = cluster, name, what, cursor
        self._method = {"values": "items", "positions": "values"}.get(what, what)
        self._limit = _PAGE  # 0 after the last page

    def __iter__(self) -> typing.Iterator[Any]:
        while self._limit:
            try:
                page = self._cluster.query(self._name, self._method, self._limit, self._cursor)
            except SyncshError as e:
                self._shrink(e)
            else:
                yield from self._advance(page)

    async def __aiter__(self) -> typing.AsyncIterator[Any]:
        while self._limit:
            try:
                page = await self._cluster.aquery(self._name, self._method, self._limit, self._cursor)
            except SyncshError as e:
                self._shrink(e)
            else:
                for entry in self._advance(page):
                    yield entry

    def all(self) -> list[Any]:
        return list(self)

    def _shrink(self, error: SyncshError) -> None:
        """Halves the page after an error that its size may have caused, and raises any other."""
        if self._limit == 1 or error.code not in ("budget", "script"):
            raise error
        self._limit //= 2

    def _advance(self, page: list[Any]) -> list[Any]:
        if len(page) < self._limit:
            self._limit = 0
        elif self._what == "positions":
            self._cursor = (1 if self._cursor is None else self._cursor) + len(page)
        else:
            self._cursor = page[-1][0] if self._method == "items" else page[-1]
        return [value for _, value in page] if self._what == "values" else page


def _is_collection(value: Any) -> bool:
    """Anything else is sent as it is, for the method to reject."""
    return hasattr(value, "__iter__") and not isinstance(value, (str, bytes, bytearray))


def _as_dict(entries: Any) -> Any:
    """Reads an argument as dict.update does. Lua would take a list of pairs for a table with the keys 1 to n."""
    return dict(entries) if _is_collection(entries) else entries


def _as_list(values: Any) -> Any:
    """Reads an argument as set.update and list.extend do. Lua would take a dict's values instead of its keys."""
    return list(values) if _is_collection(values) else values


def _dict_item(cluster: Cluster, name: str, key: Any) -> Any:
    if key is None or (value := cluster.query(name, "get", key)) is None:  # no value is None
        raise builtins.KeyError(key)
    return value


def _delete_dict_item(cluster: Cluster, name: str, key: Any) -> None:
    if key is None or cluster.call(name, "pop", key) is None:
        raise builtins.KeyError(key)


def _list_position(index: int) -> int:
    """Converts an index, which counts from 0, to a position, which counts from 1. Negative ones are the same."""
    index = operator.index(index)
    return index + 1 if index >= 0 else index


def _change_list_item(cluster: Cluster, name: str, method: str, index: int, *args: Any) -> None:
    """Calls set or pop. An empty list's pop returns None instead of failing."""
    try:
        if cluster.call(name, method, _list_position(index), *args) is not None or method == "set":
            return
    except SyncshError as e:
        if e.code != "script" or "no position" not in e.detail:
            raise
    raise builtins.IndexError("list assignment index out of range")


def _list_item(cluster: Cluster, name: str, index: int | slice) -> Any:
    if not isinstance(index, slice):
        if (value := cluster.query(name, "get", _list_position(index))) is None:  # no value is None
            raise builtins.IndexError("list index out of range")
        return value
    wanted = range(*index.indices(cluster.query(name, "len")))
    if not wanted:
        return []
    first, last = sorted([wanted[0], wanted[-1]])
    values = zip(range(first, last + 1), _Pages(cluster, name, "positions", first + 1))
    found = [value for i, value in values if i in wanted]
    return found if wanted.step > 0 else found[::-1]

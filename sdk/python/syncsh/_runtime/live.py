"""Mirrors of a query's result."""

from __future__ import annotations

import typing
from typing import Any

from .mirror import Mirror
from .values import SyncshError

_T = typing.TypeVar("_T")


class LiveQuery(Mirror, typing.Generic[_T]):
    """A mirror of a query's result, from Cluster.live() or an object's `live`.

    While the query raises an error, reads raise it too. The live query stays open, and recovers when the query does.
    """

    def on_change(
        self, callback: typing.Callable[[_T], object], on_error: typing.Callable[[SyncshError], object] | None = None
    ) -> typing.Callable[[], None]:
        """Calls callback(value) when the result has changed, skipping to the latest if it is slow.

        on_error(error) gets each new error of the query, and the error that ends the live query, unless you closed it.
        By default they are logged. The callbacks run as a mirror's do. Returns an unsubscribe function.
        """
        return super().on_change(callback, on_error)

    def _error_callback(
        self, on_error: typing.Callable[[SyncshError], object] | None
    ) -> typing.Callable[[SyncshError], object]:
        report = super()._error_callback(on_error)
        return lambda error: None if error.code == "closed" else report(error)

    if typing.TYPE_CHECKING:  # the inherited members, with the type of the result

        @property
        def value(self) -> _T: ...
        def snapshot(self) -> tuple[_T, int]: ...
        def __enter__(self) -> LiveQuery[_T]: ...
        async def __aenter__(self) -> LiveQuery[_T]: ...
        def __await__(self) -> typing.Generator[Any, None, LiveQuery[_T]]: ...
        def __aiter__(self) -> typing.AsyncIterator[_T]: ...  # type: ignore[override]  # pyright: ignore[reportIncompatibleMethodOverride]


class _Accessor(typing.Generic[_T]):
    """The `live` of a generated class. Unlike a property, it lets a subclass have an attribute of that name."""

    def __init__(self, get: typing.Callable[[Any], _T]):
        self._get, self.__doc__ = get, get.__doc__

    def __get__(self, instance: object, _: object = None) -> _T:
        return typing.cast(_T, self) if instance is None else self._get(instance)

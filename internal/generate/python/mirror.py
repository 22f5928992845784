"""Live local copies of state."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import math
import os
import threading
import time
import typing
import weakref
from typing import Any

from .link import _TRY, _Link, _Nodes
from .threads import _in_thread, _join, _shielded, _spawn, _Worker
from .tree import _Tree
from .values import SyncshError
from .watch import _follow, _url_path

_UNREADABLE = None, -math.inf
_CATCH_UP = 0.25  # seconds that a call waits for a mirror whose readers can wait instead
_MIRRORS: weakref.WeakSet[_Mirror] = weakref.WeakSet()


class _Mirror:
    """A live local copy of an object's state, from Cluster.mirror(). Threads may share it."""

    def __init__(self, nodes: _Nodes, object: str, path: tuple[Any, ...], max_staleness: float | None):
        if max_staleness is not None and not max_staleness >= 0.2:  # two heartbeats
            raise ValueError("max_staleness must be at least 0.2 seconds, or None")
        self._nodes, self._name, self._depth, self._limit = nodes, object, len(path), max_staleness or math.inf
        self._heartbeat = max(min(self._limit / 4, 1), 0.1)
        self._url = f"mirror/{_url_path(object, path)}?heartbeat={self._heartbeat:.3f}s&"
        self._index = 0
        self._wanted = 0  # the index of this client's latest write
        self._required = 0  # the same among the calls that have returned before the mirror reflected them
        self._stuck_at = -1  # the mirror's index when that last happened
        self._error: SyncshError | None = None  # final
        self._listeners: list[tuple[Any, Any]] = []
        self._loop: asyncio.AbstractEventLoop | None = None  # if set, reads never wait, so calls must
        self._reset()
        _MIRRORS.add(self)

    def _reset(self) -> None:
        """Starts without a value or threads, as a forked child must too."""
        self._show(_UNREADABLE)
        self._changed = threading.Condition()
        self._tree: _Tree | None = None
        self._current, self._loading_at = -math.inf, 0.0  # when it was last known to be current; when a page came
        self._link, self._notifier, self._syncer = _Link(), _Worker(), _Worker()
        self._stream: tuple[str, _Link] | None = None  # its id, and a link to its node
        self._synced: object = None  # the last request for progress
        self._notifying = False
        self._thread: threading.Thread | None = None

    @property
    def value(self) -> Any:
        """The state at one log index. It never changes once returned; don't modify it.

        Raises SyncshError "stale" while older than max_staleness, and "not_found" after a drop or a restore.
        """
        now = time.monotonic()
        view = self._view
        return view[0] if now < view[1] else self._read(self._loop is None)[0]

    @property
    def index(self) -> int:
        """The log index that the value reflects."""
        return self._index

    @property
    def age(self) -> float:
        """Seconds since the value was last known to be current."""
        return time.monotonic() - self._current

    def snapshot(self) -> tuple[Any, int]:
        """Returns the value and its log index as a consistent pair."""
        return self._read(self._loop is None)

    def on_change(
        self, callback: typing.Callable[[Any], object], on_error: typing.Callable[[SyncshError], object] | None = None
    ) -> typing.Callable[[], None]:
        """Calls callback(value) after changes, skipping to the latest if it is slow, and on_error(error) when the mirror ends.

        They run on a thread of the mirror; after `async with`, in the event loop. Returns an unsubscribe function.
        """
        listener = lambda value: callback(value), on_error  # distinct from another registration of the same callback
        self._listeners.append(listener)

        def cancel() -> None:
            with contextlib.suppress(ValueError):
                self._listeners.remove(listener)

        return cancel

    def close(self) -> None:
        self._end(SyncshError("closed", "the mirror is closed", False, 409))
        self._link.stop()

    def __enter__(self) -> _Mirror:  # noqa: PYI034 (Self needs Python 3.11)
        try:
            self._read(True, fresh=True)
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> _Mirror:  # noqa: PYI034 (Self needs Python 3.11)
        self._loop = asyncio.get_running_loop()
        try:
            return await asyncio.wrap_future(_in_thread(self.__enter__))
        except asyncio.CancelledError:
            self.close()
            raise

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __await__(self) -> typing.Generator[Any, None, _Mirror]:
        return self.__aenter__().__await__()

    async def __aiter__(self) -> typing.AsyncIterator[Any]:
        """Yields the value now and after changes, until close()."""
        loop, changed = asyncio.get_running_loop(), asyncio.Event()

        def wake(_: object) -> None:
            loop.call_soon_threadsafe(changed.set)

        cancel = self.on_change(wake, wake)
        try:
            while True:
                changed.clear()
                try:
                    value = self._read(False)[0]
                except SyncshError as e:
                    if e.code == "closed":
                        return
                    if e.code != "stale":
                        raise
                    await asyncio.sleep(0.1)
                else:
                    yield value
                    await changed.wait()
        finally:
            cancel()

    def _start(self) -> None:
        with self._changed:
            if self._thread is None and self._error is None:
                self._thread, self._loading_at = _spawn(self._run), time.monotonic()

    def _read(self, wait: bool, fresh: bool = False) -> tuple[Any, int]:
        """Returns value and index. May wait for the first load, for this client's writes and, with fresh, for a heartbeat."""
        self._start()
        required, deadline = self._required, time.monotonic() + self._nodes.timeout
        with self._changed:
            while self._error is None:
                now = time.monotonic()
                if self._tree is not None and self._index >= required and now < self._current + self._limit:
                    return self._tree.share(), self._index
                if self._tree is None or fresh:
                    by = self._loading_at + self._nodes.timeout + 0.1  # the stream's own error comes first
                else:
                    by = min(deadline, self._current + self._limit)
                if not wait or now >= by:
                    why = "is not loaded" if self._tree is None else f"was last current {self.age:.1f} s ago"
                    raise SyncshError("stale", f"the mirror of {self._name} {why}", False, 503)
                self._changed.wait(min(by - now, 3600))
            raise SyncshError(**vars(self._error))

    def _show(self, view: tuple[Any, float]) -> None:
        """Sets the value, and until when it may be read without the lock."""
        self._view = view

    def _publish(self) -> None:
        """Requires the lock."""
        if self._tree is None or self._error is not None or self._index < self._required:
            self._show(_UNREADABLE)
        else:
            self._show((self._tree.share(), self._current + self._limit))
        self._changed.notify_all()

    def _end(self, error: SyncshError) -> None:
        with self._changed:
            if self._error is None:
                self._error, self._tree = error, None
                self._publish()
                self._notify()

    def _run(self) -> None:
        try:
            self._receive()
        except SyncshError as e:
            self._end(e)
        except Exception as e:  # noqa: BLE001 (readers must learn that the thread has ended)
            self._end(SyncshError("bad_argument", f"invalid data in the mirror of {self._name}: {e!r}", False, 502))
        finally:
            self._link.close()
            with self._changed:  # after _end has notified
                self._notifier.stop()
            self._use_stream(None)
            self._syncer.stop()
            _join(self._syncer.thread)

    def _receive(self) -> None:
        link, loading = self._link, None
        began = confirmed = elapsed = repeat_after = 0.0
        slow = repeat = False

        def late() -> bool:
            return time.monotonic() - confirmed > 2 * self._heartbeat

        messages = _follow(self._nodes, link, self._url, None, lambda: repeat)
        for records in messages:
            if began != link.began:
                began, confirmed, elapsed = link.began, link.began, 0.0
                slow, repeat = late(), False
                repeat_after = repeat_after if slow else 0.0
            for kind, group in itertools.groupby(records, lambda r: r["kind"].replace("removed", "change")):
                if kind == "change":
                    self._apply(list(group))
                    continue
                for record in group:
                    if kind == "load":
                        loading, self._loading_at = _Tree(record.get("value"), self._depth), time.monotonic()
                        self._use_stream((record["stream"], _Link(link._at)))
                    elif kind == "page" and loading is not None:
                        loading.load(record)
                        self._loading_at = time.monotonic()
                    elif kind == "progress":
                        # The node's clock dates the message, since it may have waited in a buffer. 1 % allows for drift.
                        confirmed = min(time.monotonic(), confirmed + (record["elapsed"] / 1000 - elapsed) * 1.01)
                        elapsed = record["elapsed"] / 1000
                        self._advance(record["index"], confirmed, loading)
                        loading = None
                        # The time that a request took to arrive stays in the age, so repeat a slow one: less and less
                        # often, in case the network is always slow. After a quick response, lateness is only a backlog.
                        if slow and not repeat and late() and elapsed >= repeat_after:
                            repeat, repeat_after = True, 2 * repeat_after + 1
                    elif kind == "error":
                        raise SyncshError(**record["problem"])

    def _apply(self, changes: list[dict[str, Any]]) -> None:
        with self._changed:
            self._show(_UNREADABLE)  # readers now wait for the lock, and the view's reference doesn't force a copy
            tree, self._tree = self._tree, None  # if this fails, nobody sees half a call
            if tree is not None:
                tree.apply(changes)
                self._tree, self._index = tree, changes[-1]["index"]
                self._publish()
                self._notify()

    def _advance(self, index: int, current: float, loaded: _Tree | None) -> None:
        with self._changed:
            self._index, self._current = max(self._index, index), max(self._current, current)
            if loaded is not None and self._error is None:
                self._tree = loaded
                self._notify()
            self._publish()

    def _notify(self) -> None:
        """Requires the lock."""
        if self._listeners and not self._notifying:
            self._notifying = True
            with contextlib.suppress(RuntimeError):  # the loop is closed
                (self._loop or self._notifier).call_soon_threadsafe(self._call_listeners)

    def _call_listeners(self) -> None:
        with self._changed:
            self._notifying, error, tree = False, self._error, self._tree
            value = tree and tree.share()
        for callback, on_error in self._listeners.copy():
            if tree is not None:
                _shielded(callback, value)
            elif error is not None and on_error is not None:
                _shielded(on_error, error)

    def _want(self, index: int) -> None:
        """Requests progress up to a write. If it changed nothing here, only the next heartbeat would show that."""
        with self._changed:
            if index > max(self._index, self._wanted) and self._error is None:
                self._wanted = index
                if self._stream is not None:
                    self._syncer.call_soon_threadsafe(self._sync)

    def _use_stream(self, stream: tuple[str, _Link] | None) -> None:
        with self._changed:
            old, self._stream = self._stream, stream
            if old is not None:
                old[1].stop()
                self._syncer.call_soon_threadsafe(old[1].close)
            if stream is not None and self._wanted > self._index:
                self._syncer.call_soon_threadsafe(self._sync)

    def _sync(self) -> None:
        stream, index = self._stream, self._wanted
        if stream is None or self._synced == (stream, index):
            return
        self._synced, (name, link) = (stream, index), stream
        for _ in range(4):  # behind a load balancer, a new connection may reach the right node
            if self._index < index:
                with contextlib.suppress(SyncshError):
                    link.open(self._nodes, _TRY, time.monotonic() + _TRY)
                    "".join(link.request(f"sync/{name}?index={index}&", b"", {}))
                    return

    def _require(self, index: int, by: float) -> None:
        """Ensures that reads reflect a write from now on. Waits for it until `by` at most, to spare the readers."""
        with self._changed:
            if self._loop is None:
                by = 0 if self._index == self._stuck_at else min(by, time.monotonic() + _CATCH_UP)
            while self._tree and self._index < index and (rest := min(by, self._current + self._limit) - time.monotonic()) > 0:
                self._changed.wait(min(rest, 3600))
            if index > max(self._index, self._required):
                self._required, self._stuck_at = index, self._index
                self._publish()


class _ValueUnlessShown:
    """Unlike a property, it gives way to an attribute of the instance."""

    def __get__(self, mirror: _Mirror | None, _: object = None) -> Any:
        return self if mirror is None else mirror.snapshot()[0]


class _UnlimitedMirror(_Mirror):
    """A mirror without max_staleness. It needs no clock, so its value is a plain attribute while readable."""

    value: Any = _ValueUnlessShown()

    def _show(self, view: tuple[Any, float]) -> None:
        if view is _UNREADABLE:
            with contextlib.suppress(AttributeError):
                del self.value
        else:
            self.value = view[0]


def _reset_mirrors() -> None:
    for mirror in _MIRRORS:
        mirror._reset()
        mirror._loop = None


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset_mirrors)

"""The connection that keeps a mirror's copy up to date."""

from __future__ import annotations

import contextlib
import itertools
import time
import typing
from typing import Any

from .copy import _Copy
from .link import _TRY, _Link, _Nodes
from .process import _now
from .threads import _Worker
from .tree import _Tree
from .values import SyncshError
from .watch import _follow, _url_path


class _Stream:
    """Feeds a copy from one thread, and requests progress for it from another."""

    def __init__(self, nodes: _Nodes, copy: _Copy, path: tuple[Any, ...], heartbeat: float, begun: bool):
        self.copy = copy
        self._nodes, self._depth, self._heartbeat, self._begun = nodes, len(path), heartbeat, begun
        self._url = f"mirror/{_url_path(copy.name, path)}?heartbeat={heartbeat:.3f}s&"
        self._link, self._reader, self._syncer = _Link(), _Worker(self._run), _Worker()
        self._target: tuple[str, _Link] | None = None  # for sync requests: the stream's id, and a link to its node
        self._synced: object = None  # the last of them

    def start(self) -> bool:
        """Starts the threads, unless they have been started. Returns False if there can be none."""
        if self.copy.error is not None:
            return True
        if not (self._syncer.start() and self._reader.start()):
            return False
        self.copy.request_progress = self._request_progress
        return True

    def load(self) -> None:
        """Without threads: brings the copy up to date, and disconnects."""
        before = self.copy.current
        with contextlib.closing(self._receive()) as steps:
            for _ in steps:
                if self.copy.current > before and self.copy.readable():
                    return

    def close(self) -> None:
        self._link.stop()
        self._syncer.stop()
        self.copy.end(SyncshError("closed", "the mirror is closed", False, 409))

    def _run(self) -> None:
        try:
            for name in self._receive():
                if name is not None:
                    self._retarget((name, _Link(self._link._at)))
        except SyncshError as e:
            self.copy.end(e)
        except Exception as e:  # noqa: BLE001 (readers must learn that the thread has ended)
            if not self._link.stopped:
                self.copy.end(SyncshError("bad_argument", f"invalid data in the mirror of {self.copy.name}: {e!r}", False, 502))
        finally:
            self._link.close()
            self._retarget(None)
            self._syncer.stop()

    def _receive(self) -> typing.Generator[str | None, None, None]:
        """Feeds the copy. Yields the stream's id whenever it gets a new one, and None after each message."""
        copy, link, loading = self.copy, self._link, None
        dates = _Dates(self._heartbeat)
        for records, _ in _follow(self._nodes, link, self._url, None, self._begun, lambda: dates.repeat):
            dates.received(link.began)
            for kind, group in itertools.groupby(records, lambda r: r["kind"].replace("removed", "change")):
                if kind == "change":
                    copy.apply(list(group))
                    continue
                for record in group:
                    if "stream" in record:
                        yield record["stream"]
                    if kind == "load":
                        loading = _Tree(record.get("value"), self._depth)
                        copy.loading()
                    elif kind == "page" and loading is not None:
                        loading.load(record)
                        copy.loading()
                    elif kind == "progress":
                        copy.advance(record["index"], dates.date(record["elapsed"] / 1000), loading)
                        loading = None
                    elif kind == "error":
                        raise SyncshError(**record["problem"])
            yield None

    def _retarget(self, target: tuple[str, _Link] | None) -> None:
        old, self._target = self._target, target
        if old is not None:
            old[1].stop()
            self._syncer.call_soon_threadsafe(old[1].close)
        if target is not None and self.copy.wanted > self.copy.index:
            self._request_progress()

    def _request_progress(self) -> None:
        self._syncer.call_soon_threadsafe(self._sync)

    def _sync(self) -> None:
        target, index = self._target, self.copy.wanted
        if target is None or self._synced == (target, index):
            return
        self._synced, (name, link) = (target, index), target
        for _ in range(4):  # behind a load balancer, a new connection may reach the right node
            if self.copy.index < index and self.copy.error is None:
                with contextlib.suppress(SyncshError):
                    link.open(self._nodes, _TRY, _now() + _TRY)
                    "".join(link.request(f"sync/{name}?index={index}&", b""))
                    return


class _Dates:
    """Dates a stream's progress by the node's clock, since a message may have waited in a buffer.

    The time that a request took to arrive stays in every date, and so does a suspension of this host if
    it is also the node's. Then the request is repeated: less and less often, in case the network is always
    slow. After a quick response, lateness is only a backlog.
    """

    def __init__(self, heartbeat: float):
        self.repeat = False
        self._heartbeat = heartbeat
        self._began = self._confirmed = self._elapsed = self._repeat_after = self._slept = 0.0
        self._slow = False

    def received(self, began: float) -> None:
        """Notes a message in response to the request that was sent at that time."""
        slept = _now() - time.monotonic()
        if began != self._began:
            self._began, self._confirmed, self._elapsed = began, began, 0.0
            self._slow, self.repeat = self._late(), False
            self._repeat_after = self._repeat_after if self._slow else 0.0
        elif slept - self._slept > self._heartbeat:
            self._slow = True
        self._slept = slept

    def date(self, elapsed: float) -> float:
        """Returns a time at which the state was current, given the seconds from the request's arrival until then."""
        self._confirmed = min(_now(), self._confirmed + (elapsed - self._elapsed) * 1.01)  # 1 % allows for drift
        self._elapsed = elapsed
        if self._slow and not self.repeat and self._late() and elapsed >= self._repeat_after:
            self.repeat, self._repeat_after = True, 2 * self._repeat_after + 1
        return self._confirmed

    def _late(self) -> bool:
        return _now() - self._confirmed > 2 * self._heartbeat

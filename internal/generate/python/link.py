"""The choice of a node, and HTTP requests to it."""

from __future__ import annotations

import base64
import contextlib
import functools
import http.client
import math
import os
import re
import socket
import ssl
import threading
import time
import weakref
from collections.abc import Iterator
from typing import Any

from .threads import _spawn
from .values import SyncshError, _problem

_TRY = 3.0  # seconds for one node to respond
_SPEED = 500_000  # bytes of a request that need a second more, at worst
_SILENCE, _SILENCE_OLD = 4.0, 40.0  # of a stream: heartbeats come every second, from older nodes every 15
_IDLE = 60.0  # a proxy may have closed a connection that was idle for longer
_NEAR = 0.05  # a request that takes longer starts a search for a nearer node
_SEEK, _SEEK_MAX = 5.0, 300.0  # between two searches; it doubles
_READ = 1 << 16  # bytes per read, and the limit of a response's headers
_LOST = (OSError, http.client.HTTPException, ValueError)
_PREFER = "values=exact, heartbeat=1, order=any"
_HEADERS = re.compile(rb"\n(content-length|transfer-encoding|connection|preference-applied):[ \t]*([^\r]*)")


class _Nodes:
    """The addresses of a cluster, and the one that requests currently go to."""

    def __init__(self, target: str | None, timeout: float):
        target = (target or os.environ.get("SYNCSH_CONNECT") or "127.0.0.1:7400").strip("\ufeff \t\r\n")
        scheme = target.partition("://")[0] if "://" in target else ""
        login, _, nodes = target.removeprefix(scheme + "://").rpartition("@")
        self.nodes = [n.strip().rpartition("://")[2].rstrip("/") for n in nodes.split(",") if n.strip()]
        if not self.nodes:
            raise ValueError("the target contains no node address")
        self.timeout = timeout
        self.head: dict[str, str] = {}
        self.connect: Any = http.client.HTTPConnection
        if login:
            self.head = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}
        if scheme == "https" or login and scheme != "http":
            self.connect = functools.partial(http.client.HTTPSConnection, context=ssl.create_default_context())
        self._at = 0  # modulo len(nodes); it only grows, so that a link can tell whether another has moved on
        self._seek_at, self._seek_wait = 0.0, _SEEK

    def _first_try(self, timeout: float) -> float:
        """Returns the seconds to give the first node, so that time is left for the others."""
        return min(_TRY, timeout / min(len(self.nodes), 3))

    def _leave(self, at: int) -> None:
        """Sends further requests to the next node, unless another request has already moved on."""
        if self._at == at:
            self._at, self._seek_at, self._seek_wait = at + 1, time.monotonic() + _SEEK, _SEEK

    def _seek_nearer(self) -> None:
        """Probes all nodes in the background, and moves to a ready one that is twice as fast as the present one."""
        began, at, present = time.monotonic(), self._at, threading.Event()
        if len(self.nodes) == 1 or began < self._seek_at:
            return
        self._seek_at, self._seek_wait = began + self._seek_wait, min(2 * self._seek_wait, _SEEK_MAX)

        def probe(step: int) -> None:
            host, slash, prefix = self.nodes[(at + step) % len(self.nodes)].partition("/")
            with contextlib.suppress(*_LOST), contextlib.closing(self.connect(host, timeout=_TRY)) as connection:
                connection.request("GET", f"{slash}{prefix}/readyz")
                ready = connection.getresponse().status == 200
                if step == 0:
                    present.set()
                elif ready and not present.wait(time.monotonic() - began + _NEAR / 2) and self._at == at:
                    self._at = at + step

        with contextlib.suppress(RuntimeError):
            for step in range(len(self.nodes)):
                _spawn(probe, step)


class _Link:
    """A connection, for one request at a time.

    http.client only connects it: its parser of responses costs more CPU than all the rest of a call.
    """

    def __init__(self, pinned: int | None = None):
        """pinned: the only node to use. Its failures then don't move other requests."""
        self._pinned = pinned
        self._sock: Any = None
        self._buffer = bytearray()  # received, not yet parsed
        self._at, self._used, self._process = 0, 0.0, os.getpid()
        self.began = 0.0  # when the last request was sent
        self.stopped = False

    def open(self, nodes: _Nodes, patience: float, by: float) -> None:
        """Connects for an attempt in which the node has `patience` seconds, and which ends at `by`."""
        at = nodes._at if self._pinned is None else self._pinned
        if at != self._at or time.monotonic() - self._used > _IDLE:
            self.close()
        self._nodes, self._at, self._patience, self._by = weakref.ref(nodes), at, patience, by
        self._node, self._head = nodes.nodes[at % len(nodes.nodes)], nodes.head
        try:
            if self._sock is None:
                connection = nodes.connect(self._node.partition("/")[0], timeout=self._within(min(patience, _TRY)))
                connection.connect()
                self._sock, self._used = connection.sock, time.monotonic()
            if self.stopped:
                raise OSError("stopped")
        except _LOST as e:
            raise self.lost(e, False) from None

    def request(self, path: str, body: bytes | None, head: dict[str, str]) -> Iterator[str]:
        """Yields a response as it arrives, in whole lines. Without a body it is a stream, which has no deadline.

        After an error, further requests go to the next node. A caller that stops reading must close the link.
        """
        self.began = time.monotonic()
        try:
            self._send(path, body, head)
            if body:
                yield ""  # the caller may use the time that the node needs
            status, headers = self._read_headers()
            self._used = time.monotonic()
            if status >= 300:
                problem = _problem(status, b"".join(self._read_body(headers)))
                self.leave()
                raise problem
            if body is None:
                applied, self._by = re.split(b", *", headers.get(b"preference-applied", b"")), math.inf
                self._sock.settimeout(_SILENCE if b"heartbeat=1" in applied else _SILENCE_OLD)
            elif self._used - self.began > _NEAR and (nodes := self._nodes()) is not None:
                nodes._seek_nearer()
            text = bytearray()
            for part in self._read_body(headers):
                text += part
                if end := text.rfind(b"\n", len(text) - len(part)) + 1:
                    yield text[:end].decode()
                    del text[:end]
            if text and body is not None:
                yield text.decode()
        except _LOST as e:
            raise self.lost(e, None) from None

    def _send(self, path: str, body: bytes | None, head: dict[str, str]) -> None:
        # The node times out first, because it knows better what became of a call.
        timeout = max(min(self._patience, 0.9 * self._within(math.inf), 3600), 0.001)
        silence = self._patience + min(self._patience / 4, 1)
        host, slash, prefix = self._node.partition("/")
        lines = [f"{'GET' if body is None else 'POST'} {slash}{prefix}/v1/{path}timeout={timeout:.3f}s HTTP/1.1"]
        head = {"Host": host if host.isascii() else host.encode("idna").decode(), **self._head, "Prefer": _PREFER, **head}
        lines += [f"{name}: {value}" for name, value in head.items()]
        lines.append("\r\n" if body is None else f"Content-Length: {len(body)}\r\n\r\n")
        self._sock.settimeout(self._within(silence + len(body or b"") / _SPEED))
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):  # the response may say why
            self._sock.sendall("\r\n".join(lines).encode() + (body or b""))

    def _read_headers(self) -> tuple[int, dict[bytes, bytes]]:
        while True:
            text = self._read_until(b"\r\n\r\n").lower()
            if not text.startswith(b"http/1."):
                raise ValueError("the response is not HTTP")
            if (status := int(text[9:12])) >= 200:
                headers = {b"connection": b"close" if text.startswith(b"http/1.0") else b"", **dict(_HEADERS.findall(text))}
                return status, {**headers, b"content-length": b"0"} if status == 204 else headers

    def _read_body(self, headers: dict[bytes, bytes]) -> Iterator[bytes]:
        if b"chunked" in headers.get(b"transfer-encoding", b""):
            chunks = bytearray()
            while size := int(self._read_until(b"\r\n").partition(b";")[0], 16):
                chunks += self._read(size + 2)[:size]
                if not self._buffer or len(chunks) > _READ:  # what has arrived together is parsed together
                    yield bytes(chunks)
                    chunks.clear()
            while self._read_until(b"\r\n"):  # trailers
                pass
            yield bytes(chunks)
        elif b"content-length" in headers:
            yield self._read(int(headers[b"content-length"]))
        else:  # it ends with the connection
            while self._buffer or self._receive():
                yield self._read(len(self._buffer))
            self.close()
        if b"close" in headers[b"connection"]:
            self.close()

    def _read_until(self, end: bytes) -> bytes:
        while (size := self._buffer.find(end)) < 0:
            if len(self._buffer) > _READ or not self._receive():
                raise OSError("the response is incomplete")
        return self._read(size + len(end))[:size]

    def _read(self, size: int) -> bytes:
        while len(self._buffer) < size:
            if not self._receive():
                raise OSError("the response is incomplete")
        data = bytes(self._buffer[:size])
        del self._buffer[:size]
        return data

    def _receive(self) -> bool:
        if time.monotonic() >= self._by:
            raise OSError("timed out")
        data = self._sock.recv(_READ)
        self._buffer += data
        return bool(data)

    def _within(self, seconds: float) -> float:
        return max(min(seconds, self._by - time.monotonic()), 0.001)

    def lost(self, why: Exception, happened: bool | None) -> SyncshError:
        """Leaves a node that did not respond properly, and returns the error to report."""
        self.leave()
        return SyncshError("timeout", f"no response from {self._node}: {str(why) or type(why).__name__}", happened, 504)

    def leave(self) -> None:
        self.close()
        if (nodes := self._nodes()) is not None and not self.stopped and self._pinned is None:
            nodes._leave(self._at)

    def close(self) -> None:
        sock, self._sock = self._sock, None
        self._buffer.clear()
        if sock is not None:
            sock.close()

    def stop(self) -> None:
        """Ends the request that another thread waits for, and prevents further ones."""
        self.stopped = True
        sock = self._sock
        if sock is not None and self._process == os.getpid():  # a child shares its parent's socket
            with contextlib.suppress(OSError):  # it is closed
                socket.socket.shutdown(sock, socket.SHUT_RDWR)  # bypassing TLS, which is not thread-safe

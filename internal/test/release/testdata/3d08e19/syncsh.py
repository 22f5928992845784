# Written by `syncsh generate py`: run that again instead of editing this.
# ruff: noqa
# mypy: disable-error-code="no-any-return"
from __future__ import annotations

import asyncio
import base64
import collections
import concurrent.futures
import contextlib
import functools
import http.client
import json
import math
import os
import queue
import socket
import ssl
import threading
import time
import typing
import weakref
from typing import Any, Iterator, Literal, TypedDict
from urllib.parse import quote

_TRY = 3.0  # seconds for one node to answer
_SPEED = 500_000  # bytes of a request that need a second more, at worst
_SILENCE, _SILENCE_OLD = 4.0, 40.0  # of a watch: heartbeats come every second, from older nodes every 15
_IDLE = 60.0  # a connection that was not used for longer may be closed
_NEAR = 0.05  # a request that takes longer starts a search for a nearer node
_SEEK, _SEEK_MAX = 5.0, 300.0  # between two searches; it doubles
_LINES, _SIZE = 1024, 1 << 20  # limits of a batch; 1 MiB is nginx's default limit for a body
_LOST = (OSError, http.client.HTTPException)
_PREFER = {"Prefer": "values=exact, heartbeat=1"}


class SyncshError(Exception):
    """An error of a call, with

    code: which error it is: "script" if the method raised it, "denied", "timeout" and so on
    detail: what is wrong, for people
    happened: whether the call has happened; None: nobody knows
    value: what the method gave to error(), if that was no text
    """

    def __init__(self, code: str, detail: str, happened: bool | None, status: int, value: Any = None, **more: Any):
        super().__init__(code, detail, happened, status, value)  # what pickle makes a copy with
        self.code, self.detail, self.happened, self.status, self.value = code, detail, happened, status, value

    def __str__(self) -> str:
        return f"{self.code}: {self.detail}"


class Cluster:
    """A cluster. Threads, asyncio tasks, signal handlers and forked children may share one.

    target: "host:port,host:port", or the line that `syncsh user add` has printed, for HTTPS,
        or the address that `syncsh web` or a proxy has; without it SYNCSH_CONNECT counts
    timeout: for how many seconds a call is tried, at one node after the other
    """

    def __init__(self, target: str | None = None, timeout: float = 10.0):
        target = (target or os.environ.get("SYNCSH_CONNECT") or "127.0.0.1:7400").strip("\ufeff \t\r\n")
        scheme = target.partition("://")[0] if "://" in target else ""
        login, _, nodes = target.removeprefix(scheme + "://").rpartition("@")
        self.nodes = [n.strip().rpartition("://")[2].rstrip("/") for n in nodes.split(",") if n.strip()]
        if not self.nodes:
            raise ValueError("the target names no node")
        self.timeout = timeout
        self.head: dict[str, str] = {}
        self.connect: Any = http.client.HTTPConnection
        if login:
            self.head = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}
        if scheme == "https" or login and scheme != "http":
            self.connect = functools.partial(http.client.HTTPSConnection, context=ssl.create_default_context())
        self._at = 0  # index of the node that new requests go to
        self._lanes: dict[tuple[int, bool], _Lane] = {}
        self._seek_at, self._seek_wait = 0.0, _SEEK

    def call(self, object: str, method: str, *args: Any, returns: int = 1) -> Any:
        """Calls a method that changes something, once. Returns its value, or a tuple of so many."""
        return self._run([object, method, *args], True, returns, self.timeout)

    def query(self, object: str, method: str, *args: Any, returns: int = 1) -> Any:
        """Calls a method that changes nothing."""
        return self._run([object, method, *args], False, returns, self.timeout)

    def create(self, object: str, prototype: str) -> None:
        """Creates an object with the methods of another and a state of its own."""
        self._run({"create": object, "prototype": prototype}, True, 0, self.timeout)

    def drop(self, object: str) -> None:
        """Removes an object and its state."""
        self._run({"drop": object}, True, 0, self.timeout)

    async def acall(self, object: str, method: str, *args: Any, returns: int = 1) -> Any:
        """call() for asyncio. A call that is cancelled may still take effect."""
        return await self._arun([object, method, *args], True, returns)

    async def aquery(self, object: str, method: str, *args: Any, returns: int = 1) -> Any:
        """query() for asyncio."""
        return await self._arun([object, method, *args], False, returns)

    async def acreate(self, object: str, prototype: str) -> None:
        """create() for asyncio."""
        await self._arun({"create": object, "prototype": prototype}, True, 0)

    async def adrop(self, object: str) -> None:
        """drop() for asyncio."""
        await self._arun({"drop": object}, True, 0)

    def watch(self, object: str, *path: Any) -> _Watch:
        """Follows a place in the state of an object: its value, then what becomes of it.

        Steps may be missing, the last never is. Each is a dict with kind ("picture": the value
        now; "change" or "removed"), index, object, path and value. Read it with `for` or
        `async for`. close() ends it, also while another thread waits for the next one.
        """
        keys = [_encode(key).replace("/", "\\u002f") for key in path]  # proxies decode %2F
        return _Watch(self, "/".join(["", *(quote(p, "") for p in [object, *keys])]) + "?", None)

    def events(self, topic: str, after: int | None = None) -> _Watch:
        """Follows the events of a topic, "*" for all: each once, from now on or those after a number.

        Each is a dict with number, index, object, topic and values. close() ends it, as with watch.
        """
        return _Watch(self, f"?topic={quote(topic, '')}&", after)

    def _run(self, line: Any, keyed: bool, returns: int, timeout: float) -> Any:
        ended = threading.Lock()
        ended.acquire()
        call = _Call(self, line, timeout, ended.release)
        try:
            self._submit(call, keyed)
            ended.acquire(timeout=min(max(call.by - time.monotonic(), 0), threading.TIMEOUT_MAX))
        finally:
            call.abandoned = True
        return call.result(returns)

    async def _arun(self, line: Any, keyed: bool, returns: int) -> Any:
        loop, ended = asyncio.get_running_loop(), asyncio.Event()
        call = _Call(self, line, self.timeout, lambda: loop.call_soon_threadsafe(ended.set))
        timer = loop.call_later(self.timeout, ended.set)
        try:
            self._submit(call, keyed)
            await ended.wait()
        finally:
            call.abandoned = True
            timer.cancel()
        return call.result(returns)

    def _submit(self, call: _Call, keyed: bool) -> None:
        """Hands a call to its lane. It takes no lock, because a signal handler may re-enter it."""
        key = os.getpid(), keyed  # a forked child must not use its parent's session or connection
        if key not in self._lanes:
            lane = _Lane(keyed)
            try:
                threading.Thread(target=lane.run, name="syncsh", daemon=True).start()
            except RuntimeError:  # some versions start no thread in an atexit handler
                lane.inbox.put(call)
                lane.inbox.put(None)
                return lane.run()
            weakref.finalize(self, lane.inbox.put, None).atexit = False  # type: ignore[misc, unused-ignore]
            if self._lanes.setdefault(key, lane) is not lane:
                lane.inbox.put(None)
        self._lanes[key].inbox.put(call)

    def _first_try(self, timeout: float) -> float:
        """Seconds to give the first node, so that time is left for the others."""
        return min(_TRY, timeout / min(len(self.nodes), 3))

    def _seek_nearer(self) -> None:
        """Probes all nodes in the background, and moves to a ready one that is twice as fast as the present one."""
        began, at, present = time.monotonic(), self._at, threading.Event()
        if len(self.nodes) == 1 or began < self._seek_at:
            return
        self._seek_at, self._seek_wait = began + self._seek_wait, min(2 * self._seek_wait, _SEEK_MAX)

        def probe(step: int) -> None:
            host, slash, prefix = self.nodes[(at + step) % len(self.nodes)].partition("/")
            with contextlib.suppress(*_LOST, ValueError), contextlib.closing(self.connect(host, timeout=_TRY)) as connection:
                connection.request("GET", f"{slash}{prefix}/readyz")
                ready = connection.getresponse().status == 200
                if step == 0:
                    present.set()
                elif ready and not present.wait(time.monotonic() - began + _NEAR / 2) and self._at == at:
                    self._at = at + step

        with contextlib.suppress(RuntimeError):  # no thread can be started
            for step in range(len(self.nodes)):
                threading.Thread(target=probe, args=(step,), daemon=True).start()

    def _follow(self, link: _Link, what: str, last: Any) -> typing.Generator[list[dict[str, Any]], None, None]:
        by, patience = time.monotonic() + self.timeout, self._first_try(self.timeout)
        while not link.stopped:
            try:
                link.open(self, patience, by)
                answer = link.request("watch" + what, None, {} if last is None else {"Last-Event-ID": str(last)})
                message: dict[str, str] = {}
                for line in answer:
                    name, _, value = line.decode(errors="replace").rstrip("\n").partition(": ")
                    message[name] = value
                    if not name:  # an empty line: the message is complete
                        last, by, patience = message.get("id", last), math.inf, _TRY
                        if "data" in message:
                            yield _decode(message["data"])
                        message = {}
            except _LOST:
                pass  # the node is lost
            except SyncshError as e:
                if not link.stopped and (e.status < 503 or time.monotonic() + patience / 10 > by):
                    raise
            finally:
                link.close()
            if not link.stopped:
                link.leave()
                time.sleep(min(0.25, patience / 10))


class _Watch(Iterator[dict[str, Any]]):
    """What a watch yields, until close()."""

    def __init__(self, cluster: Cluster, what: str, last: Any):
        self._link = _Link()
        self._messages = cluster._follow(self._link, what, last)
        self._steps: collections.deque[dict[str, Any]] = collections.deque()
        self._reading: concurrent.futures.Future[Any] | None = None

    def __next__(self) -> dict[str, Any]:
        while not self._steps:
            self._steps.extend(next(self._messages))
        return self._steps.popleft()

    def __aiter__(self) -> _Watch:
        return self

    async def __anext__(self) -> dict[str, Any]:
        while not self._steps:
            # The read outlives a cancellation, so that its message is not lost.
            self._reading = self._reading or _in_thread(next, self._messages, None)
            message = await asyncio.wrap_future(self._reading)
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


def _in_thread(function: typing.Callable[..., Any], *args: Any) -> concurrent.futures.Future[Any]:
    """Runs a function that may block forever: unlike an executor's, its thread doesn't delay exit."""
    future: concurrent.futures.Future[Any] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(function(*args))
        except Exception as e:
            future.set_exception(e)

    threading.Thread(target=run, name="syncsh", daemon=True).start()
    return future


class _Link:
    """A connection, for one request after the other."""

    def __init__(self) -> None:
        self._http: Any = None
        self._sock: Any = None
        self._at, self._used, self._process = 0, 0.0, os.getpid()
        self.stopped = False

    def open(self, cluster: Cluster, patience: float, by: float) -> None:
        """Connects for an attempt in which the node has `patience` seconds, and which ends at `by`."""
        if cluster._at != self._at or time.monotonic() - self._used > _IDLE:
            self.close()
        self._cluster, self._at = weakref.ref(cluster), cluster._at
        self._node, self._head = cluster.nodes[self._at % len(cluster.nodes)], cluster.head
        self._patience, self._by = patience, by
        try:
            if self._http is None:
                self._http = cluster.connect(self._node.partition("/")[0], timeout=self._within(min(patience, _TRY)))
            if self._http.sock is None:  # or it was for one request
                self._http.connect()
            self._sock = self._http.sock
            if self.stopped:
                raise OSError("stopped")
        except (*_LOST, ValueError) as e:
            raise self._lost(e, False) from None

    def request(self, path: str, body: bytes | None, head: dict[str, str]) -> Any:
        """Returns the text of an answer; without a body its lines, as they come. After an error the next node is asked."""
        # The node times out first, because it knows better what became of a call.
        timeout = max(min(self._patience, 0.9 * self._within(math.inf), 3600), 0.001)
        silence = self._patience + min(self._patience / 4, 1)
        _, slash, prefix = self._node.partition("/")
        began = time.monotonic()
        try:
            self._sock.settimeout(self._within(silence + len(body or b"") / _SPEED))
            with contextlib.suppress(BrokenPipeError, ConnectionResetError):  # the response may say why
                url = f"{slash}{prefix}/v1/{path}timeout={timeout:.3f}s"
                self._http.request("GET" if body is None else "POST", url, body, {**self._head, **_PREFER, **head})
            answer = self._http.getresponse()
            self._used = time.monotonic()
            if answer.status < 300 and body is None:
                self._sock.settimeout(_SILENCE if answer.getheader("Preference-Applied") == "heartbeat=1" else _SILENCE_OLD)
                return answer
            text = b"".join(iter(lambda: answer.read1(1 << 16) if time.monotonic() < self._by else b"", b""))
            if not answer.isclosed() and answer.length != 0:
                raise OSError("the response is incomplete")
            answer.close()
            if answer.status < 300:
                if self._used - began > _NEAR and (cluster := self._cluster()) is not None:
                    cluster._seek_nearer()
                return text.decode()
        except (*_LOST, ValueError) as e:
            raise self._lost(e, None) from None
        self.leave()
        raise _problem(answer.status, text)

    def _within(self, seconds: float) -> float:
        return max(min(seconds, self._by - time.monotonic()), 0.001)

    def _lost(self, why: Exception, happened: bool | None) -> SyncshError:
        self.leave()
        return SyncshError("timeout", f"no answer from {self._node}: {str(why) or type(why).__name__}", happened, 504)

    def leave(self) -> None:
        """Sends further requests to the next node, unless another link has already moved on."""
        self.close()
        cluster = self._cluster()
        if cluster is not None and cluster._at == self._at and not self.stopped:
            cluster._at, cluster._seek_at, cluster._seek_wait = self._at + 1, time.monotonic() + _SEEK, _SEEK

    def close(self) -> None:
        if self._http is not None:
            self._http.close()
            self._http = None

    def stop(self) -> None:
        """Ends the request that another thread waits for; there will be no further one."""
        self.stopped = True
        if self._sock is not None and self._process == os.getpid():  # a child shares its parent's socket
            with contextlib.suppress(OSError):  # it is closed
                socket.socket.shutdown(self._sock, socket.SHUT_RDWR)  # without what TLS says at an end


def _problem(status: int, text: bytes) -> SyncshError:
    """The error in a response, which may come from a proxy instead of a node."""
    with contextlib.suppress(ValueError, TypeError):
        return SyncshError(**_decode(text.decode()))
    detail = f"a proxy responded with status {status}"
    if status >= 500 or status == 408:
        return SyncshError("timeout", detail, None, 504)
    if status == 429:
        return SyncshError("overloaded", detail, False, 503)
    if status == 413:
        detail += ": raise its limit for request bodies (nginx: client_max_body_size)"
    return SyncshError({401: "login", 403: "denied", 404: "not_found"}.get(status, "bad_argument"), detail, False, status)


class _Call:
    """A call, shared by its caller and the thread of its lane.

    The caller sets abandoned and then reads in_flight; the lane sets in_flight and then reads
    abandoned. So a call that is reported as not sent is never sent.
    """

    def __init__(self, cluster: Cluster, line: Any, timeout: float, wake: typing.Callable[[], object]):
        self.cluster, self.timeout, self.wake = cluster, timeout, wake
        self.by = time.monotonic() + timeout
        self.line = _encode(line).encode()
        self.abandoned = self.in_flight = False
        self.maybe = False  # an earlier try may have happened
        self.last: SyncshError | None = None  # why the last attempt failed
        self.answer: Any = None  # a list of values, or an error

    def pending(self) -> bool:
        return self.answer is None and not self.abandoned and time.monotonic() < self.by

    def settle(self, safe: bool, values: Any = None, index: int = 0, **problem: Any) -> None:
        """Takes an answer, unless the call is to be tried again. safe: it can't happen twice then."""
        if values is None:
            values = self.last = e = SyncshError(**problem)
            self.maybe = self.maybe or e.happened is None and e.code != "session"
            if (e.status >= 503 or e.code == "session") and (safe or not self.maybe):
                return
            if self.maybe and e.happened is False and e.code not in ("script", "budget"):
                e.happened = None  # what refuses the last try says nothing of those before it, unless it is the method
        self.answer = values
        with contextlib.suppress(RuntimeError):  # its event loop is closed
            self.wake()

    def result(self, returns: int) -> Any:
        unknown = self.in_flight or self.maybe
        if self.answer is None:
            e = self.last or SyncshError("timeout", f"no response within {self.timeout:g} s", None, 504)
            raise SyncshError(e.code, e.detail, None if unknown else False, e.status)
        if isinstance(self.answer, SyncshError):
            raise self.answer
        values = self.answer + [None] * (returns - len(self.answer))
        return values[0] if returns == 1 else tuple(values)


class _Lane:
    """Sends calls, one request after the other. What is called meanwhile goes into the next one.

    It has its own thread, so callers only wait, each until its own deadline.
    """

    def __init__(self, keyed: bool):
        self.inbox: queue.SimpleQueue[_Call | None] = queue.SimpleQueue()  # None ends run()
        self._keyed = keyed  # a call has a number in a session, and happens once
        self._link = _Link()
        self._session, self._serial = 0, 1  # of the first in the batch
        self._waiting: collections.deque[_Call] = collections.deque()
        self._size = _SIZE  # halved when a proxy rejects a batch

    def run(self) -> None:
        closed = False
        while self._waiting or not closed:
            while not closed and not (self._waiting and self.inbox.empty()):
                closed = self._receive()
            self._send(self._batch())
        self._link.close()

    def _receive(self) -> bool:
        call = self.inbox.get()
        if call is not None:
            self._waiting.append(call)
        return call is None

    def _batch(self) -> list[_Call]:
        calls: list[_Call] = []
        size = 0
        while self._waiting and len(calls) < _LINES:
            size += len(self._waiting[0].line) + 1
            if calls and size > self._size:
                break
            calls.append(self._waiting.popleft())
        return calls

    def _send(self, calls: list[_Call]) -> None:
        """Retries a batch until its calls have ended. A call keeps its number and its bytes."""
        pause, patience = 0.01, 0.0
        while left := [c for c in calls if c.pending()]:
            began = time.monotonic()
            patience = patience or left[0].cluster._first_try(min(c.timeout for c in left))
            answers = self._try(calls, left[0].cluster, patience, max(c.by for c in left))
            if answers[0].get("status") == 413 and len(left) > 1 and not any(c.maybe for c in left):
                self._size = sum(len(c.line) for c in left) // 2
                for call in left:
                    call.in_flight = False
                self._waiting.extendleft(reversed(left))
                break
            for call, answer in zip(calls, answers):
                if call.in_flight or call.pending():
                    call.settle(not self._keyed or self._session != 0, **answer)
                call.in_flight = False
            if time.monotonic() - began > 0.8 * patience:
                patience *= 2  # the call or the network may be slow, not the node
            elif any(c.pending() for c in left):
                time.sleep(pause)
                pause = min(2 * pause, 0.5, patience / 4)
        self._serial += len(calls)

    def _try(self, calls: list[_Call], cluster: Cluster, patience: float, by: float) -> list[dict[str, Any]]:
        """Sends calls to one node. Returns an answer or a problem for each."""
        sent = False
        try:
            if self._keyed and self._session == 0:
                self._link.open(cluster, patience, by)
                self._session, self._serial = _decode(self._link.request("session?", b"", {}))["session"], 1
            self._link.open(cluster, patience, by)
            sent = True
            for call in calls:
                call.in_flight = True
                call.in_flight = call.pending()
            body = b"\n".join(c.line if c.in_flight else b"null" for c in calls)
            if self._keyed:
                text = self._link.request("calls?", body, {"Idempotency-Key": f"{self._session}.{self._serial}"})
            else:  # the option refuses what changes something
                text = self._link.request("calls?read=linearizable&", body, {})
            answers = [_decode(line) for line in text.strip().split("\n")]
            if len(answers) < len(calls) or not all("values" in a or a.keys() >= {"code", "detail", "happened", "status"} for a in answers):
                raise ValueError("the answer has no end")
            if any(a.get("code") == "session" for a in answers):  # it has expired
                self._session = 0
            elif any(a.get("status", 0) >= 503 for a in answers):
                self._link.leave()
            return answers
        except Exception as why:  # the thread must survive whatever a server sends
            e = why if isinstance(why, SyncshError) else self._link._lost(why, None)
            if not sent:
                e.happened = False
            return [vars(e)] * len(calls)


def _encode(value: Any) -> str:
    return _ENCODER.encode(_plain(value))


def _plain(v: Any) -> Any:
    if isinstance(v, dict):
        if all(isinstance(k, str) for k in v) and not (len(v) == 1 and next(iter(v)) in _FORMS):
            return {k: _plain(x) for k, x in v.items()}
        return {"$map": [[_plain_key(k), _plain(x)] for k, x in v.items()]}
    if isinstance(v, (list, tuple)):
        return [_plain(x) for x in v]
    if isinstance(v, (bytes, bytearray)):
        return {"$bytes": base64.b64encode(v).decode()}
    if isinstance(v, float) and not math.isfinite(v):
        return {"$number": str(v)}
    return v


def _plain_key(k: Any) -> Any:
    if isinstance(k, bytes) and k.decode(errors="ignore").encode() == k:
        raise TypeError(f"the key {k!r} is valid UTF-8 and would come back as a str: decode it first")
    return _plain(k)


def _unsupported(v: Any) -> Any:
    raise TypeError(f"a {type(v).__name__} has no equivalent in Lua: convert it to a list, dict, str or number")


# What JSON has no form for: docs/HTTP.md#values.
_FORMS: dict[str, typing.Callable[[Any], Any]] = {"$number": float, "$bytes": base64.b64decode, "$map": dict}


def _form(v: dict[str, Any]) -> Any:
    for key, value in v.items() if len(v) == 1 else ():
        return _FORMS[key](value) if key in _FORMS else v
    return v


def _integer(text: str) -> int:
    return int(text) if len(text) < 16 else int(float(text))  # older nodes round the last digits of a large float


_ENCODER = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), allow_nan=False, default=_unsupported)
_decode = json.JSONDecoder(object_hook=_form, parse_int=_integer).decode


# Leases: a lock or a job, renewed in the background.


class _Lease:
    """Renews something four times per ttl, and notices when that has failed."""

    def __init__(self, cluster: Cluster, object: str, ttl: float):
        self._cluster, self._object, self._ttl = cluster, object, ttl
        self._expires = math.inf
        self._lost = False
        self._ended = threading.Event()

    @property
    def lost(self) -> bool:
        """Whether it may belong to someone else by now."""
        self._lost = self._lost or not self._ended.is_set() and time.monotonic() >= self._expires
        return self._lost

    def _keep(self, renewal: list[Any], kept: object, on_lost: typing.Callable[[], object]) -> None:
        """Repeats the call `renewal` in a thread, for as long as it returns `kept`."""

        def run() -> None:
            while not self._ended.wait(min(self._ttl / 4, self._expires - time.monotonic())):
                sent = time.monotonic()  # the cluster counts from later, so we give up first
                if not self.lost:
                    with contextlib.suppress(SyncshError):  # it is valid until it expires
                        if self._cluster._run([self._object, *renewal], True, 1, self._expires - sent) == kept:
                            self._expires = sent + self._ttl
                        elif not self._ended.is_set():
                            self._lost = True
                if self.lost:
                    on_lost()
                    return

        threading.Thread(target=run, name="syncsh", daemon=True).start()

    def _end(self) -> bool:
        """Stops renewing. Returns whether it was lost."""
        lost = self.lost
        self._ended.set()
        return lost


class _Waiter:
    """Repeats an attempt whenever a watch suggests that it may succeed."""

    def __init__(self, cluster: Cluster, path: list[Any], promising: typing.Callable[[Any], bool]):
        self._cluster, self._path, self._promising = cluster, path, promising
        self._wake = threading.Event()
        self._cancelled = self._connected = False

    def until(self, attempt: typing.Callable[[], Any], timeout: float | None, interval: float) -> Any:
        """Returns the first result that is not None, or None after the timeout. Outlasts outages once it has connected."""
        by = math.inf if timeout is None else time.monotonic() + timeout
        with contextlib.ExitStack() as stack:
            watching = False
            while not self._cancelled:
                try:
                    result, self._connected = attempt(), True
                except SyncshError as e:
                    if e.status < 503 or not self._connected or time.monotonic() >= by:
                        raise
                    continue
                if result is not None or time.monotonic() >= by:
                    return result
                if not watching:
                    watching = True
                    _in_thread(self._watch, stack.enter_context(contextlib.closing(self._cluster.watch(*self._path))))
                self._wake.wait(min(interval, by - time.monotonic()))
                self._wake.clear()
        return None

    def _watch(self, changes: typing.Iterable[dict[str, Any]]) -> None:
        for change in changes:
            if self._promising(change.get("value")):
                self._wake.set()

    async def in_thread(self, wait: typing.Callable[[], Any], undo: typing.Callable[[Any], object]) -> Any:
        """Awaits a function that calls until(). If the task is cancelled, undo() gets what it has acquired."""
        future = _in_thread(wait)
        try:
            return await asyncio.wrap_future(future)
        except asyncio.CancelledError:
            self._cancelled = True
            self._wake.set()
            _in_thread(lambda: undo(future.result()))
            raise


class HeldLock(_Lease):
    """A lock that is held inside a `with` or `async with` block.

    token: the fencing token; pass it to what the lock protects
    lost: true once the lock could not be renewed. on_lost is then called on another thread, an
        `async with` block is cancelled, and leaving the block raises SyncshError "lock_lost".
    """

    def __init__(
        self,
        cluster: Cluster,
        object: str,
        name: str,
        owner: str | None = None,
        ttl: float = 10,
        wait: float | None = None,
        on_lost: typing.Callable[[], object] | None = None,
    ):
        super().__init__(cluster, object, ttl)
        self.name, self.token, self.on_lost = name, 0, on_lost
        self.owner = owner or f"{socket.gethostname()}:{os.getpid()}:{os.urandom(4).hex()}"
        self._wait, self._holder = wait, None
        self._waiter = _Waiter(cluster, [object, "held", name, "owner"], lambda holder: holder in (None, self.owner))
        self._interrupt: typing.Callable[[], Any] = lambda: None
        self._interrupted = False

    def __enter__(self) -> HeldLock:  # noqa: PYI034 (Self needs Python 3.11)
        if self.token:
            raise RuntimeError("call hold() again for each `with` block")
        patience = max(self._ttl, 5)  # for how long a place in line is kept

        def attempt() -> Any:
            sent = time.monotonic()
            call = ["try_acquire", self.name, self.owner, self._ttl] if self._wait == 0 else ["acquire", self.name, self.owner, self._ttl, patience]
            token, self._holder = self._cluster._run([self._object, *call], True, 2, self._cluster.timeout)[:2]
            self._expires = sent + self._ttl
            return token

        try:
            self.token = self._waiter.until(attempt, self._wait, patience / 3) or 0
        finally:
            if not self.token and self._wait != 0 and self._holder is not None:
                self._release()  # the place in line
        if not self.token:
            raise SyncshError("locked", f"{self.name} is held by {self._holder}", False, 409, self._holder)
        self._keep(["prolong", self.name, self.owner, self._ttl], self.token, self._report_loss)
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        lost = self._end()
        self._lost = self._release() is False or lost
        if self._lost and (kind is None or self._interrupted):
            raise SyncshError("lock_lost", f"{self.name} could not be renewed in time", None, 409)

    async def __aenter__(self) -> HeldLock:  # noqa: PYI034 (Self needs Python 3.11)
        await self._waiter.in_thread(self.__enter__, lambda _: self.__exit__(None))
        loop, task = asyncio.get_running_loop(), asyncio.current_task()

        def cancel() -> None:
            self._interrupted = task is not None and not self._ended.is_set() and task.cancel()

        self._interrupt = lambda: loop.call_soon_threadsafe(cancel)
        if self.lost:
            self._interrupt()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._end()
        if self._interrupted and getattr(asyncio.current_task(), "uncancel", int)():  # Python 3.11 counts cancellations
            self._interrupted = False  # someone else has cancelled the task too
        await asyncio.wrap_future(_in_thread(self.__exit__, kind))

    def _report_loss(self) -> None:
        self._interrupt()
        if self.on_lost is not None:
            self.on_lost()

    def _release(self) -> Any:
        """Returns whether we held the lock, None if that is unknown: then it expires by itself."""
        with contextlib.suppress(SyncshError):
            line = [self._object, "release", self.name, self.owner, self.token or None]
            return self._cluster._run(line, True, 1, min(self._cluster.timeout, self._ttl))
        return None


class ReservedJob(_Lease):
    """A job from consume(). Process it inside `with job:` or `async with job:`.

    The block keeps the job reserved. Leaving it acknowledges the job; an exception returns the
    job to the queue and propagates. If `lost` is true afterwards, the job is delivered again.
    """

    def __init__(self, cluster: Cluster, object: str, seconds: float, delay: float, sent: float, job: dict[str, Any]):
        super().__init__(cluster, object, seconds)
        self._delay, self._expires = delay, sent + seconds
        self.value: Any = job["value"]
        self.id: int = job["id"]
        self.tries: int = job["tries"]
        self.receipt: int = job["receipt"]

    def __enter__(self) -> ReservedJob:  # noqa: PYI034 (Self needs Python 3.11)
        self._keep(["extend", self.receipt, self._ttl], True, lambda: None)
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._end()
        self._lost = True
        with contextlib.suppress(SyncshError):  # the reservation expires by itself
            if kind is None:
                self._lost = not self._cluster.call(self._object, "ack", self.receipt)
            else:
                self._lost = not self._cluster.call(self._object, "fail", self.receipt, self._delay)

    async def __aenter__(self) -> ReservedJob:  # noqa: PYI034 (Self needs Python 3.11)
        return self.__enter__()

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await asyncio.wrap_future(_in_thread(self.__exit__, kind))


class _Consumer:
    """Yields the jobs of a queue to `for` or `async for`, waiting for each."""

    def __init__(self, cluster: Cluster, object: str, seconds: float = 30, delay: float = 1, timeout: float | None = None):
        self._cluster, self._object, self._seconds, self._delay, self._timeout = cluster, object, seconds, delay, timeout
        self._waiter = _Waiter(cluster, [object, "ready_count"], bool)

    def __iter__(self) -> typing.Iterator[ReservedJob]:
        return iter(self._take, None)

    async def __aiter__(self) -> typing.AsyncIterator[ReservedJob]:
        while job := await self._waiter.in_thread(self._take, self._give_back):
            yield job

    def _take(self) -> Any:
        self._idle = False
        return self._waiter.until(self._reserve, self._timeout, 5)

    def _reserve(self) -> ReservedJob | None:
        if self._idle and self._cluster.query(self._object, "empty"):  # an idle consumer writes nothing
            return None
        sent, self._idle = time.monotonic(), True
        job = self._cluster.call(self._object, "reserve", self._seconds)
        return ReservedJob(self._cluster, self._object, self._seconds, self._delay, sent, job) if job else None

    def _give_back(self, job: ReservedJob | None) -> None:
        if job is not None:
            self._cluster.call(self._object, "fail", job.receipt)


class Barrier:
    """Named barriers: each party waits until all have arrived. A barrier that does not fill
    in time breaks and can be reused. Each round has an increasing number, its generation.

    Writes are O(log n). Limits: 1,000 barriers in use, 1,000 parties each. Outcomes are
    kept for an hour, up to 1,000,000 of them.

    Events: `open` (name, generation), `broken` (name, generation).
    """

    def __init__(self, cluster: Cluster, name: str = "barrier"):
        self.__cluster, self.__name = cluster, name

    def arrive(self, name: str, party: str, parties: int, ttl: float) -> tuple[int, Literal["open"] | Literal["waiting"], float | None]:
        """Records that `party` has arrived at a barrier of `parties`. The first arrival starts a
        round, which breaks after `ttl` seconds. Returns the generation and "open" if all have
        arrived; otherwise "waiting" and the seconds left.
        """
        return self.__cluster.call(self.__name, "arrive", name, party, parties, ttl, returns=3)

    def expire(self, name: str, generation: int) -> None:
        """Breaks a round that has timed out. Called by a timer."""
        return self.__cluster.call(self.__name, "expire", name, generation)

    def forget(self, generation: int | None = None) -> None:
        """Discards one outcome, or all that are an hour old. Called by a timer."""
        return self.__cluster.call(self.__name, "forget", generation)

    def leave(self, name: str, party: str) -> bool:
        """Withdraws an arrival. Returns whether `party` was waiting."""
        return self.__cluster.call(self.__name, "leave", name, party)

    def outcome(self, generation: int) -> Literal["open"] | Literal["broken"] | None:
        """Returns how a round ended; nil if it has not, or ended too long ago."""
        return self.__cluster.query(self.__name, "outcome", generation)

    def status(self, name: str) -> tuple[int, int]:
        """Returns how many parties have arrived, and how many are expected."""
        return self.__cluster.query(self.__name, "status", name, returns=2)


class Counter:
    """A counter that every node agrees on. Every method is O(1)."""

    def __init__(self, cluster: Cluster, name: str = "counter"):
        self.__cluster, self.__name = cluster, name

    def add(self, by: float) -> float:
        """Adds `by` and returns the new value."""
        return self.__cluster.call(self.__name, "add", by)

    def get(self) -> float:
        """Returns the value."""
        return self.__cluster.query(self.__name, "get")

    def inc(self, by: float | None = None) -> float:
        """Adds `by` (default 1) and returns the new value."""
        return self.__cluster.call(self.__name, "inc", by)

    def set(self, value: float) -> float:
        """Sets the value and returns the one before."""
        return self.__cluster.call(self.__name, "set", value)

    def sub(self, by: float) -> float:
        """Subtracts `by` and returns the new value."""
        return self.__cluster.call(self.__name, "sub", by)


class Dict:
    """A dictionary with string, number and boolean keys, of up to 100,000 entries. They are
    in `dict.data`, in key order, readable from anywhere. Single entries cost O(log n),
    pages O(limit * log n).
    """

    def __init__(self, cluster: Cluster, name: str = "dict"):
        self.__cluster, self.__name = cluster, name

    def clear(self) -> None:
        """Removes all entries. Charged as O(1)."""
        return self.__cluster.call(self.__name, "clear")

    def contains(self, key: str | float | bool) -> bool:
        """Returns whether `key` has a value."""
        return self.__cluster.query(self.__name, "contains", key)

    def get(self, key: str | float | bool, default: Any = None) -> Any:
        """Returns the value of `key`, or `default` if it has none."""
        return self.__cluster.query(self.__name, "get", key, default)

    def items(self, limit: int | None = None, after_key: str | float | bool | None = None) -> list[list[Any]]:
        """Returns the same page as `keys`, as a list of {key, value}."""
        return self.__cluster.query(self.__name, "items", limit, after_key)

    def keys(self, limit: int | None = None, after_key: str | float | bool | None = None) -> list[str | float | bool]:
        """Returns up to `limit` (default 1000) keys after `after_key`, in order."""
        return self.__cluster.query(self.__name, "keys", limit, after_key)

    def len(self) -> int:
        """Returns the number of entries. O(1)."""
        return self.__cluster.query(self.__name, "len")

    def pop(self, key: str | float | bool, default: Any = None) -> Any:
        """Removes `key` and returns its value, or `default` if it had none."""
        return self.__cluster.call(self.__name, "pop", key, default)

    def reset(self, entries: Any = None) -> None:
        """Replaces all entries with `entries` (default: none). O(n)."""
        return self.__cluster.call(self.__name, "reset", entries)

    def set(self, key: str | float | bool, value: Any = None) -> Any:
        """Stores `value` under `key` (nil removes it) and returns the previous value."""
        return self.__cluster.call(self.__name, "set", key, value)

    def setdefault(self, key: str | float | bool, value: Any = None) -> Any:
        """Returns the value of `key`, storing `value` first if it has none."""
        return self.__cluster.call(self.__name, "setdefault", key, value)

    def update(self, entries: Any) -> None:
        """Stores all of `entries`. O(entries * log n): the default budget covers about 30,000."""
        return self.__cluster.call(self.__name, "update", entries)

    def values(self, limit: int | None = None, after_key: str | float | bool | None = None) -> list[Any]:
        """Returns the values of the same page as `keys`."""
        return self.__cluster.query(self.__name, "values", limit, after_key)


class Election:
    """Leader election: one candidate leads an office until it resigns or fails to renew
    within `ttl` seconds. Each term has a fencing token.

    Writes are O(log n). A held office uses one timer; a vacant one uses no memory.

    Events: `elected` (name, candidate, token), `vacant` (name, previous leader).
    """

    def __init__(self, cluster: Cluster, name: str = "election"):
        self.__cluster, self.__name = cluster, name

    def expire(self, name: str, token: int) -> None:
        """Ends a term that was not renewed. Called by a timer."""
        return self.__cluster.call(self.__name, "expire", name, token)

    def leader(self, name: str) -> tuple[str | None, float | None, int | None]:
        """Returns the leader, the seconds left and the token; nil if the office is vacant."""
        return self.__cluster.query(self.__name, "leader", name, returns=3)

    def resign(self, name: str, candidate: str) -> bool:
        """Gives up an office. Returns whether `candidate` was the leader."""
        return self.__cluster.call(self.__name, "resign", name, candidate)

    def stand(self, name: str, candidate: str, ttl: float) -> tuple[int | None, str | None]:
        """Runs for the office `name`. Returns the token if `candidate` now leads, for `ttl`
        seconds; a leader renews its term and keeps its token. Otherwise returns nil and the
        leader.
        """
        return self.__cluster.call(self.__name, "stand", name, candidate, ttl, returns=2)


class Kv:
    """A key-value store. The data is in kv.data, so `pairs(kv.data)` and `kv.data.name` read
    it from anywhere. Writes are O(log n), pages O(limit * log n). Only memory limits its
    size; a `dict` has a limit.
    """

    def __init__(self, cluster: Cluster, name: str = "kv"):
        self.__cluster, self.__name = cluster, name

    def get(self, key: str | float | bool, default: Any = None) -> Any:
        """Returns the value of `key`, or `default` if it has none."""
        return self.__cluster.query(self.__name, "get", key, default)

    def keys(self, limit: int | None = None, after: str | float | bool | None = None) -> list[str | float | bool]:
        """Returns up to `limit` (default 1000) keys after `after`, in order."""
        return self.__cluster.query(self.__name, "keys", limit, after)

    def len(self) -> int:
        """Returns the number of keys."""
        return self.__cluster.query(self.__name, "len")

    def pop(self, key: str | float | bool) -> Any:
        """Removes `key` and returns its value."""
        return self.__cluster.call(self.__name, "pop", key)

    def set(self, key: str | float | bool, value: Any = None) -> Any:
        """Stores `value` under `key` (nil removes it) and returns the previous value."""
        return self.__cluster.call(self.__name, "set", key, value)

    def swap(self, key: str | float | bool, expected: Any = None, value: Any = None) -> tuple[bool, Any]:
        """Compare-and-swap: stores `value` if the current value equals `expected` (nil: none).
        Returns whether it did, and the value now stored.
        """
        return self.__cluster.call(self.__name, "swap", key, expected, value, returns=2)


class Leaderboard:
    """A leaderboard of up to 1,000,000 players, highest score first. Players with equal
    scores share a rank and are listed by name.

    Writes are O(log n) and occasionally move 256 entries; `top` is O(limit * log n).
    `rank` counts blocks of 64 to 512 players, so it visits at most about n / 64 + 512
    entries.

    Events: `leader` (player, score) when another player takes first place.
    """

    def __init__(self, cluster: Cluster, name: str = "leaderboard"):
        self.__cluster, self.__name = cluster, name

    def add(self, player: str, points: float) -> float:
        """Adds `points` to a player's score, 0 for a new player, and returns it."""
        return self.__cluster.call(self.__name, "add", player, points)

    def best(self, player: str, score: float) -> float:
        """Sets a player's score if it is higher than the current one. Returns the resulting
        score.
        """
        return self.__cluster.call(self.__name, "best", player, score)

    def len(self) -> int:
        """Returns the number of players. O(1)."""
        return self.__cluster.query(self.__name, "len")

    def rank(self, player: str) -> tuple[int | None, float | None]:
        """Returns a player's rank (one more than the number of higher scores) and score; nil for
        an unknown player.
        """
        return self.__cluster.query(self.__name, "rank", player, returns=2)

    def remove(self, player: str) -> float | None:
        """Removes a player and returns the score, nil if there was none."""
        return self.__cluster.call(self.__name, "remove", player)

    def score(self, player: str) -> float | None:
        """Returns a player's score, nil if there is none."""
        return self.__cluster.query(self.__name, "score", player)

    def set(self, player: str, score: float) -> float | None:
        """Sets a player's score and returns the previous one, nil for a new player."""
        return self.__cluster.call(self.__name, "set", player, score)

    def top(self, limit: int | None = None, after_player: str | None = None) -> list[list[str | float]]:
        """Returns up to `limit` (default 10) players after `after_player`, as a list of {player,
        score}.
        """
        return self.__cluster.query(self.__name, "top", limit, after_player)


class Lease:
    """Leases that expire unless they are renewed. Keys attached to a lease are deleted with
    it, which cleans up after a client that has died.

    Writes are O(log n); ending a lease is O(its keys). Limits: 100,000 leases, 1,000 keys
    each.

    Events: `ended` (id, "revoked" or "expired").
    """

    def __init__(self, cluster: Cluster, name: str = "lease"):
        self.__cluster, self.__name = cluster, name

    def attach(self, id: int, key: str, value: Any = None) -> bool:
        """Stores `value` under `key` until the lease ends; nil removes the key. A key of another
        lease moves to this one. Returns false if the lease has ended.
        """
        return self.__cluster.call(self.__name, "attach", id, key, value)

    def expire(self, id: int) -> None:
        """Ends a lease that was not renewed. Called by a timer."""
        return self.__cluster.call(self.__name, "expire", id)

    def get(self, key: str) -> tuple[Any, int | None]:
        """Returns a key's value and the id of its lease; nil if there is none."""
        return self.__cluster.query(self.__name, "get", key, returns=2)

    def grant(self, ttl: float) -> int:
        """Creates a lease of `ttl` seconds and returns its id, which is also a fencing token."""
        return self.__cluster.call(self.__name, "grant", ttl)

    def left(self, id: int) -> tuple[float | None, int | None]:
        """Returns the seconds left and the number of keys; nil if the lease has ended."""
        return self.__cluster.query(self.__name, "left", id, returns=2)

    def prolong(self, id: int) -> bool:
        """Renews a lease for its ttl. Returns false if it has ended."""
        return self.__cluster.call(self.__name, "prolong", id)

    def revoke(self, id: int) -> bool:
        """Ends a lease and deletes its keys. Returns false if it had ended."""
        return self.__cluster.call(self.__name, "revoke", id)


import builtins


class Ledger:
    """A ledger of accounts with integer balances (cents, say) that never go negative. A
    transfer is atomic. Every payment has an idempotency key chosen by the caller: a retry
    with the same key changes nothing and returns the first result.

    Keys are kept for 24 hours, up to 10,000,000 of them; `configure` changes both. A
    ledger that is full of keys rejects new payments and never drops a key early. Writes
    are O(log n). Limits: 1,000,000 accounts, 2^53 in all balances together.

    Events: `deposit` (account, amount, key), `withdraw` (account, amount, key),
    `transfer` (from, to, amount, key).
    """

    def __init__(self, cluster: Cluster, name: str = "ledger"):
        self.__cluster, self.__name = cluster, name

    def balance(self, account: str) -> int | None:
        """Returns an account's balance, nil if there is none."""
        return self.__cluster.query(self.__name, "balance", account)

    def close(self, account: str) -> bool:
        """Closes an account, which must be empty. Returns false if there is none."""
        return self.__cluster.call(self.__name, "close", account)

    def configure(self, options: dict[str, Any]) -> dict[str, Any]:
        """Changes options and returns all of them: `key_ttl` is the seconds for which a key is
        kept (at most a year), `keys` the most that are kept at once.
        """
        return self.__cluster.call(self.__name, "configure", options)

    def deposit(self, account: str, amount: int, key: str) -> int:
        """Adds `amount` to an account and returns its balance."""
        return self.__cluster.call(self.__name, "deposit", account, amount, key)

    def expire(self) -> None:
        """Removes keys older than `key_ttl`. Called by a timer."""
        return self.__cluster.call(self.__name, "expire")

    def known(self, key: str) -> bool:
        """Returns whether a key is still kept."""
        return self.__cluster.query(self.__name, "known", key)

    def list(self, limit: int | None = None, after_account: str | None = None) -> builtins.list[builtins.list[str | int]]:
        """Returns up to `limit` (default 1000) accounts after `after_account`, in order, as a
        list of {account, balance}. O(limit * log n).
        """
        return self.__cluster.query(self.__name, "list", limit, after_account)

    def open(self, account: str) -> bool:
        """Opens an empty account. Returns false if it already exists."""
        return self.__cluster.call(self.__name, "open", account)

    def sum(self) -> tuple[int, int]:
        """Returns the sum of all balances (deposits minus withdrawals) and the number of
        accounts. O(1).
        """
        return self.__cluster.query(self.__name, "sum", returns=2)

    def transfer(self, from_: str, to: str, amount: int, key: str) -> tuple[int, int]:
        """Moves `amount` between two accounts and returns both balances. Fails if funds are
        insufficient.
        """
        return self.__cluster.call(self.__name, "transfer", from_, to, amount, key, returns=2)

    def withdraw(self, account: str, amount: int, key: str) -> int:
        """Takes `amount` from an account and returns its balance. Fails if funds are
        insufficient.
        """
        return self.__cluster.call(self.__name, "withdraw", account, amount, key)


class List:
    """A list of up to 100,000 values, anything but nil. Positions count from 1, negative
    ones from the end: -1 is the last.

    The values are in `list.items`. Above 1,000 values, `pop(1)` leaves a gap at its front
    instead of moving the rest: position i is then `items[offset + i]`, with
    `list.offset`, until an O(n) write closes the gap or the list is short again. `get`,
    `values` and `len` always work.

    The default budget covers searching a full list for a scalar, or for a record with a
    distinctive field such as an id. It covers about 50,000 other tables, and 60,000
    values if `remove` also has a gap to close.
    """

    def __init__(self, cluster: Cluster, name: str = "list"):
        self.__cluster, self.__name = cluster, name

    def append(self, value: Any = None) -> int:
        """Appends `value` and returns the length. O(1)."""
        return self.__cluster.call(self.__name, "append", value)

    def count(self, value: Any = None) -> int:
        """Returns how many values equal `value`. O(n)."""
        return self.__cluster.query(self.__name, "count", value)

    def extend(self, values: list[Any]) -> int:
        """Appends all of `values` and returns the length. O(values): the default budget covers
        about 40,000.
        """
        return self.__cluster.call(self.__name, "extend", values)

    def get(self, position: int) -> Any:
        """Returns the value at `position`, nil if there is none. O(1)."""
        return self.__cluster.query(self.__name, "get", position)

    def index(self, value: Any = None) -> int | None:
        """Returns the position of the first value equal to `value`, nil if there is none. O(n)."""
        return self.__cluster.query(self.__name, "index", value)

    def insert(self, position: int, value: Any = None) -> int:
        """Inserts `value` before `position`, which may be the length plus 1. O(n)."""
        return self.__cluster.call(self.__name, "insert", position, value)

    def len(self) -> int:
        """Returns the length. O(1)."""
        return self.__cluster.query(self.__name, "len")

    def pop(self, position: int | None = None) -> Any:
        """Removes and returns the value at `position` (default: the last); nil if the list is
        empty. O(1) at either end, otherwise O(n).
        """
        return self.__cluster.call(self.__name, "pop", position)

    def remove(self, value: Any = None) -> int | None:
        """Removes the first value equal to `value` and returns its position, nil if there is
        none. O(n).
        """
        return self.__cluster.call(self.__name, "remove", value)

    def reset(self, values: list[Any] | None = None) -> None:
        """Replaces all values with `values` (default: none). O(n)."""
        return self.__cluster.call(self.__name, "reset", values)

    def set(self, position: int, value: Any = None) -> Any:
        """Replaces the value at `position` and returns the previous one. O(1)."""
        return self.__cluster.call(self.__name, "set", position, value)

    def sort(self, descending: bool | None = None) -> None:
        """Sorts the values, which must be all numbers or all strings. O(n log n): the default
        budget covers about 20,000.
        """
        return self.__cluster.call(self.__name, "sort", descending)

    def values(self, limit: int | None = None, from_: int | None = None) -> list[Any]:
        """Returns up to `limit` (default 1000) values, starting at position `from` (default 1).
        O(limit).
        """
        return self.__cluster.query(self.__name, "values", limit, from_)


class Lock:
    """Named locks that free themselves when their holder dies.

    An owner, any string, holds a lock until it releases it or fails to renew it within
    `ttl` seconds. Each acquisition has a fencing token. Others may wait in line, first
    come, first served.

    Writes are O(log n + length of the line). At most 1,000 wait for a lock. A held lock
    uses one timer.

    Events: `acquired` (name, owner, token), `released` (name, owner), `expired` (name,
    owner).
    """

    def __init__(self, cluster: Cluster, name: str = "lock"):
        self.__cluster, self.__name = cluster, name

    def acquire(self, name: str, owner: str, ttl: float, patience: float | None = None) -> tuple[int | None, str | None, int | None]:
        """Like `try_acquire`, but joins the line if the lock is held, and then returns nil, the
        holder and the position. Repeat the call within `patience` seconds (default `ttl`) to
        stay in line, so that a dead waiter blocks nobody.
        """
        return self.__cluster.call(self.__name, "acquire", name, owner, ttl, patience, returns=3)

    def expire(self, name: str, token: int) -> None:
        """Frees a lock that was not renewed. Called by a timer."""
        return self.__cluster.call(self.__name, "expire", name, token)

    def is_acquired(self, name: str) -> tuple[str | None, float | None, int | None]:
        """Returns the holder, the seconds left and the token; nil if the lock is free."""
        return self.__cluster.query(self.__name, "is_acquired", name, returns=3)

    def prolong(self, name: str, owner: str, ttl: float) -> int | None:
        """Renews a lock for `ttl` seconds. Returns its token, or nil if `owner` has lost it."""
        return self.__cluster.call(self.__name, "prolong", name, owner, ttl)

    def release(self, name: str, owner: str, token: int | None = None) -> bool:
        """Releases a lock or leaves the line. Returns whether `owner` held the lock. With
        `token`, releases only that acquisition.
        """
        return self.__cluster.call(self.__name, "release", name, owner, token)

    def try_acquire(self, name: str, owner: str, ttl: float) -> tuple[int | None, str | None]:
        """Acquires the lock `name` for `ttl` seconds and returns the token; or nil and the
        current holder. An owner that already holds it renews it and keeps its token.
        """
        return self.__cluster.call(self.__name, "try_acquire", name, owner, ttl, returns=2)

    def hold(
        self, name: str, owner: str | None = None, ttl: float = 10, *, wait: float | None = None, on_lost: typing.Callable[[], object] | None = None
    ) -> HeldLock:
        """Holds and renews a lock inside a "with" or "async with" block.

        Waits in line for up to wait seconds, by default forever, then raises SyncshError "locked".
        """
        return HeldLock(self.__cluster, self.__name, name, owner, ttl, wait, on_lost)


class Pqueue:
    """A priority queue: the lowest number comes first, and equal priorities are FIFO.
    Delivery, limits, costs and events are those of `queue`, and jobs also have a
    `priority`.
    """

    def __init__(self, cluster: Cluster, name: str = "pqueue"):
        self.__cluster, self.__name = cluster, name

    def ack(self, receipt: int) -> bool:
        """Acknowledges and removes a job. Returns false if the receipt has expired."""
        return self.__cluster.call(self.__name, "ack", receipt)

    def configure(self, options: dict[str, Any]) -> dict[str, Any]:
        """Changes limits, such as {capacity = 100}, and returns all of them. A lower capacity
        drops no job; surplus dead letters are dropped ten at a time, with each new one.
        """
        return self.__cluster.call(self.__name, "configure", options)

    def dead_letters(self, limit: int | None = None, after_id: int | None = None) -> list[PqueueLetter]:
        """Returns up to `limit` (default 100) dead letters after `after_id`, oldest first, each
        with `id`, `value` and `tries`. O(limit * log n).
        """
        return self.__cluster.query(self.__name, "dead_letters", limit, after_id)

    def empty(self) -> bool:
        """Returns whether no job is ready. O(1)."""
        return self.__cluster.query(self.__name, "empty")

    def expire(self, receipt: int) -> None:
        """Takes back a job whose reservation has expired. Called by a timer."""
        return self.__cluster.call(self.__name, "expire", receipt)

    def extend(self, receipt: int, seconds: float | None = None) -> bool:
        """Extends a reservation to `seconds` from now (default 30). Returns false if the receipt
        has expired.
        """
        return self.__cluster.call(self.__name, "extend", receipt, seconds)

    def fail(self, receipt: int, delay: float | None = None) -> bool:
        """Returns a job, to be retried after `delay` seconds (default 0) or, after its last try,
        to become a dead letter. Returns false if the receipt has expired.
        """
        return self.__cluster.call(self.__name, "fail", receipt, delay)

    def forget(self, id: int) -> bool:
        """Discards a dead letter. Returns whether it existed."""
        return self.__cluster.call(self.__name, "forget", id)

    def full(self) -> bool:
        """Returns whether `put` would fail. O(1)."""
        return self.__cluster.query(self.__name, "full")

    def get(self, default: Any = None) -> Any:
        """Removes the next job and returns its value; `default` if none is ready."""
        return self.__cluster.call(self.__name, "get", default)

    def peek(self) -> tuple[Any, float | None, int | None]:
        """Returns the next job's value, priority and id; nil if none is ready."""
        return self.__cluster.query(self.__name, "peek", returns=3)

    def put(self, value: Any = None, priority: float | None = None) -> int | None:
        """Adds a job, any value but nil, with a finite priority (default 0). Returns its id, nil
        if the queue is full.
        """
        return self.__cluster.call(self.__name, "put", value, priority)

    def qsize(self) -> tuple[int, int, int]:
        """Returns the numbers of ready jobs, reserved jobs and dead letters. O(1)."""
        return self.__cluster.query(self.__name, "qsize", returns=3)

    def reserve(self, seconds: float | None = None) -> PqueueJob | None:
        """Hands out the next job for `seconds` (default 30); nil if none is ready. It has
        `value`, `id`, `tries` (1 at first) and `receipt`, which is also a fencing token.
        """
        return self.__cluster.call(self.__name, "reserve", seconds)

    def revive(self, id: int) -> int | None:
        """Requeues a dead letter with its tries reset. Returns its new id; nil if there is no
        such letter or the queue is full.
        """
        return self.__cluster.call(self.__name, "revive", id)

    def consume(self, seconds: float = 30, delay: float = 1, timeout: float | None = None) -> _Consumer:
        """Yields a ReservedJob for each job, to "for" or "async for". Ends when none has come for timeout seconds.

        The job of a dead consumer is delivered again after seconds, a failed one after delay.
        """
        return _Consumer(self.__cluster, self.__name, seconds, delay, timeout)


class Queue:
    """A FIFO job queue with at-least-once delivery. `get` removes a job at once. `reserve`
    hands it out for a time: without an `ack` by then, the job returns to its position. A
    job that was handed out too often becomes a dead letter.

    `configure` sets the limits: `capacity` for ready and reserved jobs (10,000), `tries`
    before a job is a dead letter (5), and how many `dead` letters are kept, those of the
    newest jobs (1,000). Writes are O(log n).

    Events: `ready` when a job arrives in an empty queue; `dead` (id, tries).
    """

    def __init__(self, cluster: Cluster, name: str = "queue"):
        self.__cluster, self.__name = cluster, name

    def ack(self, receipt: int) -> bool:
        """Acknowledges and removes a job. Returns false if the receipt has expired."""
        return self.__cluster.call(self.__name, "ack", receipt)

    def configure(self, options: dict[str, Any]) -> dict[str, Any]:
        """Changes limits, such as {capacity = 100}, and returns all of them. A lower capacity
        drops no job; surplus dead letters are dropped ten at a time, with each new one.
        """
        return self.__cluster.call(self.__name, "configure", options)

    def dead_letters(self, limit: int | None = None, after_id: int | None = None) -> list[QueueLetter]:
        """Returns up to `limit` (default 100) dead letters after `after_id`, oldest first, each
        with `id`, `value` and `tries`. O(limit * log n).
        """
        return self.__cluster.query(self.__name, "dead_letters", limit, after_id)

    def empty(self) -> bool:
        """Returns whether no job is ready. O(1)."""
        return self.__cluster.query(self.__name, "empty")

    def expire(self, receipt: int) -> None:
        """Takes back a job whose reservation has expired. Called by a timer."""
        return self.__cluster.call(self.__name, "expire", receipt)

    def extend(self, receipt: int, seconds: float | None = None) -> bool:
        """Extends a reservation to `seconds` from now (default 30). Returns false if the receipt
        has expired.
        """
        return self.__cluster.call(self.__name, "extend", receipt, seconds)

    def fail(self, receipt: int, delay: float | None = None) -> bool:
        """Returns a job, to be retried after `delay` seconds (default 0) or, after its last try,
        to become a dead letter. Returns false if the receipt has expired.
        """
        return self.__cluster.call(self.__name, "fail", receipt, delay)

    def forget(self, id: int) -> bool:
        """Discards a dead letter. Returns whether it existed."""
        return self.__cluster.call(self.__name, "forget", id)

    def full(self) -> bool:
        """Returns whether `put` would fail. O(1)."""
        return self.__cluster.query(self.__name, "full")

    def get(self, default: Any = None) -> Any:
        """Removes the next job and returns its value; `default` if none is ready."""
        return self.__cluster.call(self.__name, "get", default)

    def peek(self) -> tuple[Any, int | None]:
        """Returns the next job's value and id; nil if none is ready."""
        return self.__cluster.query(self.__name, "peek", returns=2)

    def put(self, value: Any = None) -> int | None:
        """Appends a job, any value but nil. Returns its id, nil if the queue is full."""
        return self.__cluster.call(self.__name, "put", value)

    def qsize(self) -> tuple[int, int, int]:
        """Returns the numbers of ready jobs, reserved jobs and dead letters. O(1)."""
        return self.__cluster.query(self.__name, "qsize", returns=3)

    def reserve(self, seconds: float | None = None) -> QueueJob | None:
        """Hands out the next job for `seconds` (default 30); nil if none is ready. It has
        `value`, `id`, `tries` (1 at first) and `receipt`, which is also a fencing token.
        """
        return self.__cluster.call(self.__name, "reserve", seconds)

    def revive(self, id: int) -> int | None:
        """Requeues a dead letter with its tries reset. Returns its new id; nil if there is no
        such letter or the queue is full.
        """
        return self.__cluster.call(self.__name, "revive", id)

    def consume(self, seconds: float = 30, delay: float = 1, timeout: float | None = None) -> _Consumer:
        """Yields a ReservedJob for each job, to "for" or "async for". Ends when none has come for timeout seconds.

        The job of a dead consumer is delivered again after seconds, a failed one after delay.
        """
        return _Consumer(self.__cluster, self.__name, seconds, delay, timeout)


class Ratelimiter:
    """A token-bucket rate limiter. A rule has a rate in tokens per second and a burst, the
    size of its buckets. Each key has its own bucket, full at first.

    `allow` is O(log n). A full bucket uses no memory, any other one timer. Limits: 1,000
    rules; 100,000 buckets that are not full per rule, and 500,000 in all.
    """

    def __init__(self, cluster: Cluster, name: str = "ratelimiter"):
        self.__cluster, self.__name = cluster, name

    def allow(self, name: str, key: str, n: float | None = None) -> tuple[bool, float]:
        """Takes `n` tokens (default 1) from the bucket of `key`. Returns true and the tokens
        left; or false and the seconds until there are enough.
        """
        return self.__cluster.call(self.__name, "allow", name, key, n, returns=2)

    def define(self, name: str, rate: float, burst: float | None = None) -> None:
        """Creates or changes a rule: `rate` is 0.0001 to 1,000,000, `burst` 1 to 1,000,000
        (default: the rate, at least 1). A new rate applies to a bucket from its last use.
        """
        return self.__cluster.call(self.__name, "define", name, rate, burst)

    def left(self, name: str, key: str) -> tuple[float, float, float]:
        """Returns the tokens in the bucket of `key`, and the rule's rate and burst."""
        return self.__cluster.query(self.__name, "left", name, key, returns=3)

    def refill(self, name: str, key: str) -> None:
        """Drops a bucket that is full again. Called by a timer."""
        return self.__cluster.call(self.__name, "refill", name, key)

    def remove(self, name: str) -> bool:
        """Removes a rule if all its buckets are full, which idle ones are after burst / rate
        seconds. Returns whether it did.
        """
        return self.__cluster.call(self.__name, "remove", name)

    def sweep(self, name: str) -> None:
        """Reschedules the buckets of a rule that now fills faster. Called by a timer."""
        return self.__cluster.call(self.__name, "sweep", name)


class Registry:
    """A service registry for service discovery. An instance is removed unless it renews
    within `ttl` seconds.

    Writes are O(log n), `find` is O(limit * log n). Each instance uses one timer. Limits:
    100,000 instances per service, 500,000 in all, and 4,096 bytes of data each, as JSON.

    Events: `up` (service, id), `changed` (service, id), `down` (service, id, "removed" or
    "expired").
    """

    def __init__(self, cluster: Cluster, name: str = "registry"):
        self.__cluster, self.__name = cluster, name

    def expire(self, service: str, id: str, token: int) -> None:
        """Removes an instance that was not renewed. Called by a timer."""
        return self.__cluster.call(self.__name, "expire", service, id, token)

    def find(self, service: str, limit: int | None = None, after_id: str | None = None) -> list[RegistryInstance]:
        """Returns up to `limit` (default 1000) instances of a service after `after_id`, in
        order, each with `id`, `data` and `token`.
        """
        return self.__cluster.query(self.__name, "find", service, limit, after_id)

    def get(self, service: str, id: str) -> tuple[Any, int | None]:
        """Returns an instance's data and token; nil if there is none."""
        return self.__cluster.query(self.__name, "get", service, id, returns=2)

    def names(self, limit: int | None = None, after_service: str | None = None) -> list[str]:
        """Returns up to `limit` (default 1000) service names after `after_service`, in order."""
        return self.__cluster.query(self.__name, "names", limit, after_service)

    def pick(self, service: str) -> tuple[str | None, Any]:
        """Returns the id and data of a random instance; nil if there is none. O(instances). As
        in any query, the draw repeats until the cluster's next write.
        """
        return self.__cluster.query(self.__name, "pick", service, returns=2)

    def register(self, service: str, id: str, data: Any, ttl: float) -> int:
        """Registers an instance for `ttl` seconds, with data such as an address, and returns its
        fencing token. An existing instance is updated and keeps its token.
        """
        return self.__cluster.call(self.__name, "register", service, id, data, ttl)

    def remove(self, service: str, id: str) -> bool:
        """Removes an instance. Returns whether it existed."""
        return self.__cluster.call(self.__name, "remove", service, id)

    def renew(self, service: str, id: str, ttl: float) -> int | None:
        """Renews an instance for `ttl` seconds. Returns its token, nil if it is gone."""
        return self.__cluster.call(self.__name, "renew", service, id, ttl)


class Rwlock:
    """Named reader-writer locks, first come, first served: a waiting writer blocks new
    readers. A holder must renew within `ttl` seconds. Each acquisition has a fencing
    token.

    Writes are O(log n + holders + waiters). Limits: 500 readers and 1,000 waiters per
    lock. Each holder uses one timer.

    Events: `acquired` (name, owner, token), `released` (name, owner), `expired` (name,
    owner).
    """

    def __init__(self, cluster: Cluster, name: str = "rwlock"):
        self.__cluster, self.__name = cluster, name

    def acquire(self, name: str, owner: str, mode: Literal["read"] | Literal["write"], ttl: float, patience: float | None = None) -> tuple[int | None, int | None]:
        """Like `try_acquire`, but joins the line if that fails, and then returns nil and the
        position. Repeat the call within `patience` seconds (default `ttl`) to stay in line.
        """
        return self.__cluster.call(self.__name, "acquire", name, owner, mode, ttl, patience, returns=2)

    def expire(self, name: str, owner: str, token: int) -> None:
        """Frees what was not renewed. Called by a timer."""
        return self.__cluster.call(self.__name, "expire", name, owner, token)

    def is_held(self, name: str, owner: str) -> tuple[bool, Literal["read"] | Literal["write"] | None, float | None, int | None]:
        """Returns whether `owner` holds the lock, its mode, the seconds left and its token."""
        return self.__cluster.query(self.__name, "is_held", name, owner, returns=4)

    def prolong(self, name: str, owner: str, ttl: float) -> int | None:
        """Renews what `owner` holds for `ttl` seconds. Returns its token, nil if it was lost."""
        return self.__cluster.call(self.__name, "prolong", name, owner, ttl)

    def release(self, name: str, owner: str, token: int | None = None) -> bool:
        """Releases what `owner` holds, or leaves the line. Returns whether it held something.
        With `token`, releases only that acquisition.
        """
        return self.__cluster.call(self.__name, "release", name, owner, token)

    def status(self, name: str) -> tuple[str | None, int, int]:
        """Returns the writer (nil: none) and the numbers of holders and waiters."""
        return self.__cluster.query(self.__name, "status", name, returns=3)

    def try_acquire(self, name: str, owner: str, mode: Literal["read"] | Literal["write"], ttl: float) -> int | None:
        """Acquires the lock `name` for `ttl` seconds and returns the token, nil if it is
        unavailable. An owner that already holds it renews it and keeps its token.
        """
        return self.__cluster.call(self.__name, "try_acquire", name, owner, mode, ttl)


class Scheduler:
    """A scheduler for named jobs that are due at an interval, on a cron schedule (UTC) or
    once. Jobs fall due whichever nodes are up, and one worker claims each run. Unclaimed
    runs merge into one, as do those missed while the cluster was down. Run numbers are
    counts and repeat after a restore; a run's due time identifies it.

    Writes are O(log n). There are at most 10,000 jobs, each with one timer.

    Events: `run` (name, run number, due time).
    """

    def __init__(self, cluster: Cluster, name: str = "scheduler"):
        self.__cluster, self.__name = cluster, name

    def claim(self, name: str) -> tuple[int | None, Any, float | None]:
        """Claims a job that is due. Returns the run number, the data and the due time; nil if
        there is nothing to do.
        """
        return self.__cluster.call(self.__name, "claim", name, returns=3)

    def fire(self, name: str, due: float) -> None:
        """Makes a job due. Called by a timer."""
        return self.__cluster.call(self.__name, "fire", name, due)

    def get(self, name: str) -> SchedulerJob | None:
        """Returns a job with `spec`, `data`, `due`, `last` and `runs`; nil if there is none."""
        return self.__cluster.query(self.__name, "get", name)

    def names(self, limit: int | None = None, after_name: str | None = None) -> list[str]:
        """Returns up to `limit` (default 1000) job names after `after_name`, in order."""
        return self.__cluster.query(self.__name, "names", limit, after_name)

    def once(self, name: str, seconds: float, data: Any = None) -> float:
        """Creates or replaces a job that is due once, in `seconds`, and is removed when it is
        claimed. Returns the due time, in Unix seconds.
        """
        return self.__cluster.call(self.__name, "once", name, seconds, data)

    def pending(self, name: str) -> bool:
        """Returns whether a job is due and unclaimed."""
        return self.__cluster.query(self.__name, "pending", name)

    def remove(self, name: str) -> bool:
        """Removes a job. Returns whether it existed."""
        return self.__cluster.call(self.__name, "remove", name)

    def set(self, name: str, spec: float | str, data: Any = None) -> float:
        """Creates or updates a job and returns its next due time, in Unix seconds. `spec` is an
        interval in seconds (1 or more) or five cron fields, such as "*/15 8-18 * * 1-5".
        `data` is passed to the worker. An unchanged `spec` keeps the due time, and an
        unclaimed run is kept either way.
        """
        return self.__cluster.call(self.__name, "set", name, spec, data)


class Semaphore:
    """Named counting semaphores: a number of owners hold a permit at once, and others wait
    in line. A holder must renew within `ttl` seconds. Each permit has a fencing token.

    Writes are O(log n + holders + waiters). Limits: 10,000 semaphores, each with 500
    permits and 1,000 waiters. Each holder uses one timer.

    Events: `acquired` (name, owner, token), `released` (name, owner), `expired` (name,
    owner).
    """

    def __init__(self, cluster: Cluster, name: str = "semaphore"):
        self.__cluster, self.__name = cluster, name

    def acquire(self, name: str, owner: str, ttl: float, patience: float | None = None) -> tuple[int | None, int | None]:
        """Like `try_acquire`, but joins the line if that fails, and then returns nil and the
        position. Repeat the call within `patience` seconds (default `ttl`) to stay in line.
        """
        return self.__cluster.call(self.__name, "acquire", name, owner, ttl, patience, returns=2)

    def configure(self, name: str, permits: int) -> int:
        """Creates a semaphore with 1 to 500 `permits` or changes their number; 0 removes it.
        Holders keep their permits. Returns the previous number.
        """
        return self.__cluster.call(self.__name, "configure", name, permits)

    def expire(self, name: str, owner: str, token: int) -> None:
        """Frees what was not renewed. Called by a timer."""
        return self.__cluster.call(self.__name, "expire", name, owner, token)

    def is_held(self, name: str, owner: str) -> tuple[bool, float | None, int | None]:
        """Returns whether `owner` holds a permit, the seconds left and its token."""
        return self.__cluster.query(self.__name, "is_held", name, owner, returns=3)

    def prolong(self, name: str, owner: str, ttl: float) -> int | None:
        """Renews what `owner` holds for `ttl` seconds. Returns its token, nil if it was lost."""
        return self.__cluster.call(self.__name, "prolong", name, owner, ttl)

    def release(self, name: str, owner: str, token: int | None = None) -> bool:
        """Releases what `owner` holds, or leaves the line. Returns whether it held something.
        With `token`, releases only that acquisition.
        """
        return self.__cluster.call(self.__name, "release", name, owner, token)

    def status(self, name: str) -> tuple[int, int, int]:
        """Returns the numbers of permits (0: no such semaphore), holders and waiters."""
        return self.__cluster.query(self.__name, "status", name, returns=3)

    def try_acquire(self, name: str, owner: str, ttl: float) -> int | None:
        """Acquires a permit for `ttl` seconds and returns its token, nil if none is free. An
        owner that already holds one renews it and keeps its token.
        """
        return self.__cluster.call(self.__name, "try_acquire", name, owner, ttl)

    def hold(
        self, name: str, owner: str | None = None, ttl: float = 10, *, wait: float | None = None, on_lost: typing.Callable[[], object] | None = None
    ) -> HeldLock:
        """Holds and renews a lock inside a "with" or "async with" block.

        Waits in line for up to wait seconds, by default forever, then raises SyncshError "locked".
        """
        return HeldLock(self.__cluster, self.__name, name, owner, ttl, wait, on_lost)


class Set:
    """A set of up to 100,000 strings, numbers and booleans. Single members cost O(log n)."""

    def __init__(self, cluster: Cluster, name: str = "set"):
        self.__cluster, self.__name = cluster, name

    def add(self, member: str | float | bool) -> bool:
        """Adds a member. Returns whether it is new."""
        return self.__cluster.call(self.__name, "add", member)

    def clear(self) -> None:
        """Removes all members. Charged as O(1)."""
        return self.__cluster.call(self.__name, "clear")

    def contains(self, member: str | float | bool) -> bool:
        """Returns whether `member` is in the set."""
        return self.__cluster.query(self.__name, "contains", member)

    def discard(self, member: str | float | bool) -> bool:
        """Removes a member. Returns whether it was one."""
        return self.__cluster.call(self.__name, "discard", member)

    def len(self) -> int:
        """Returns the number of members. O(1)."""
        return self.__cluster.query(self.__name, "len")

    def members(self, limit: int | None = None, after_member: str | float | bool | None = None) -> list[str | float | bool]:
        """Returns up to `limit` (default 1000) members after `after_member`, in order. O(limit *
        log n).
        """
        return self.__cluster.query(self.__name, "members", limit, after_member)

    def pop(self) -> str | float | bool | None:
        """Removes and returns the first member in order; nil if the set is empty."""
        return self.__cluster.call(self.__name, "pop")

    def remove(self, member: str | float | bool) -> None:
        """Removes a member, and fails if it is not one."""
        return self.__cluster.call(self.__name, "remove", member)

    def reset(self, members: list[str | float | bool] | None = None) -> None:
        """Replaces all members with the list `members` (default: none). O(n)."""
        return self.__cluster.call(self.__name, "reset", members)

    def update(self, members: list[str | float | bool]) -> int:
        """Adds the list `members` and returns how many are new. O(members * log n): the default
        budget covers about 20,000.
        """
        return self.__cluster.call(self.__name, "update", members)


class Value:
    """A single value of any type, with compare-and-swap by content or by version. Every
    write increases the version. Costs are O(size of the value).

    Events: `changed` (version).
    """

    def __init__(self, cluster: Cluster, name: str = "value"):
        self.__cluster, self.__name = cluster, name

    def get(self) -> tuple[Any, int]:
        """Returns the value and its version, 0 before the first write."""
        return self.__cluster.query(self.__name, "get", returns=2)

    def set(self, value: Any = None) -> Any:
        """Sets the value (nil removes it) and returns the previous one."""
        return self.__cluster.call(self.__name, "set", value)

    def set_version(self, version: int, value: Any = None) -> tuple[int | None, int | None]:
        """Stores `value` if the version is still `version`. Returns the new version; otherwise
        nil and the current one.
        """
        return self.__cluster.call(self.__name, "set_version", version, value, returns=2)

    def swap(self, expected: Any = None, value: Any = None) -> tuple[bool, Any]:
        """Stores `value` if the current value equals `expected` (nil: none). Returns whether it
        did, and the value now stored.
        """
        return self.__cluster.call(self.__name, "swap", expected, value, returns=2)


_PqueueLetterRequired = TypedDict(
    "_PqueueLetterRequired",
    {
        "id": "int",
        "priority": "float",
        "tries": "int",
    },
    total=True,
)


_PqueueLetterOptional = TypedDict(
    "_PqueueLetterOptional",
    {
        "value": "Any",
    },
    total=False,
)


class PqueueLetter(_PqueueLetterRequired, _PqueueLetterOptional):
    pass


_PqueueJobRequired = TypedDict(
    "_PqueueJobRequired",
    {
        "receipt": "int",
        "id": "int",
        "priority": "float",
        "tries": "int",
    },
    total=True,
)


_PqueueJobOptional = TypedDict(
    "_PqueueJobOptional",
    {
        "value": "Any",
    },
    total=False,
)


class PqueueJob(_PqueueJobRequired, _PqueueJobOptional):
    pass


_QueueLetterRequired = TypedDict(
    "_QueueLetterRequired",
    {
        "id": "int",
        "tries": "int",
    },
    total=True,
)


_QueueLetterOptional = TypedDict(
    "_QueueLetterOptional",
    {
        "value": "Any",
    },
    total=False,
)


class QueueLetter(_QueueLetterRequired, _QueueLetterOptional):
    pass


_QueueJobRequired = TypedDict(
    "_QueueJobRequired",
    {
        "receipt": "int",
        "id": "int",
        "tries": "int",
    },
    total=True,
)


_QueueJobOptional = TypedDict(
    "_QueueJobOptional",
    {
        "value": "Any",
    },
    total=False,
)


class QueueJob(_QueueJobRequired, _QueueJobOptional):
    pass


_RegistryInstanceRequired = TypedDict(
    "_RegistryInstanceRequired",
    {
        "id": "str",
        "token": "int",
    },
    total=True,
)


_RegistryInstanceOptional = TypedDict(
    "_RegistryInstanceOptional",
    {
        "data": "Any",
    },
    total=False,
)


class RegistryInstance(_RegistryInstanceRequired, _RegistryInstanceOptional):
    pass


_SchedulerJobRequired = TypedDict(
    "_SchedulerJobRequired",
    {
        "runs": "int",
    },
    total=True,
)


_SchedulerJobOptional = TypedDict(
    "_SchedulerJobOptional",
    {
        "spec": "float | str",
        "data": "Any",
        "due": "float",
        "last": "float",
    },
    total=False,
)


class SchedulerJob(_SchedulerJobRequired, _SchedulerJobOptional):
    pass


class AsyncBarrier:
    """Barrier for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "barrier"):
        self.__cluster, self.__name = cluster, name

    async def arrive(self, name: str, party: str, parties: int, ttl: float) -> tuple[int, Literal["open"] | Literal["waiting"], float | None]:
        """Records that `party` has arrived at a barrier of `parties`. The first arrival starts a
        round, which breaks after `ttl` seconds. Returns the generation and "open" if all have
        arrived; otherwise "waiting" and the seconds left.
        """
        return await self.__cluster.acall(self.__name, "arrive", name, party, parties, ttl, returns=3)

    async def expire(self, name: str, generation: int) -> None:
        """Breaks a round that has timed out. Called by a timer."""
        return await self.__cluster.acall(self.__name, "expire", name, generation)

    async def forget(self, generation: int | None = None) -> None:
        """Discards one outcome, or all that are an hour old. Called by a timer."""
        return await self.__cluster.acall(self.__name, "forget", generation)

    async def leave(self, name: str, party: str) -> bool:
        """Withdraws an arrival. Returns whether `party` was waiting."""
        return await self.__cluster.acall(self.__name, "leave", name, party)

    async def outcome(self, generation: int) -> Literal["open"] | Literal["broken"] | None:
        """Returns how a round ended; nil if it has not, or ended too long ago."""
        return await self.__cluster.aquery(self.__name, "outcome", generation)

    async def status(self, name: str) -> tuple[int, int]:
        """Returns how many parties have arrived, and how many are expected."""
        return await self.__cluster.aquery(self.__name, "status", name, returns=2)


class AsyncCounter:
    """Counter for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "counter"):
        self.__cluster, self.__name = cluster, name

    async def add(self, by: float) -> float:
        """Adds `by` and returns the new value."""
        return await self.__cluster.acall(self.__name, "add", by)

    async def get(self) -> float:
        """Returns the value."""
        return await self.__cluster.aquery(self.__name, "get")

    async def inc(self, by: float | None = None) -> float:
        """Adds `by` (default 1) and returns the new value."""
        return await self.__cluster.acall(self.__name, "inc", by)

    async def set(self, value: float) -> float:
        """Sets the value and returns the one before."""
        return await self.__cluster.acall(self.__name, "set", value)

    async def sub(self, by: float) -> float:
        """Subtracts `by` and returns the new value."""
        return await self.__cluster.acall(self.__name, "sub", by)


class AsyncDict:
    """Dict for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "dict"):
        self.__cluster, self.__name = cluster, name

    async def clear(self) -> None:
        """Removes all entries. Charged as O(1)."""
        return await self.__cluster.acall(self.__name, "clear")

    async def contains(self, key: str | float | bool) -> bool:
        """Returns whether `key` has a value."""
        return await self.__cluster.aquery(self.__name, "contains", key)

    async def get(self, key: str | float | bool, default: Any = None) -> Any:
        """Returns the value of `key`, or `default` if it has none."""
        return await self.__cluster.aquery(self.__name, "get", key, default)

    async def items(self, limit: int | None = None, after_key: str | float | bool | None = None) -> list[list[Any]]:
        """Returns the same page as `keys`, as a list of {key, value}."""
        return await self.__cluster.aquery(self.__name, "items", limit, after_key)

    async def keys(self, limit: int | None = None, after_key: str | float | bool | None = None) -> list[str | float | bool]:
        """Returns up to `limit` (default 1000) keys after `after_key`, in order."""
        return await self.__cluster.aquery(self.__name, "keys", limit, after_key)

    async def len(self) -> int:
        """Returns the number of entries. O(1)."""
        return await self.__cluster.aquery(self.__name, "len")

    async def pop(self, key: str | float | bool, default: Any = None) -> Any:
        """Removes `key` and returns its value, or `default` if it had none."""
        return await self.__cluster.acall(self.__name, "pop", key, default)

    async def reset(self, entries: Any = None) -> None:
        """Replaces all entries with `entries` (default: none). O(n)."""
        return await self.__cluster.acall(self.__name, "reset", entries)

    async def set(self, key: str | float | bool, value: Any = None) -> Any:
        """Stores `value` under `key` (nil removes it) and returns the previous value."""
        return await self.__cluster.acall(self.__name, "set", key, value)

    async def setdefault(self, key: str | float | bool, value: Any = None) -> Any:
        """Returns the value of `key`, storing `value` first if it has none."""
        return await self.__cluster.acall(self.__name, "setdefault", key, value)

    async def update(self, entries: Any) -> None:
        """Stores all of `entries`. O(entries * log n): the default budget covers about 30,000."""
        return await self.__cluster.acall(self.__name, "update", entries)

    async def values(self, limit: int | None = None, after_key: str | float | bool | None = None) -> list[Any]:
        """Returns the values of the same page as `keys`."""
        return await self.__cluster.aquery(self.__name, "values", limit, after_key)


class AsyncElection:
    """Election for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "election"):
        self.__cluster, self.__name = cluster, name

    async def expire(self, name: str, token: int) -> None:
        """Ends a term that was not renewed. Called by a timer."""
        return await self.__cluster.acall(self.__name, "expire", name, token)

    async def leader(self, name: str) -> tuple[str | None, float | None, int | None]:
        """Returns the leader, the seconds left and the token; nil if the office is vacant."""
        return await self.__cluster.aquery(self.__name, "leader", name, returns=3)

    async def resign(self, name: str, candidate: str) -> bool:
        """Gives up an office. Returns whether `candidate` was the leader."""
        return await self.__cluster.acall(self.__name, "resign", name, candidate)

    async def stand(self, name: str, candidate: str, ttl: float) -> tuple[int | None, str | None]:
        """Runs for the office `name`. Returns the token if `candidate` now leads, for `ttl`
        seconds; a leader renews its term and keeps its token. Otherwise returns nil and the
        leader.
        """
        return await self.__cluster.acall(self.__name, "stand", name, candidate, ttl, returns=2)


class AsyncKv:
    """Kv for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "kv"):
        self.__cluster, self.__name = cluster, name

    async def get(self, key: str | float | bool, default: Any = None) -> Any:
        """Returns the value of `key`, or `default` if it has none."""
        return await self.__cluster.aquery(self.__name, "get", key, default)

    async def keys(self, limit: int | None = None, after: str | float | bool | None = None) -> list[str | float | bool]:
        """Returns up to `limit` (default 1000) keys after `after`, in order."""
        return await self.__cluster.aquery(self.__name, "keys", limit, after)

    async def len(self) -> int:
        """Returns the number of keys."""
        return await self.__cluster.aquery(self.__name, "len")

    async def pop(self, key: str | float | bool) -> Any:
        """Removes `key` and returns its value."""
        return await self.__cluster.acall(self.__name, "pop", key)

    async def set(self, key: str | float | bool, value: Any = None) -> Any:
        """Stores `value` under `key` (nil removes it) and returns the previous value."""
        return await self.__cluster.acall(self.__name, "set", key, value)

    async def swap(self, key: str | float | bool, expected: Any = None, value: Any = None) -> tuple[bool, Any]:
        """Compare-and-swap: stores `value` if the current value equals `expected` (nil: none).
        Returns whether it did, and the value now stored.
        """
        return await self.__cluster.acall(self.__name, "swap", key, expected, value, returns=2)


class AsyncLeaderboard:
    """Leaderboard for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "leaderboard"):
        self.__cluster, self.__name = cluster, name

    async def add(self, player: str, points: float) -> float:
        """Adds `points` to a player's score, 0 for a new player, and returns it."""
        return await self.__cluster.acall(self.__name, "add", player, points)

    async def best(self, player: str, score: float) -> float:
        """Sets a player's score if it is higher than the current one. Returns the resulting
        score.
        """
        return await self.__cluster.acall(self.__name, "best", player, score)

    async def len(self) -> int:
        """Returns the number of players. O(1)."""
        return await self.__cluster.aquery(self.__name, "len")

    async def rank(self, player: str) -> tuple[int | None, float | None]:
        """Returns a player's rank (one more than the number of higher scores) and score; nil for
        an unknown player.
        """
        return await self.__cluster.aquery(self.__name, "rank", player, returns=2)

    async def remove(self, player: str) -> float | None:
        """Removes a player and returns the score, nil if there was none."""
        return await self.__cluster.acall(self.__name, "remove", player)

    async def score(self, player: str) -> float | None:
        """Returns a player's score, nil if there is none."""
        return await self.__cluster.aquery(self.__name, "score", player)

    async def set(self, player: str, score: float) -> float | None:
        """Sets a player's score and returns the previous one, nil for a new player."""
        return await self.__cluster.acall(self.__name, "set", player, score)

    async def top(self, limit: int | None = None, after_player: str | None = None) -> list[list[str | float]]:
        """Returns up to `limit` (default 10) players after `after_player`, as a list of {player,
        score}.
        """
        return await self.__cluster.aquery(self.__name, "top", limit, after_player)


class AsyncLease:
    """Lease for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "lease"):
        self.__cluster, self.__name = cluster, name

    async def attach(self, id: int, key: str, value: Any = None) -> bool:
        """Stores `value` under `key` until the lease ends; nil removes the key. A key of another
        lease moves to this one. Returns false if the lease has ended.
        """
        return await self.__cluster.acall(self.__name, "attach", id, key, value)

    async def expire(self, id: int) -> None:
        """Ends a lease that was not renewed. Called by a timer."""
        return await self.__cluster.acall(self.__name, "expire", id)

    async def get(self, key: str) -> tuple[Any, int | None]:
        """Returns a key's value and the id of its lease; nil if there is none."""
        return await self.__cluster.aquery(self.__name, "get", key, returns=2)

    async def grant(self, ttl: float) -> int:
        """Creates a lease of `ttl` seconds and returns its id, which is also a fencing token."""
        return await self.__cluster.acall(self.__name, "grant", ttl)

    async def left(self, id: int) -> tuple[float | None, int | None]:
        """Returns the seconds left and the number of keys; nil if the lease has ended."""
        return await self.__cluster.aquery(self.__name, "left", id, returns=2)

    async def prolong(self, id: int) -> bool:
        """Renews a lease for its ttl. Returns false if it has ended."""
        return await self.__cluster.acall(self.__name, "prolong", id)

    async def revoke(self, id: int) -> bool:
        """Ends a lease and deletes its keys. Returns false if it had ended."""
        return await self.__cluster.acall(self.__name, "revoke", id)


import builtins


class AsyncLedger:
    """Ledger for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "ledger"):
        self.__cluster, self.__name = cluster, name

    async def balance(self, account: str) -> int | None:
        """Returns an account's balance, nil if there is none."""
        return await self.__cluster.aquery(self.__name, "balance", account)

    async def close(self, account: str) -> bool:
        """Closes an account, which must be empty. Returns false if there is none."""
        return await self.__cluster.acall(self.__name, "close", account)

    async def configure(self, options: dict[str, Any]) -> dict[str, Any]:
        """Changes options and returns all of them: `key_ttl` is the seconds for which a key is
        kept (at most a year), `keys` the most that are kept at once.
        """
        return await self.__cluster.acall(self.__name, "configure", options)

    async def deposit(self, account: str, amount: int, key: str) -> int:
        """Adds `amount` to an account and returns its balance."""
        return await self.__cluster.acall(self.__name, "deposit", account, amount, key)

    async def expire(self) -> None:
        """Removes keys older than `key_ttl`. Called by a timer."""
        return await self.__cluster.acall(self.__name, "expire")

    async def known(self, key: str) -> bool:
        """Returns whether a key is still kept."""
        return await self.__cluster.aquery(self.__name, "known", key)

    async def list(self, limit: int | None = None, after_account: str | None = None) -> builtins.list[builtins.list[str | int]]:
        """Returns up to `limit` (default 1000) accounts after `after_account`, in order, as a
        list of {account, balance}. O(limit * log n).
        """
        return await self.__cluster.aquery(self.__name, "list", limit, after_account)

    async def open(self, account: str) -> bool:
        """Opens an empty account. Returns false if it already exists."""
        return await self.__cluster.acall(self.__name, "open", account)

    async def sum(self) -> tuple[int, int]:
        """Returns the sum of all balances (deposits minus withdrawals) and the number of
        accounts. O(1).
        """
        return await self.__cluster.aquery(self.__name, "sum", returns=2)

    async def transfer(self, from_: str, to: str, amount: int, key: str) -> tuple[int, int]:
        """Moves `amount` between two accounts and returns both balances. Fails if funds are
        insufficient.
        """
        return await self.__cluster.acall(self.__name, "transfer", from_, to, amount, key, returns=2)

    async def withdraw(self, account: str, amount: int, key: str) -> int:
        """Takes `amount` from an account and returns its balance. Fails if funds are
        insufficient.
        """
        return await self.__cluster.acall(self.__name, "withdraw", account, amount, key)


class AsyncList:
    """List for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "list"):
        self.__cluster, self.__name = cluster, name

    async def append(self, value: Any = None) -> int:
        """Appends `value` and returns the length. O(1)."""
        return await self.__cluster.acall(self.__name, "append", value)

    async def count(self, value: Any = None) -> int:
        """Returns how many values equal `value`. O(n)."""
        return await self.__cluster.aquery(self.__name, "count", value)

    async def extend(self, values: list[Any]) -> int:
        """Appends all of `values` and returns the length. O(values): the default budget covers
        about 40,000.
        """
        return await self.__cluster.acall(self.__name, "extend", values)

    async def get(self, position: int) -> Any:
        """Returns the value at `position`, nil if there is none. O(1)."""
        return await self.__cluster.aquery(self.__name, "get", position)

    async def index(self, value: Any = None) -> int | None:
        """Returns the position of the first value equal to `value`, nil if there is none. O(n)."""
        return await self.__cluster.aquery(self.__name, "index", value)

    async def insert(self, position: int, value: Any = None) -> int:
        """Inserts `value` before `position`, which may be the length plus 1. O(n)."""
        return await self.__cluster.acall(self.__name, "insert", position, value)

    async def len(self) -> int:
        """Returns the length. O(1)."""
        return await self.__cluster.aquery(self.__name, "len")

    async def pop(self, position: int | None = None) -> Any:
        """Removes and returns the value at `position` (default: the last); nil if the list is
        empty. O(1) at either end, otherwise O(n).
        """
        return await self.__cluster.acall(self.__name, "pop", position)

    async def remove(self, value: Any = None) -> int | None:
        """Removes the first value equal to `value` and returns its position, nil if there is
        none. O(n).
        """
        return await self.__cluster.acall(self.__name, "remove", value)

    async def reset(self, values: list[Any] | None = None) -> None:
        """Replaces all values with `values` (default: none). O(n)."""
        return await self.__cluster.acall(self.__name, "reset", values)

    async def set(self, position: int, value: Any = None) -> Any:
        """Replaces the value at `position` and returns the previous one. O(1)."""
        return await self.__cluster.acall(self.__name, "set", position, value)

    async def sort(self, descending: bool | None = None) -> None:
        """Sorts the values, which must be all numbers or all strings. O(n log n): the default
        budget covers about 20,000.
        """
        return await self.__cluster.acall(self.__name, "sort", descending)

    async def values(self, limit: int | None = None, from_: int | None = None) -> list[Any]:
        """Returns up to `limit` (default 1000) values, starting at position `from` (default 1).
        O(limit).
        """
        return await self.__cluster.aquery(self.__name, "values", limit, from_)


class AsyncLock:
    """Lock for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "lock"):
        self.__cluster, self.__name = cluster, name

    async def acquire(self, name: str, owner: str, ttl: float, patience: float | None = None) -> tuple[int | None, str | None, int | None]:
        """Like `try_acquire`, but joins the line if the lock is held, and then returns nil, the
        holder and the position. Repeat the call within `patience` seconds (default `ttl`) to
        stay in line, so that a dead waiter blocks nobody.
        """
        return await self.__cluster.acall(self.__name, "acquire", name, owner, ttl, patience, returns=3)

    async def expire(self, name: str, token: int) -> None:
        """Frees a lock that was not renewed. Called by a timer."""
        return await self.__cluster.acall(self.__name, "expire", name, token)

    async def is_acquired(self, name: str) -> tuple[str | None, float | None, int | None]:
        """Returns the holder, the seconds left and the token; nil if the lock is free."""
        return await self.__cluster.aquery(self.__name, "is_acquired", name, returns=3)

    async def prolong(self, name: str, owner: str, ttl: float) -> int | None:
        """Renews a lock for `ttl` seconds. Returns its token, or nil if `owner` has lost it."""
        return await self.__cluster.acall(self.__name, "prolong", name, owner, ttl)

    async def release(self, name: str, owner: str, token: int | None = None) -> bool:
        """Releases a lock or leaves the line. Returns whether `owner` held the lock. With
        `token`, releases only that acquisition.
        """
        return await self.__cluster.acall(self.__name, "release", name, owner, token)

    async def try_acquire(self, name: str, owner: str, ttl: float) -> tuple[int | None, str | None]:
        """Acquires the lock `name` for `ttl` seconds and returns the token; or nil and the
        current holder. An owner that already holds it renews it and keeps its token.
        """
        return await self.__cluster.acall(self.__name, "try_acquire", name, owner, ttl, returns=2)

    def hold(
        self, name: str, owner: str | None = None, ttl: float = 10, *, wait: float | None = None, on_lost: typing.Callable[[], object] | None = None
    ) -> HeldLock:
        """Holds and renews a lock inside a "with" or "async with" block.

        Waits in line for up to wait seconds, by default forever, then raises SyncshError "locked".
        """
        return HeldLock(self.__cluster, self.__name, name, owner, ttl, wait, on_lost)


class AsyncPqueue:
    """Pqueue for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "pqueue"):
        self.__cluster, self.__name = cluster, name

    async def ack(self, receipt: int) -> bool:
        """Acknowledges and removes a job. Returns false if the receipt has expired."""
        return await self.__cluster.acall(self.__name, "ack", receipt)

    async def configure(self, options: dict[str, Any]) -> dict[str, Any]:
        """Changes limits, such as {capacity = 100}, and returns all of them. A lower capacity
        drops no job; surplus dead letters are dropped ten at a time, with each new one.
        """
        return await self.__cluster.acall(self.__name, "configure", options)

    async def dead_letters(self, limit: int | None = None, after_id: int | None = None) -> list[PqueueLetter]:
        """Returns up to `limit` (default 100) dead letters after `after_id`, oldest first, each
        with `id`, `value` and `tries`. O(limit * log n).
        """
        return await self.__cluster.aquery(self.__name, "dead_letters", limit, after_id)

    async def empty(self) -> bool:
        """Returns whether no job is ready. O(1)."""
        return await self.__cluster.aquery(self.__name, "empty")

    async def expire(self, receipt: int) -> None:
        """Takes back a job whose reservation has expired. Called by a timer."""
        return await self.__cluster.acall(self.__name, "expire", receipt)

    async def extend(self, receipt: int, seconds: float | None = None) -> bool:
        """Extends a reservation to `seconds` from now (default 30). Returns false if the receipt
        has expired.
        """
        return await self.__cluster.acall(self.__name, "extend", receipt, seconds)

    async def fail(self, receipt: int, delay: float | None = None) -> bool:
        """Returns a job, to be retried after `delay` seconds (default 0) or, after its last try,
        to become a dead letter. Returns false if the receipt has expired.
        """
        return await self.__cluster.acall(self.__name, "fail", receipt, delay)

    async def forget(self, id: int) -> bool:
        """Discards a dead letter. Returns whether it existed."""
        return await self.__cluster.acall(self.__name, "forget", id)

    async def full(self) -> bool:
        """Returns whether `put` would fail. O(1)."""
        return await self.__cluster.aquery(self.__name, "full")

    async def get(self, default: Any = None) -> Any:
        """Removes the next job and returns its value; `default` if none is ready."""
        return await self.__cluster.acall(self.__name, "get", default)

    async def peek(self) -> tuple[Any, float | None, int | None]:
        """Returns the next job's value, priority and id; nil if none is ready."""
        return await self.__cluster.aquery(self.__name, "peek", returns=3)

    async def put(self, value: Any = None, priority: float | None = None) -> int | None:
        """Adds a job, any value but nil, with a finite priority (default 0). Returns its id, nil
        if the queue is full.
        """
        return await self.__cluster.acall(self.__name, "put", value, priority)

    async def qsize(self) -> tuple[int, int, int]:
        """Returns the numbers of ready jobs, reserved jobs and dead letters. O(1)."""
        return await self.__cluster.aquery(self.__name, "qsize", returns=3)

    async def reserve(self, seconds: float | None = None) -> PqueueJob | None:
        """Hands out the next job for `seconds` (default 30); nil if none is ready. It has
        `value`, `id`, `tries` (1 at first) and `receipt`, which is also a fencing token.
        """
        return await self.__cluster.acall(self.__name, "reserve", seconds)

    async def revive(self, id: int) -> int | None:
        """Requeues a dead letter with its tries reset. Returns its new id; nil if there is no
        such letter or the queue is full.
        """
        return await self.__cluster.acall(self.__name, "revive", id)

    def consume(self, seconds: float = 30, delay: float = 1, timeout: float | None = None) -> _Consumer:
        """Yields a ReservedJob for each job, to "for" or "async for". Ends when none has come for timeout seconds.

        The job of a dead consumer is delivered again after seconds, a failed one after delay.
        """
        return _Consumer(self.__cluster, self.__name, seconds, delay, timeout)


class AsyncQueue:
    """Queue for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "queue"):
        self.__cluster, self.__name = cluster, name

    async def ack(self, receipt: int) -> bool:
        """Acknowledges and removes a job. Returns false if the receipt has expired."""
        return await self.__cluster.acall(self.__name, "ack", receipt)

    async def configure(self, options: dict[str, Any]) -> dict[str, Any]:
        """Changes limits, such as {capacity = 100}, and returns all of them. A lower capacity
        drops no job; surplus dead letters are dropped ten at a time, with each new one.
        """
        return await self.__cluster.acall(self.__name, "configure", options)

    async def dead_letters(self, limit: int | None = None, after_id: int | None = None) -> list[QueueLetter]:
        """Returns up to `limit` (default 100) dead letters after `after_id`, oldest first, each
        with `id`, `value` and `tries`. O(limit * log n).
        """
        return await self.__cluster.aquery(self.__name, "dead_letters", limit, after_id)

    async def empty(self) -> bool:
        """Returns whether no job is ready. O(1)."""
        return await self.__cluster.aquery(self.__name, "empty")

    async def expire(self, receipt: int) -> None:
        """Takes back a job whose reservation has expired. Called by a timer."""
        return await self.__cluster.acall(self.__name, "expire", receipt)

    async def extend(self, receipt: int, seconds: float | None = None) -> bool:
        """Extends a reservation to `seconds` from now (default 30). Returns false if the receipt
        has expired.
        """
        return await self.__cluster.acall(self.__name, "extend", receipt, seconds)

    async def fail(self, receipt: int, delay: float | None = None) -> bool:
        """Returns a job, to be retried after `delay` seconds (default 0) or, after its last try,
        to become a dead letter. Returns false if the receipt has expired.
        """
        return await self.__cluster.acall(self.__name, "fail", receipt, delay)

    async def forget(self, id: int) -> bool:
        """Discards a dead letter. Returns whether it existed."""
        return await self.__cluster.acall(self.__name, "forget", id)

    async def full(self) -> bool:
        """Returns whether `put` would fail. O(1)."""
        return await self.__cluster.aquery(self.__name, "full")

    async def get(self, default: Any = None) -> Any:
        """Removes the next job and returns its value; `default` if none is ready."""
        return await self.__cluster.acall(self.__name, "get", default)

    async def peek(self) -> tuple[Any, int | None]:
        """Returns the next job's value and id; nil if none is ready."""
        return await self.__cluster.aquery(self.__name, "peek", returns=2)

    async def put(self, value: Any = None) -> int | None:
        """Appends a job, any value but nil. Returns its id, nil if the queue is full."""
        return await self.__cluster.acall(self.__name, "put", value)

    async def qsize(self) -> tuple[int, int, int]:
        """Returns the numbers of ready jobs, reserved jobs and dead letters. O(1)."""
        return await self.__cluster.aquery(self.__name, "qsize", returns=3)

    async def reserve(self, seconds: float | None = None) -> QueueJob | None:
        """Hands out the next job for `seconds` (default 30); nil if none is ready. It has
        `value`, `id`, `tries` (1 at first) and `receipt`, which is also a fencing token.
        """
        return await self.__cluster.acall(self.__name, "reserve", seconds)

    async def revive(self, id: int) -> int | None:
        """Requeues a dead letter with its tries reset. Returns its new id; nil if there is no
        such letter or the queue is full.
        """
        return await self.__cluster.acall(self.__name, "revive", id)

    def consume(self, seconds: float = 30, delay: float = 1, timeout: float | None = None) -> _Consumer:
        """Yields a ReservedJob for each job, to "for" or "async for". Ends when none has come for timeout seconds.

        The job of a dead consumer is delivered again after seconds, a failed one after delay.
        """
        return _Consumer(self.__cluster, self.__name, seconds, delay, timeout)


class AsyncRatelimiter:
    """Ratelimiter for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "ratelimiter"):
        self.__cluster, self.__name = cluster, name

    async def allow(self, name: str, key: str, n: float | None = None) -> tuple[bool, float]:
        """Takes `n` tokens (default 1) from the bucket of `key`. Returns true and the tokens
        left; or false and the seconds until there are enough.
        """
        return await self.__cluster.acall(self.__name, "allow", name, key, n, returns=2)

    async def define(self, name: str, rate: float, burst: float | None = None) -> None:
        """Creates or changes a rule: `rate` is 0.0001 to 1,000,000, `burst` 1 to 1,000,000
        (default: the rate, at least 1). A new rate applies to a bucket from its last use.
        """
        return await self.__cluster.acall(self.__name, "define", name, rate, burst)

    async def left(self, name: str, key: str) -> tuple[float, float, float]:
        """Returns the tokens in the bucket of `key`, and the rule's rate and burst."""
        return await self.__cluster.aquery(self.__name, "left", name, key, returns=3)

    async def refill(self, name: str, key: str) -> None:
        """Drops a bucket that is full again. Called by a timer."""
        return await self.__cluster.acall(self.__name, "refill", name, key)

    async def remove(self, name: str) -> bool:
        """Removes a rule if all its buckets are full, which idle ones are after burst / rate
        seconds. Returns whether it did.
        """
        return await self.__cluster.acall(self.__name, "remove", name)

    async def sweep(self, name: str) -> None:
        """Reschedules the buckets of a rule that now fills faster. Called by a timer."""
        return await self.__cluster.acall(self.__name, "sweep", name)


class AsyncRegistry:
    """Registry for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "registry"):
        self.__cluster, self.__name = cluster, name

    async def expire(self, service: str, id: str, token: int) -> None:
        """Removes an instance that was not renewed. Called by a timer."""
        return await self.__cluster.acall(self.__name, "expire", service, id, token)

    async def find(self, service: str, limit: int | None = None, after_id: str | None = None) -> list[RegistryInstance]:
        """Returns up to `limit` (default 1000) instances of a service after `after_id`, in
        order, each with `id`, `data` and `token`.
        """
        return await self.__cluster.aquery(self.__name, "find", service, limit, after_id)

    async def get(self, service: str, id: str) -> tuple[Any, int | None]:
        """Returns an instance's data and token; nil if there is none."""
        return await self.__cluster.aquery(self.__name, "get", service, id, returns=2)

    async def names(self, limit: int | None = None, after_service: str | None = None) -> list[str]:
        """Returns up to `limit` (default 1000) service names after `after_service`, in order."""
        return await self.__cluster.aquery(self.__name, "names", limit, after_service)

    async def pick(self, service: str) -> tuple[str | None, Any]:
        """Returns the id and data of a random instance; nil if there is none. O(instances). As
        in any query, the draw repeats until the cluster's next write.
        """
        return await self.__cluster.aquery(self.__name, "pick", service, returns=2)

    async def register(self, service: str, id: str, data: Any, ttl: float) -> int:
        """Registers an instance for `ttl` seconds, with data such as an address, and returns its
        fencing token. An existing instance is updated and keeps its token.
        """
        return await self.__cluster.acall(self.__name, "register", service, id, data, ttl)

    async def remove(self, service: str, id: str) -> bool:
        """Removes an instance. Returns whether it existed."""
        return await self.__cluster.acall(self.__name, "remove", service, id)

    async def renew(self, service: str, id: str, ttl: float) -> int | None:
        """Renews an instance for `ttl` seconds. Returns its token, nil if it is gone."""
        return await self.__cluster.acall(self.__name, "renew", service, id, ttl)


class AsyncRwlock:
    """Rwlock for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "rwlock"):
        self.__cluster, self.__name = cluster, name

    async def acquire(self, name: str, owner: str, mode: Literal["read"] | Literal["write"], ttl: float, patience: float | None = None) -> tuple[int | None, int | None]:
        """Like `try_acquire`, but joins the line if that fails, and then returns nil and the
        position. Repeat the call within `patience` seconds (default `ttl`) to stay in line.
        """
        return await self.__cluster.acall(self.__name, "acquire", name, owner, mode, ttl, patience, returns=2)

    async def expire(self, name: str, owner: str, token: int) -> None:
        """Frees what was not renewed. Called by a timer."""
        return await self.__cluster.acall(self.__name, "expire", name, owner, token)

    async def is_held(self, name: str, owner: str) -> tuple[bool, Literal["read"] | Literal["write"] | None, float | None, int | None]:
        """Returns whether `owner` holds the lock, its mode, the seconds left and its token."""
        return await self.__cluster.aquery(self.__name, "is_held", name, owner, returns=4)

    async def prolong(self, name: str, owner: str, ttl: float) -> int | None:
        """Renews what `owner` holds for `ttl` seconds. Returns its token, nil if it was lost."""
        return await self.__cluster.acall(self.__name, "prolong", name, owner, ttl)

    async def release(self, name: str, owner: str, token: int | None = None) -> bool:
        """Releases what `owner` holds, or leaves the line. Returns whether it held something.
        With `token`, releases only that acquisition.
        """
        return await self.__cluster.acall(self.__name, "release", name, owner, token)

    async def status(self, name: str) -> tuple[str | None, int, int]:
        """Returns the writer (nil: none) and the numbers of holders and waiters."""
        return await self.__cluster.aquery(self.__name, "status", name, returns=3)

    async def try_acquire(self, name: str, owner: str, mode: Literal["read"] | Literal["write"], ttl: float) -> int | None:
        """Acquires the lock `name` for `ttl` seconds and returns the token, nil if it is
        unavailable. An owner that already holds it renews it and keeps its token.
        """
        return await self.__cluster.acall(self.__name, "try_acquire", name, owner, mode, ttl)


class AsyncScheduler:
    """Scheduler for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "scheduler"):
        self.__cluster, self.__name = cluster, name

    async def claim(self, name: str) -> tuple[int | None, Any, float | None]:
        """Claims a job that is due. Returns the run number, the data and the due time; nil if
        there is nothing to do.
        """
        return await self.__cluster.acall(self.__name, "claim", name, returns=3)

    async def fire(self, name: str, due: float) -> None:
        """Makes a job due. Called by a timer."""
        return await self.__cluster.acall(self.__name, "fire", name, due)

    async def get(self, name: str) -> SchedulerJob | None:
        """Returns a job with `spec`, `data`, `due`, `last` and `runs`; nil if there is none."""
        return await self.__cluster.aquery(self.__name, "get", name)

    async def names(self, limit: int | None = None, after_name: str | None = None) -> list[str]:
        """Returns up to `limit` (default 1000) job names after `after_name`, in order."""
        return await self.__cluster.aquery(self.__name, "names", limit, after_name)

    async def once(self, name: str, seconds: float, data: Any = None) -> float:
        """Creates or replaces a job that is due once, in `seconds`, and is removed when it is
        claimed. Returns the due time, in Unix seconds.
        """
        return await self.__cluster.acall(self.__name, "once", name, seconds, data)

    async def pending(self, name: str) -> bool:
        """Returns whether a job is due and unclaimed."""
        return await self.__cluster.aquery(self.__name, "pending", name)

    async def remove(self, name: str) -> bool:
        """Removes a job. Returns whether it existed."""
        return await self.__cluster.acall(self.__name, "remove", name)

    async def set(self, name: str, spec: float | str, data: Any = None) -> float:
        """Creates or updates a job and returns its next due time, in Unix seconds. `spec` is an
        interval in seconds (1 or more) or five cron fields, such as "*/15 8-18 * * 1-5".
        `data` is passed to the worker. An unchanged `spec` keeps the due time, and an
        unclaimed run is kept either way.
        """
        return await self.__cluster.acall(self.__name, "set", name, spec, data)


class AsyncSemaphore:
    """Semaphore for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "semaphore"):
        self.__cluster, self.__name = cluster, name

    async def acquire(self, name: str, owner: str, ttl: float, patience: float | None = None) -> tuple[int | None, int | None]:
        """Like `try_acquire`, but joins the line if that fails, and then returns nil and the
        position. Repeat the call within `patience` seconds (default `ttl`) to stay in line.
        """
        return await self.__cluster.acall(self.__name, "acquire", name, owner, ttl, patience, returns=2)

    async def configure(self, name: str, permits: int) -> int:
        """Creates a semaphore with 1 to 500 `permits` or changes their number; 0 removes it.
        Holders keep their permits. Returns the previous number.
        """
        return await self.__cluster.acall(self.__name, "configure", name, permits)

    async def expire(self, name: str, owner: str, token: int) -> None:
        """Frees what was not renewed. Called by a timer."""
        return await self.__cluster.acall(self.__name, "expire", name, owner, token)

    async def is_held(self, name: str, owner: str) -> tuple[bool, float | None, int | None]:
        """Returns whether `owner` holds a permit, the seconds left and its token."""
        return await self.__cluster.aquery(self.__name, "is_held", name, owner, returns=3)

    async def prolong(self, name: str, owner: str, ttl: float) -> int | None:
        """Renews what `owner` holds for `ttl` seconds. Returns its token, nil if it was lost."""
        return await self.__cluster.acall(self.__name, "prolong", name, owner, ttl)

    async def release(self, name: str, owner: str, token: int | None = None) -> bool:
        """Releases what `owner` holds, or leaves the line. Returns whether it held something.
        With `token`, releases only that acquisition.
        """
        return await self.__cluster.acall(self.__name, "release", name, owner, token)

    async def status(self, name: str) -> tuple[int, int, int]:
        """Returns the numbers of permits (0: no such semaphore), holders and waiters."""
        return await self.__cluster.aquery(self.__name, "status", name, returns=3)

    async def try_acquire(self, name: str, owner: str, ttl: float) -> int | None:
        """Acquires a permit for `ttl` seconds and returns its token, nil if none is free. An
        owner that already holds one renews it and keeps its token.
        """
        return await self.__cluster.acall(self.__name, "try_acquire", name, owner, ttl)

    def hold(
        self, name: str, owner: str | None = None, ttl: float = 10, *, wait: float | None = None, on_lost: typing.Callable[[], object] | None = None
    ) -> HeldLock:
        """Holds and renews a lock inside a "with" or "async with" block.

        Waits in line for up to wait seconds, by default forever, then raises SyncshError "locked".
        """
        return HeldLock(self.__cluster, self.__name, name, owner, ttl, wait, on_lost)


class AsyncSet:
    """Set for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "set"):
        self.__cluster, self.__name = cluster, name

    async def add(self, member: str | float | bool) -> bool:
        """Adds a member. Returns whether it is new."""
        return await self.__cluster.acall(self.__name, "add", member)

    async def clear(self) -> None:
        """Removes all members. Charged as O(1)."""
        return await self.__cluster.acall(self.__name, "clear")

    async def contains(self, member: str | float | bool) -> bool:
        """Returns whether `member` is in the set."""
        return await self.__cluster.aquery(self.__name, "contains", member)

    async def discard(self, member: str | float | bool) -> bool:
        """Removes a member. Returns whether it was one."""
        return await self.__cluster.acall(self.__name, "discard", member)

    async def len(self) -> int:
        """Returns the number of members. O(1)."""
        return await self.__cluster.aquery(self.__name, "len")

    async def members(self, limit: int | None = None, after_member: str | float | bool | None = None) -> list[str | float | bool]:
        """Returns up to `limit` (default 1000) members after `after_member`, in order. O(limit *
        log n).
        """
        return await self.__cluster.aquery(self.__name, "members", limit, after_member)

    async def pop(self) -> str | float | bool | None:
        """Removes and returns the first member in order; nil if the set is empty."""
        return await self.__cluster.acall(self.__name, "pop")

    async def remove(self, member: str | float | bool) -> None:
        """Removes a member, and fails if it is not one."""
        return await self.__cluster.acall(self.__name, "remove", member)

    async def reset(self, members: list[str | float | bool] | None = None) -> None:
        """Replaces all members with the list `members` (default: none). O(n)."""
        return await self.__cluster.acall(self.__name, "reset", members)

    async def update(self, members: list[str | float | bool]) -> int:
        """Adds the list `members` and returns how many are new. O(members * log n): the default
        budget covers about 20,000.
        """
        return await self.__cluster.acall(self.__name, "update", members)


class AsyncValue:
    """Value for asyncio."""

    def __init__(self, cluster: Cluster, name: str = "value"):
        self.__cluster, self.__name = cluster, name

    async def get(self) -> tuple[Any, int]:
        """Returns the value and its version, 0 before the first write."""
        return await self.__cluster.aquery(self.__name, "get", returns=2)

    async def set(self, value: Any = None) -> Any:
        """Sets the value (nil removes it) and returns the previous one."""
        return await self.__cluster.acall(self.__name, "set", value)

    async def set_version(self, version: int, value: Any = None) -> tuple[int | None, int | None]:
        """Stores `value` if the version is still `version`. Returns the new version; otherwise
        nil and the current one.
        """
        return await self.__cluster.acall(self.__name, "set_version", version, value, returns=2)

    async def swap(self, expected: Any = None, value: Any = None) -> tuple[bool, Any]:
        """Stores `value` if the current value equals `expected` (nil: none). Returns whether it
        did, and the value now stored.
        """
        return await self.__cluster.acall(self.__name, "swap", expected, value, returns=2)

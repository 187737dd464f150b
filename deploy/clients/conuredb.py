"""A client for ConureDB. deploy/docs/clients.md is its manual.

It needs Python 3.10 and requests. AsyncClient also needs aiohttp, which nothing else imports.

Keys and values are strings, stored as UTF-8. Other bytes appear as lone surrogates ("surrogateescape"), so they
survive a round trip. Times are in seconds. Threads and forked processes may share a Client, and the tasks of
asyncio an AsyncClient.

The logic of both clients is written once, as coroutines that wait only through a runtime. The runtime of Client blocks
the thread instead of suspending the coroutine, so Client runs each coroutine in one step, without an event loop.

The source of this file is deploy/clients/conuredb.py. SPDX-License-Identifier: MIT
"""
import _thread
import asyncio
import base64
import collections
import contextlib
import contextvars
import functools
import inspect
import json
import logging
import math
import multiprocessing
import os
import queue
import random
import re
import socket
import ssl
import sys
import threading
import time
import types
import urllib.parse
import uuid
from collections.abc import (AsyncIterator, Awaitable, Callable, Coroutine, Generator, Iterable, Iterator, Mapping,
                             Sequence)
from typing import Any, Generic, NamedTuple, ParamSpec, TypeVar

import requests
import urllib3  # a dependency of requests

__all__ = ["AsyncCache", "AsyncClient", "AsyncLease", "AsyncLock", "AsyncWatch", "Cache", "Client", "Conflict", "Entry",
           "Error", "Expiry", "Lease", "Lock", "LockLost", "Page", "Token", "TxnResult", "Unavailable", "Watch",
           "to_bytes"]

Changes = dict[str, str | None]  # None: the key was deleted
_Job = Callable[..., Coroutine[Any, Any, object]]
_P = ParamSpec("_P")
_T = TypeVar("_T")
_Closable = TypeVar("_Closable", bound="AsyncCache | AsyncLease")
_SomeLease = TypeVar("_SomeLease", bound="_Lease")
_SomeLock = TypeVar("_SomeLock", bound="_Lock")

_HEARTBEAT_S = 2  # of an idle watch; after two missed ones, the node has failed
_LOCK_POLL_S = 6  # a waiter then checks its node; longer than a node takes to reject a write
_LOCK_WAITS_MAX = 1024  # a node accepts no more from one client
_PROBE_S = 0.2  # between the attempts of a lane in which all nodes have failed
_WIDTH_MIN, _WIDTH_STEP = 16, 4  # attempts in flight after failures, and how many more after each round of successes
_BURST_S, _STALL_S = 60, 3  # how long a queue may exceed its limit, and how long without any success
_FORK_S = 0.1  # in which a forked process finds out whether multiprocessing has started it
# These requests honour an idempotency key, or do the same again.
_REPEATABLE = re.compile(r"GET |HEAD |\w+ /(kv|txn|leases|locks|ttl)\b|(PUT|DELETE) /tokens/")
_RETRIED = 307, 408, 502, 503, 504
_REFUSALS = 401, 403, 422, 429, 507  # they say nothing about an earlier attempt
_BAD_TLS = re.compile("CERTIFICATE|WRONG_VERSION|UNKNOWN_CA|PEM lib|doesn't match")
_LOOPBACK = re.compile(r"(localhost|127(\.\d+){3}|\[::1])(:\d+)?(/|$)", re.ASCII | re.IGNORECASE)
_HTTP_NAME = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.ASCII)  # of a method or a header
_USER_AGENT = "conuredb.py"
_to_json = json.JSONEncoder(allow_nan=False).encode
_CLOSED = "the client is closed"
_MAIN_THREAD = threading.main_thread().ident
_UNSET: Any = object()
_is_updating = contextvars.ContextVar("conuredb", default=False)  # whether this thread or task is in `update`
_log = logging.getLogger("conuredb")


# ---- errors and results ----

class Error(RuntimeError):
    def __init__(self, detail: str, status: int = 0) -> None:
        super().__init__(detail)
        self.status = status  # of the HTTP response, or 0


class Conflict(Error):
    """A condition does not hold, another client has the lock, or the key is unsuitable. Nothing was changed."""


class Unavailable(Error):
    """No node has responded in time. A write may or may not be applied."""
    _may_be_applied = False  # as far as the client knows


class LockLost(Error):
    """The lease may have expired, so another client may hold its lock."""


class Entry(NamedTuple):
    key: str
    value: str
    revision: int


class Page(list[Entry]):
    revision: int  # of the store, for `at`
    more: bool  # whether `limit` has left keys out


class TxnResult(NamedTuple):
    succeeded: bool
    revision: int
    entries: list[Entry | None]  # one for each get and increment of the branch that was taken


class Expiry(NamedTuple):
    revision: int
    ttl: float | None  # None: the key is permanent
    remaining: float | None
    lease: int | None  # None: the TTL is the key's own


class Token(NamedTuple):
    id: str
    read: list[str]
    write: list[str]
    cluster: bool
    tokens: bool
    ttl: float | None  # None: it does not expire, or has expired
    remaining: float | None
    expired: bool


# ---- encodings ----

def to_bytes(text: str | bytes) -> bytes:
    return bytes(text) if isinstance(text, (bytes, bytearray)) else text.encode(errors="surrogateescape")


def _text(fields: dict[str, Any], name: str) -> str:
    if name in fields:
        text: str = fields[name]
        return text
    return base64.b64decode(fields[f"{name}_base64"]).decode(errors="surrogateescape")


def _entry(fields: dict[str, Any]) -> Entry:
    if "key" in fields and "value" in fields:  # the usual case, without two calls for each key of a scan
        return Entry(fields["key"], fields["value"], fields["revision"])
    return Entry(_text(fields, "key"), _text(fields, "value"), fields["revision"])


def _encoded(fields: Mapping[str, Any]) -> dict[str, Any]:
    """A compare or an operation of a transaction, as JSON can carry it."""
    encoded: dict[str, Any] = {}
    for name, value in fields.items():
        if name in ("key", "value"):
            encoded[f"{name}_base64"] = base64.b64encode(to_bytes(value)).decode()
        else:
            encoded[name] = _encoded(value) if isinstance(value, Mapping) else value
    return encoded


def _entries(steps: Sequence[Mapping[str, Any]], results: list[dict[str, Any]]) -> Iterator[Entry | None]:
    """The result of an increment lacks the key, so that comes from the encoded step."""
    for step, result in zip(steps, results):
        if "get" in result:
            yield _entry(result["get"]) if result["get"]["exists"] else None
        elif "increment" in result:
            yield _entry(step["increment"] | result["increment"])


def _permissions(read: Sequence[str], write: Sequence[str], cluster: bool, tokens: bool) -> dict[str, Any]:
    if isinstance(read, (str, bytes)) or isinstance(write, (str, bytes)):
        raise TypeError("read and write must be lists of prefixes")
    return {"read": list(read), "write": list(write), "cluster": cluster, "tokens": tokens}


def _segment(name: str | bytes) -> str:
    return urllib.parse.quote(to_bytes(name), safe="").replace(".", "%2E")


def _duration(seconds: float | None) -> str | None:
    return None if seconds is None else f"{math.ceil(seconds * 1000)}ms"


def _condition(key: str | bytes, revision: int | None, entry: Entry | None) -> dict[str, str]:
    """The headers for `if_revision` and `if_unchanged`."""
    if entry is not _UNSET:
        if revision is not None:
            raise ValueError("if_unchanged cannot be combined with if_revision")
        if entry is not None and to_bytes(entry.key) != to_bytes(key):
            raise ValueError(f"if_unchanged must be the result of get({key!r}), but its key is {entry.key!r}")
        revision = 0 if entry is None else entry.revision
    if revision is None:
        return {}
    return {"If-Match": f'"{revision}"'} if revision else {"If-None-Match": "*"}


def _problem(response: requests.Response) -> dict[str, Any]:
    is_ours = response.headers.get("Content-Type") == "application/problem+json" and response.content
    return dict(response.json()) if is_ours else {}


def _checked(response: requests.Response) -> requests.Response:
    if (status := response.status_code) != 200:
        kind = Conflict if status in (409, 412) else Error
        raise kind(f"{status}: {_problem(response).get('detail') or response.text[:200]}", status)
    return response


def _is_refusal(status: int) -> bool:
    return 400 <= status < 500 and status != 429


_Event = tuple[str, dict[str, Any], str]  # its kind, its data and its id


class _Events:
    """Parses server-sent events. One call decodes the data of all events in a chunk, which halves the CPU time."""

    def __init__(self) -> None:
        self._event: dict[str, str] = {}
        self._pieces: list[bytes] = []  # of the line that has begun

    def parse(self, chunk: bytes) -> Iterator[_Event]:
        events = []
        for line in self._lines(chunk):
            if line:
                name, _, value = line.partition(": ")
                self._event[name] = value
            else:
                events.append(self._event)
                self._event = {}
        data = json.loads(f"[{','.join([event.get('data') or '{}' for event in events])}]")
        return iter([(event.get("event", ""), fields, event.get("id", "")) for event, fields in zip(events, data)])

    def _lines(self, chunk: bytes) -> list[str]:
        """Only a line feed ends a line, whereas splitlines would also split at U+2028."""
        lines, has_lines, rest = chunk.rpartition(b"\n")
        if not has_lines:
            self._pieces.append(rest)
            return []
        lines, self._pieces = b"".join([*self._pieces, lines]), [rest]
        return lines.decode(errors="replace").split("\n")


# ---- time limits ----

class _Deadline:
    """An attempt that is cut short costs a connection. So none begins in the last moment, or a queue of calls that
    are about to expire would never drain."""

    def __init__(self, seconds: float) -> None:
        if not (seconds < 1e8 or seconds == math.inf):
            raise ValueError(f"deadline must be a number of seconds from now, but it is {seconds}")
        self.end = time.monotonic() + seconds
        self.last_start = self.end - min(seconds / 4, 0.5)

    def left(self) -> float:
        return self.end - time.monotonic()


# ---- the requests and responses of both runtimes ----

class _NotConnected(requests.ConnectionError):
    """The request was not sent."""


def _transport_error(error: Exception, is_connected: bool) -> requests.RequestException:
    """A call judges both runtimes alike. The libraries keep only the text of some TLS errors."""
    if re.search(r"\[SSL|\[X509|doesn't match", str(error)):
        return requests.exceptions.SSLError(str(error))
    if not is_connected:
        return _NotConnected(f"cannot connect: {error}")
    return requests.ConnectionError(f"no complete response: {error}")


class _Request(NamedTuple):
    method: str
    target: str
    headers: dict[str, str]
    body: bytes = b""


@functools.lru_cache
def _target(path: str) -> str:
    if not path.startswith("/"):
        raise ValueError(f"the path must begin with a slash, but it is {path!r}")
    return requests.utils.requote_uri(urllib3.util.parse_url("http://node" + path).request_uri)


def _query(params: Any) -> str:
    if isinstance(params, (str, bytes)):
        return urllib.parse.quote(params, safe="%&=+")
    pairs = params.items() if hasattr(params, "items") else params
    return urllib.parse.urlencode([pair for pair in pairs if pair[1] is not None], doseq=True)


def _request(method: str, path: str, headers: Mapping[str, str | bytes | None], params: Any = None, data: Any = None,
             json: Any = None) -> _Request:
    """Takes the options as requests does. A file or an iterator is read at once, because a retry needs it again."""
    target, fields = _target(path), {"User-Agent": _USER_AGENT}
    if params and (query := _query(params)):
        target += ("&" if "?" in target else "?") + query
    if isinstance(data, (Mapping, list, tuple)):
        raise TypeError("no route takes a form: pass the fields as `json` or `params`")
    if json is not None and not data:
        data, fields["Content-Type"] = _to_json(json), "application/json"
    pieces: Any = [data] if isinstance(data, (str, bytes, bytearray, memoryview)) else data or ()
    body = b"".join([to_bytes(piece) if isinstance(piece, str) else piece for piece in pieces])
    fields |= {name.title(): value.decode("latin1") if isinstance(value, bytes) else value
               for name, value in headers.items() if value is not None}
    if body or method not in ("GET", "HEAD"):
        fields["Content-Length"] = str(len(body))
    if not (all(map(_HTTP_NAME.fullmatch, [method, *fields])) and "".join(fields.values()).isprintable()):
        raise ValueError("the method or a header contains a character that HTTP does not allow")
    return _Request(method, target, fields, body)


def _response(url: str, status: int, reason: str, headers: Iterable[tuple[str, str]]) -> requests.Response:
    response = requests.Response()
    response.url, response.status_code, response.reason = url, status, reason
    for name, value in headers:
        response.headers[name] = value
    response.encoding = "utf-8"
    return response


def _with_body(response: requests.Response, pieces: list[bytes]) -> requests.Response:
    vars(response).update(_content=b"".join(pieces), _content_consumed=True)
    return response


def _ca_path(verify: str | bool) -> str:
    default = os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE")
    return default or requests.utils.DEFAULT_CA_BUNDLE_PATH if isinstance(verify, bool) else verify


# ---- the runtime of Client: threads and urllib3 ----

def _run(coroutine: Coroutine[Any, Any, _T]) -> _T:
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: _T = end.value
        return result
    raise AssertionError("a coroutine of Client has waited for an event loop")


def _blocking(function: Callable[_P, Coroutine[Any, Any, _T]]) -> Callable[_P, _T]:
    """Makes a method of Client from a coroutine function."""
    def method(*arguments: _P.args, **options: _P.kwargs) -> _T:
        return _run(function(*arguments, **options))
    # With functools.wraps, unittest.mock would find the coroutine function, and mock the method as one.
    method.__name__ = method.__qualname__ = function.__name__
    method.__doc__, method.__dict__["__signature__"] = function.__doc__, inspect.signature(function)
    return method


class _Latch:
    """Like an Event, but a signal handler can set it while its own thread is in `set` or `wait`."""

    def __init__(self) -> None:
        self.is_set = False
        self._tokens: queue.SimpleQueue[None] = queue.SimpleQueue()

    def set(self) -> None:
        self.is_set = True
        self._tokens.put(None)

    async def wait(self, timeout: float | None) -> bool:
        if not self.is_set:
            with contextlib.suppress(queue.Empty):
                self._tokens.put(self._tokens.get(timeout=timeout and max(timeout, 0)))  # for the next thread
        return self.is_set


def _chunks(response: requests.Response, timeout: Callable[[], float]) -> Iterator[bytes]:
    """Reads the body. `timeout` gives the silence that is allowed before the next chunk."""
    chunks = response.iter_content(8192)  # a slow link overruns a deadline by one chunk
    raw: Any = response.raw
    while (seconds := timeout()) > 0:
        with contextlib.suppress(AttributeError):  # the connection is already released
            raw.connection.sock.settimeout(seconds)
        if (chunk := next(chunks, None)) is None:
            return
        yield chunk
    raise requests.Timeout("timed out while reading the response")


class _Body:
    """The response of a watch."""

    def __init__(self, response: requests.Response) -> None:
        self._response, self._descriptor, self._timeout = response, response.raw.fileno(), 0.0
        self._socket = socket.fromfd(self._descriptor, socket.AF_INET, socket.SOCK_STREAM)
        self._chunks = _chunks(response, lambda: self._timeout)

    async def read(self, timeout: float) -> bytes:
        self._timeout = timeout
        return next(self._chunks, b"")

    def hang_up(self) -> None:
        """Wakes the thread that reads. A forked process that has a copy of the socket cannot keep it open."""
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def free(self) -> None:
        self._socket.close()
        self._response.close()

    def disown(self) -> None:
        """Under gevent, the parent's reader also runs in a forked process, where it would take the parent's data."""
        with contextlib.suppress(OSError), socket.socket() as unconnected:
            if os.path.sameopenfile(self._socket.fileno(), self._descriptor):
                os.dup2(unconnected.fileno(), self._descriptor, inheritable=False)


class _Route:
    """The connections to one server. requests chooses the proxy and the certificates, but urllib3 sends each request
    directly, because a session of requests would double the CPU time of a call."""

    def __init__(self, server: str, size: int, verify: str | bool, cert: tuple[str, str] | None) -> None:
        url = urllib3.util.parse_url(server)
        adapter: Any = requests.adapters.HTTPAdapter(pool_maxsize=size)
        proxy = requests.utils.select_proxy(server, requests.utils.get_environ_proxies(server))
        proxy = proxy and requests.utils.prepend_scheme_if_needed(proxy, "http")
        self.pool = (adapter.proxy_manager_for(proxy) if proxy else adapter.poolmanager).connection_from_url(server)
        self._name_files = functools.partial(adapter.cert_verify, self.pool, server, _ca_path(verify), cert)
        is_forwarded = self.pool.proxy and url.scheme == "http"  # otherwise a proxy is only a tunnel
        self._prefix = (f"http://{url.netloc}" if is_forwarded else "") + (url.path or "")

    def ask(self, request: _Request, timeouts: urllib3.Timeout) -> Any:
        self._name_files()  # of the certificates; if one is missing, the error has its path
        try:
            return self.pool.urlopen(request.method, self._prefix + request.target, request.body or None,
                                     request.headers, timeout=timeouts, retries=False, redirect=False,
                                     assert_same_host=False, preload_content=False, enforce_content_length=True)
        except (OSError, urllib3.exceptions.HTTPError) as error:
            raise _transport_error(error, not re.search("NewConnection|NameResolution|ConnectTimeout",
                                                        repr(error))) from error


class _Routes:
    """The connections of one process."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._routes: dict[str, _Route] = {}

    async def send(self, server: str, request: _Request, timeout: float, limit: _Deadline, *, verify: str | bool,
                   cert: tuple[str, str] | None, stream: bool) -> requests.Response:
        if (left := limit.left()) <= 0:
            raise _NotConnected("timed out")
        timeouts = urllib3.Timeout(connect=timeout, read=timeout, total=None if left == math.inf else left)
        routes = self._routes
        route = routes.get(server) or routes.setdefault(server, _Route(server, self._size, verify, cert))
        try:
            raw = route.ask(request, timeouts)
            response = _response(server + request.target, raw.status, raw.reason, raw.headers.items())
            response.raw = raw
            if stream and raw.status == 200:
                return response
            with response:
                return _with_body(response, list(_chunks(response, lambda: min(timeout, limit.left()))))
        finally:
            if routes is not self._routes:
                self._close(routes)

    def hang_up(self, is_idle: bool) -> None:
        """A signal handler may have interrupted a request that holds a lock of urllib3. So the requests that are in
        progress close their connections themselves."""
        old, self._routes = self._routes, {}
        if is_idle:
            self._close(old)

    def _close(self, routes: dict[str, _Route]) -> None:
        for route in list(routes.values()):
            route.pool.close()


class _Threads:
    Latch, Pool = _Latch, _Routes

    def per_owner(self, create: Callable[[], _T]) -> "_PerProcess[_T]":
        return _PerProcess(create)

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def spawn(self, job: _Job, *arguments: Any, grace: float = 0) -> None:
        """A program can join only a Thread. But under gevent, its start would run all greenlets during a fork."""
        if isinstance(_thread.start_new_thread, types.BuiltinFunctionType):
            threading.Thread(target=lambda: _run(job(*arguments)), name="conuredb", daemon=True).start()
        else:
            _thread.start_new_thread(lambda: _run(job(*arguments)), ())

    async def result(self, value: Any) -> Any:
        """Takes what a callback or a public method has returned."""
        if inspect.iscoroutine(value):
            value.close()
            raise TypeError("only AsyncClient takes a coroutine function")
        return value

    async def next(self, watch: Any) -> Changes | None:
        return next(watch, None)

    def body(self, response: requests.Response) -> _Body:
        return _Body(response)


# ---- the runtime of AsyncClient: tasks and aiohttp ----

class _AsyncLatch:
    def __init__(self) -> None:
        self.is_set = False
        self._future = asyncio.get_running_loop().create_future()

    def set(self) -> None:
        self.is_set = True
        self._future.cancel()

    async def wait(self, timeout: float | None) -> bool:
        if not self.is_set:
            await asyncio.wait([self._future], timeout=timeout)
        return self.is_set


@functools.lru_cache(8)
def _tls_context(ca: str, cert: tuple[str, str] | None, *_times: float) -> ssl.SSLContext:
    """The files' modification times are part of the cache's key, so new connections use renewed certificates."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(*(None, ca) if os.path.isdir(ca) else (ca, None))
    if cert:
        context.load_cert_chain(*cert)
    return context


class _Link(asyncio.Task[Any]):
    """The task that gets one response of aiohttp. The timeouts of aiohttp are rounded up, and leave out the upload."""
    _inherited: list["_Link"] = []
    connection: Any = None  # once it is set, the request may have been sent
    connected_at = 0.0

    async def head(self, timeout: float, limit: _Deadline) -> Any:
        """Connecting and responding may each take `timeout`. Before Python 3.12, wait_for can lose a cancellation."""
        await asyncio.wait([self], timeout=min(timeout, limit.left()))
        if self.connection and not self.done():
            await asyncio.wait([self], timeout=min(self.connected_at + timeout, limit.end) - time.monotonic())
        with self._errors_of_requests():
            if not self.done() or self.cancelled():  # the end of asyncio.run cancels it too, but a release must go on
                raise TimeoutError("timed out")
            return self.result()

    async def read(self, timeout: float) -> bytes:
        """The result is empty at the end of the body."""
        content = self.result().content
        if timeout <= 0 and not content.at_eof():
            raise requests.Timeout("timed out")
        timer = self.get_loop().call_later(timeout, content.set_exception, TimeoutError("timed out"))
        try:
            with self._errors_of_requests():
                return bytes(await content.readany())
        finally:
            timer.cancel()

    def hang_up(self) -> None:
        """Has no effect on a connection that has returned to the pool."""
        if self.connection and self.connection.transport and not self.get_loop().is_closed():
            self.connection.transport.abort()  # aiohttp would wait for the node to confirm the end of TLS
        if not (self.cancel() or self.cancelled() or self.exception()):
            self.result().close()

    def free(self) -> None:
        """The event loop closes the socket after `hang_up`."""

    def disown(self) -> None:
        """If a forked process dropped the response, aiohttp would end the parent's connection."""
        self._inherited.append(self)

    @contextlib.contextmanager
    def _errors_of_requests(self) -> Iterator[None]:
        import aiohttp
        try:
            yield
        except (OSError, aiohttp.ClientError, aiohttp.http.HttpProcessingError) as error:
            raise _transport_error(error, bool(self.connection)) from error


def _current_tls_context(verify: str | bool, cert: tuple[str, str] | None) -> ssl.SSLContext:
    ca = _ca_path(verify)
    return _tls_context(ca, cert and (cert[0], cert[1]), *map(os.path.getmtime, [ca, *(cert or ())]))


@functools.cache
def _links_class() -> Any:
    import aiohttp
    import yarl  # a dependency of aiohttp

    @functools.lru_cache
    def base(server: str) -> str:
        return str(yarl.URL(server).with_user(None)).rstrip("/")

    class Links(aiohttp.TCPConnector):
        """The connections of one event loop."""

        def __init__(self) -> None:
            self._pid, self._has_hung_up = os.getpid(), False
            super().__init__(limit=0, keepalive_timeout=3600, use_dns_cache=False, resolver=aiohttp.ThreadedResolver())

        async def send(self, server: str, request: _Request, timeout: float, limit: _Deadline, *, verify: str | bool,
                       cert: tuple[str, str] | None, stream: bool) -> requests.Response:
            if limit.left() <= 0:
                raise _NotConnected("timed out")
            context = server.startswith("https") and _current_tls_context(verify, cert)
            link, pieces = _Link(self._ask(server, request, context), name="conuredb"), []
            try:
                head = await link.head(timeout, limit)
                response = _response(server + request.target, head.status, head.reason, head.headers.items())
                if stream and head.status == 200:
                    response.raw = link
                    return response
                while piece := await link.read(min(timeout, limit.left())):
                    pieces.append(piece)
            except BaseException:
                link.hang_up()
                raise
            finally:
                if self._has_hung_up:
                    self.hang_up()
            return _with_body(response, pieces)

        async def connect(self, *arguments: Any, **options: Any) -> Any:
            link: Any = asyncio.current_task()
            link.connection, link.connected_at = await super().connect(*arguments, **options), time.monotonic()
            if transport := link.connection.transport:
                transport.set_write_buffer_limits(2**30)  # aiohttp logs an error if a paused upload is aborted
            return link.connection

        def hang_up(self, is_idle: bool = False) -> None:
            """From now on, each request closes its connection. `close` would also end the running requests."""
            self._has_hung_up = True
            while self._conns and self._pid == os.getpid() and not self._loop.is_closed():
                for protocol, _ in self._conns.popitem()[1]:
                    if protocol.transport:
                        protocol.transport.abort()

        def __del__(self, *_: Any) -> None:
            self.hang_up()  # aiohttp would log an error, and end the parent's connections in a forked process

        async def _ask(self, server: str, request: _Request, context: Any) -> Any:
            """Each request has its own session, so the program has none to close."""
            async def body() -> AsyncIterator[bytes]:  # aiohttp warns about plain bytes beyond 1 MiB
                yield request.body
            async with aiohttp.ClientSession(connector=self, connector_owner=False, timeout=aiohttp.ClientTimeout(),
                                             cookie_jar=aiohttp.DummyCookieJar(),
                                             skip_auto_headers=["Accept-Encoding", "Content-Type"]) as session:
                vars(session)["_retry_connection"] = False  # a repeated PUT or DELETE would hide an unknown outcome
                url = yarl.URL(base(server) + request.target, encoded=True)
                return await session.request(request.method, url, headers=request.headers, ssl=context,
                                             data=body() if request.body else None, allow_redirects=False)
    return Links


class _PerLoop(Generic[_T]):
    """A value that each event loop creates for itself, because connections and tasks belong to one loop."""

    def __init__(self, create: Callable[[], _T]) -> None:
        self._create = create
        self._values: dict[asyncio.AbstractEventLoop, _T] = {}

    def get(self) -> _T:
        if (value := self._values.get(loop := asyncio.get_running_loop())) is None:
            value = self._create()
            self._values = {each: kept for each, kept in self._values.items() if not each.is_closed()} | {loop: value}
        return value


class _Task(asyncio.Task[object]):
    """At its end, asyncio.run cancels all tasks, and waits for them. This one continues for `grace` seconds."""
    grace, is_cancelled = 0.0, False

    def cancel(self, msg: Any = None) -> bool:
        self.is_cancelled = True
        if not self.grace:
            return super().cancel(msg)
        self.get_loop().call_later(self.grace, super().cancel, msg)
        return not self.done()


class _Tasks:
    Latch, Pool = _AsyncLatch, staticmethod(lambda size: _links_class()())
    _running: set[asyncio.Task[object]] = set()  # an event loop has only weak references

    def per_owner(self, create: Callable[[], _T]) -> _PerLoop[_T]:
        _links_class()  # without aiohttp, the creation of the client fails
        return _PerLoop(create)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def spawn(self, job: _Job, *arguments: Any, grace: float = 0) -> None:
        self._running.add(task := _Task(job(*arguments), name="conuredb"))
        task.grace = grace
        task.add_done_callback(self._running.discard)

    async def result(self, value: Any) -> Any:
        return await value if inspect.isawaitable(value) else value

    async def next(self, watch: Any) -> Changes | None:
        return await anext(watch, None)

    def body(self, response: requests.Response) -> _Link:
        link: _Link = vars(response)["raw"]
        return link


_Runtime = _Threads | _Tasks
_AnyLatch = _Latch | _AsyncLatch


# ---- queues and the choice of a node ----

class _Rotation:
    """The node that all calls use, until one of them finds that it has failed."""

    def __init__(self, servers: list[str]) -> None:
        self._servers, self._turn, self.server = servers, 0, servers[0]

    def leave(self, server: str) -> None:
        """If several calls name the same failed server, they skip only that one."""
        for _ in self._servers:
            if self.server == server:
                self._turn += 1
                self.server = self._servers[self._turn % len(self._servers)]


class _Lane:
    """Limits the attempts of one kind of request, and queues the others in order. Once every node has failed, it
    only lets probes pass. Failures narrow it, and successes widen it again: if all connections were replaced at
    once, their TLS handshakes could take longer than the timeout, again and again."""

    def __init__(self, runtime: _Runtime, servers: list[str], size: int, max_waiting: int) -> None:
        self._runtime, self._servers, self._size, self._max_waiting = runtime, set(servers), size, max_waiting
        self._mutex = threading.RLock()  # a signal handler may make a call
        self._running: set[_AnyLatch] = set()
        self._waiting = collections.OrderedDict[_AnyLatch, float]()  # until when each may be retried
        self._failed: set[str] = set()  # since the last success
        self._reason = ""  # of the last failure
        self._full_since = self._last_success = self._next_probe = 0.0
        self._silent_since = math.inf  # when the first cancelled attempt since the last success began
        self._width: float = size
        self._has_timer = False

    async def in_turn(self, attempt: Callable[[], Awaitable[_T]], retry_until: float, last_start: float) -> _T:
        waiter = self._runtime.Latch()
        try:
            self._enqueue(waiter, retry_until)
            await waiter.wait(min(last_start - time.monotonic(), threading.TIMEOUT_MAX))
            if waiter not in self._running:
                raise Unavailable(self._reason or "timed out while waiting for a free connection")
            return await attempt()
        finally:
            with self._mutex:
                self._waiting.pop(waiter, None)
                self._running.discard(waiter)
                self._admit()

    def succeed(self) -> None:
        with self._mutex:
            self._width = min(self._width + _WIDTH_STEP / self._width, self._size)
            self._failed.clear()
            self._reason, self._last_success, self._silent_since = "", time.monotonic(), math.inf

    def is_silent(self, began: float, timeout: float) -> bool:
        """Counts a cancelled attempt. If a program cancels each one before the timeout, none would ever fail."""
        since = min(self._silent_since, max(began, self._last_success))
        self._silent_since = math.inf if time.monotonic() > since + timeout else since
        return self._silent_since == math.inf

    def fail(self, server: str, reason: str) -> None:
        with self._mutex:
            self._failed.add(server)
            width = min(self._width, len(self._running)) if self._is_down() else self._width
            self._width = max(width - 1, _WIDTH_MIN)
            self._reason = reason

    def close(self) -> None:
        with self._mutex:
            self._failed.clear()
            self._reason = _CLOSED
            self._dismiss(math.inf)

    def _is_down(self) -> bool:
        return self._failed >= self._servers

    def _enqueue(self, waiter: _AnyLatch, retry_until: float) -> None:
        with self._mutex:
            now = time.monotonic()
            if len(self._waiting) < self._max_waiting:
                self._full_since = now
            elif now > min(self._full_since + _BURST_S, max(self._full_since, self._last_success) + _STALL_S):
                raise Unavailable(f"too many calls are waiting; {self._reason or 'all connections are busy'}")
            self._waiting[waiter] = retry_until
            self._admit()

    def _admit(self) -> None:
        now, width = time.monotonic(), 0 if self._is_down() else self._width
        while self._waiting and len(self._running) < self._size:
            if len(self._running) >= width:
                if now < self._next_probe:
                    break
                self._next_probe = now + _PROBE_S
                self._width += width > 0  # so it also widens while its attempts wait for locks
            waiter, _ = self._waiting.popitem(last=False)
            self._running.add(waiter)
            waiter.set()
        if self._waiting and width < self._size and not self._has_timer:
            self._runtime.spawn(self._admit_later)
            self._has_timer = True

    async def _admit_later(self) -> None:
        await self._runtime.sleep(_PROBE_S)
        with self._mutex:
            self._has_timer = False
            self._admit()
            if self._is_down():
                self._dismiss(time.monotonic())

    def _dismiss(self, now: float) -> None:
        for waiter in [waiter for waiter, retry_until in self._waiting.items() if retry_until <= now]:
            del self._waiting[waiter]
            waiter.set()


def _lane_of(method: str, path: str, params: Any, body: Any) -> str:
    """One kind of request can hang while another works, and the renewal of a lease must not queue behind either.
    A full disk refuses "writes" first, then small "deletes", but never "prefixes"."""
    def has(name: str) -> bool:
        return f"{name}=" in path or isinstance(params, Mapping) and bool(params.get(name))

    if path.startswith("/watch"):
        return "watches"
    if method in ("GET", "HEAD") or path.startswith("/ttl"):  # like a read, a key's renewal needs no disk space
        return "local" if path == "/whoami" or has("stale") else "reads"  # local: it needs no quorum
    if path.startswith("/locks/") and has("wait"):
        return "waits"
    if path.startswith("/leases/") or (method, path[:7]) == ("DELETE", "/locks/"):
        return "releases" if method == "DELETE" else "leases"
    if method == "DELETE":
        return "prefixes" if has("prefix") else "deletes"
    if path != "/txn" or not body or re.search("'(put|increment)':", steps := str(body)):
        return "writes"
    return "deletes" if "'delete':" in steps else "reads"


class _Queues:
    """Lets the updates of each key run one at a time. That only saves conflicts, so a caller may always go ahead.
    It takes no lock, which a signal handler or a forked process could find taken: a race costs at most a conflict."""

    def __init__(self, runtime: _Runtime) -> None:
        self._runtime = runtime
        self._queues: dict[bytes, collections.deque[_AnyLatch]] = {}

    async def in_turn(self, key: bytes, work: Callable[[], Awaitable[_T]], until: float, patience: float) -> _T:
        """The caller goes ahead if the queue has not moved for `patience` seconds, or at all before `until`: the first
        caller may be waiting for it, or for a cluster that has failed. Otherwise, it gives up at `until`."""
        if _is_updating.get():  # a nested call would wait for itself, or take two turns in any order
            return await work()
        waiters, waiter, first = collections.deque[_AnyLatch](), self._runtime.Latch(), None
        try:
            _is_updating.set(True)
            (waiters := self._queues.setdefault(key, waiters)).append(waiter)
            while (head := waiters[0]) not in (waiter, first):
                if (left := until - time.monotonic()) <= 0:
                    if first:
                        raise Conflict("the earlier updates of this key have used up the time")
                    break
                first = head
                await waiter.wait(min(patience, left))
            return await work()
        finally:
            _is_updating.set(False)
            with contextlib.suppress(ValueError):  # a signal has come first
                waiters.remove(waiter)
            try:
                waiters[0].set()
            except IndexError:
                if self._queues.get(key) is waiters:
                    self._queues.pop(key, None)


class _Connections:
    """What a client has open in one process or event loop."""

    def __init__(self, runtime: _Runtime, servers: list[str], max_connections: int, max_waiting: int) -> None:
        kinds = "reads", "local", "writes", "deletes", "prefixes", "leases", "releases", "watches"
        sizes = dict.fromkeys(kinds, max_connections) | {"waits": _LOCK_WAITS_MAX}
        self.lanes = {name: _Lane(runtime, servers, size, max_waiting) for name, size in sizes.items()}
        self.leases: dict[int, _Renewed] = {}
        self.cleanups: set[_AnyLatch] = set()  # of cancelled tasks
        self.updates = _Queues(runtime)
        self.pool = runtime.Pool(4 * max_connections)

    def hang_up(self) -> None:
        self.pool.hang_up(is_idle=not any(lane._running for lane in self.lanes.values()))


# ---- forks ----

class _PerProcess(Generic[_T]):
    """A value that each process creates for itself. It compares process ids, because uWSGI forks without telling
    Python, and takes no lock, because a thread of the parent may have held that."""

    def __init__(self, create: Callable[[], _T]) -> None:
        self._create = create
        self._values: dict[int, _T] = {}

    def get(self) -> _T:
        if (pid := os.getpid()) not in self._values:
            self._values = {pid: self._values.setdefault(pid, self._create())}
        return self._values[pid]

    def __reduce__(self) -> tuple[Any, ...]:
        """multiprocessing may send a client to another process."""
        return _PerProcess, (self._create,)


_streams: set["_Stream"] = set()  # that are connected
_caches: set["Cache"] = set()  # that a forked process continues
_notifying = threading.local()  # its `cache` is that whose callback the thread is running


def _after_fork() -> None:
    """A process that a callback has started must not run that callback again, or processes would multiply."""
    while _streams:
        _streams.pop().disown()
    if forking := getattr(_notifying, "cache", None):
        forking._mute()
    for cache in _caches.copy():
        if isinstance(cache._watch, Watch):  # under gevent, the parent's thread also runs here
            cache._watch._stream.is_closed = True
        if threading.get_ident() != _MAIN_THREAD:  # a callback that is still running may have started this thread
            cache._must_notify = False
        if forking:
            _caches.discard(cache)
        elif not _is_fork_server():  # a server's worker may use only on_change, so it cannot wait for the first read
            cache._start(delay=_FORK_S)


def _is_fork_server() -> bool:
    """The fork server of multiprocessing imports the program again, only so that its children inherit the modules.
    Such a child has no parent_process either, until it has loaded its task."""
    has_its_command = any("from multiprocessing.forkserver import" in word for word in sys.orig_argv)
    return has_its_command and not multiprocessing.parent_process()


@contextlib.contextmanager
def _without_new_processes() -> Iterator[None]:
    """multiprocessing sets this mark itself while it imports the main module, but not for other preloaded modules."""
    process = vars(multiprocessing.current_process())
    was_set, process["_inheriting"] = process.get("_inheriting"), True
    try:
        yield
    finally:
        process["_inheriting"] = was_set


class _Starter:
    """Does the job of `_after_fork` for the start methods forkserver and spawn. The thread that starts a process
    pickles this object, and the new process loads it after importing the program."""

    def __reduce__(self) -> tuple[Any, ...]:
        cache = getattr(_notifying, "cache", None)
        return (_mute_caches, (cache._identity,)) if cache else (tuple, ())


def _mute_caches(identity: object) -> None:
    for cache in _caches.copy():
        if cache._identity == identity:
            cache._mute()


def _is_uwsgi_loading() -> bool:
    """uWSGI will fork this process without the interpreter's lock, so a thread of ours could make a worker hang."""
    uwsgi: Any = sys.modules.get("uwsgi")
    if not hasattr(uwsgi, "worker_id") or threading.current_thread() is not threading.main_thread():
        return False
    return not uwsgi.worker_id() and uwsgi.masterpid() in (0, os.getpid())


def _in_each_uwsgi_worker(function: Callable[[], None]) -> None:
    uwsgi: Any = sys.modules["uwsgi"]
    earlier_hook = getattr(uwsgi, "post_fork_hook", lambda: None)

    def hook() -> None:
        earlier_hook()
        function()
    uwsgi.post_fork_hook = hook


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


# ---- the clients ----

def _url_of_shell(name: str, has_token: bool) -> str:
    """The shell also takes host:port and :port. A token then leaves the machine only with TLS."""
    address = re.sub("^:", "localhost:", name.strip())
    scheme = "https" if has_token and not _LOOPBACK.match(address) else "http"
    return address if "://" in address else f"{scheme}://{address}"


def _server_urls(servers: str | Iterable[str] | None, has_token: bool) -> list[str]:
    if servers is None:
        servers = os.environ.get("CONURE_SERVERS")
    if servers is None:
        servers = [_url_of_shell(name, has_token) for name in (os.environ.get("CONURE_SERVER") or ":8081").split(",")]
    urls = [url.strip().rstrip("/") for url in (servers.split(",") if isinstance(servers, str) else servers)]
    if not urls or not all(re.match(r"https?://[^/\s]", url) for url in urls):
        raise ValueError(f"each server must be a URL such as https://10.0.0.1:8081, but they are {urls}")
    return urls


class _Client:
    """The settings and the private steps of both clients."""
    _runtime: _Runtime

    def __init__(self, servers: str | Iterable[str] | None = None, *, token: str | Callable[[], str] | None = None,
                 ca: str | None = None, cert: tuple[str, str] | None = None, timeout: float = 3, retry_for: float = 120,
                 deadline: float | None = None, max_connections: int = 128, max_waiting: int = 10_000) -> None:
        token = os.environ.get("CONURE_TOKEN", "") if token is None else token
        urls = _server_urls(servers, bool(token))
        if retry_for > 300:
            raise ValueError("retry_for must be at most 300 s, because an idempotency key is forgotten later")
        if min(max_connections, max_waiting) < 1:
            raise ValueError("max_connections and max_waiting must be at least 1")
        if not (ca or os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE")):
            ca = os.environ.get("CONURE_CACERT")
        self._servers = urls
        self._read_token: Callable[[], str] | None = token if callable(token) else None
        self._token = "" if callable(token) else token.strip()
        self._has_warned = False  # since the token was last read
        self._tls: dict[str, Any] = {"verify": ca or True, "cert": cert}
        self._timeout, self._retry_for = timeout or 3600, retry_for
        self._default_deadline = math.inf if deadline is None else deadline
        self._rotation = _Rotation(urls)
        self._local_rotation = _Rotation(urls)  # it stays at a node that responds, also without a quorum
        self._connections = self._runtime.per_owner(
            functools.partial(_Connections, self._runtime, urls, max_connections, max_waiting))
        self._is_closed = False

    def use_next_server(self, failed: str | None = None) -> None:
        """For a program that reads a stream from `request`, and finds that its node has failed."""
        self._rotation.leave(failed or self._rotation.server)

    async def _public(self, name: str, *arguments: Any, **options: Any) -> Any:
        """Calls a public method, which a subclass may have overridden."""
        return await self._runtime.result(getattr(self, name)(*arguments, **options))

    async def _exchange(self, method: str, path: str, **options: Any) -> requests.Response:
        response: requests.Response = await self._public("request", method, path, **options)
        return response

    def _deadline(self, seconds: float | None) -> _Deadline:
        return _Deadline(self._default_deadline if seconds is None else seconds)

    def _rest(self, limit: _Deadline) -> dict[str, Any]:
        """The arguments that pass a deadline on. A subclass that uses no deadlines need not accept one."""
        return {} if limit.end == self._default_deadline == math.inf else {"deadline": limit.left()}

    def _current_token(self) -> str:
        """A file can be empty or missing while it is being replaced, so the previous token stands in."""
        try:
            if self._read_token:
                self._token, self._has_warned = self._read_token().lstrip("\ufeff").strip() or self._token, False
        except Exception as error:
            if not self._token:
                raise Error(f"cannot get the token as a string: {error!r}") from error
            if not self._has_warned:
                _log.warning("keeping the previous token after: %r", error)
            self._has_warned = True
        return self._token

    def _set_reported_loss(self, lease: int, is_reported: bool) -> None:
        if held := self._connections.get().leases.get(lease):
            held._has_reported_loss = is_reported

    async def _expiry(self, method: str, key: str | bytes, deadline: float | None) -> Expiry | None:
        """A wrong URL and a node of 0.10 also respond with 404, but they do so even without a key."""
        limit = self._deadline(deadline)
        response = await self._exchange(method, "/ttl", params={"key": to_bytes(key)}, deadline=limit.left())
        if response.status_code == 404:
            if (await self._exchange("GET", "/ttl", deadline=limit.left())).status_code != 404:
                return None
        fields = _checked(response).json()
        return Expiry(fields["revision"], fields["ttl_s"], fields["remaining_s"], fields.get("lease"))

    async def _compare_and_swap(self, key: str | bytes, change: Callable[[str | None], object], ttl: float | None,
                                limit: _Deadline, retry_until: float) -> str | None:
        pause = 0.005
        while True:
            old = await self._read(key, limit.left())
            value: str | None = await self._runtime.result(change(_text(old, "value") if old else None))
            revision = old.get("revision", 0)
            try:
                if value is not None and ttl is None and "lease" in old:
                    await self._put_with_same_expiry(key, value, old["lease"], revision, limit)
                elif value is not None:
                    await self._public("put", key, value, ttl=ttl, if_revision=revision, **self._rest(limit))
                elif old:
                    await self._public("delete", key, if_revision=revision, **self._rest(limit))
                return value
            except Conflict:
                pause = min(2 * pause, 0.5)
                if time.monotonic() + pause > retry_until:
                    raise
            await self._runtime.sleep(random.uniform(0, pause))

    async def _put_with_same_expiry(self, key: str | bytes, value: str, lease: int, revision: int,
                                    limit: _Deadline) -> None:
        try:
            await self._public("put", key, value, lease=lease, if_revision=revision, **self._rest(limit))
        except LockLost:  # or it is the key's own TTL, which a write can name only after the upgrade from 0.10
            self._set_reported_loss(lease, False)  # the program has not seen this error
            response = await self._exchange("GET", f"/leases/{lease}", deadline=limit.left())
            remaining = 0 if response.status_code == 404 else _checked(response).json()["remaining_s"]
            if remaining < 1:  # the shortest TTL, with which frequent updates would keep the key forever
                raise Conflict("the key is about to expire") from None
            await self._public("put", key, value, ttl=remaining, if_revision=revision, **self._rest(limit))

    async def _read(self, key: str | bytes, deadline: float | None, **params: Any) -> dict[str, Any]:
        """A range also shows the lease, and a 404 from a wrong URL does not look like a missing key."""
        keys, _ = await self._range(deadline, start=to_bytes(key), end=to_bytes(key) + b"\0", leases=True, **params)
        return keys[0] if keys else {}

    async def _range(self, deadline: float | None, timeout: float | None = None,
                     **params: Any) -> tuple[list[dict[str, Any]], dict[str, Any]]:
        response = _checked(await self._exchange("GET", "/kv", params=params, timeout=timeout, deadline=deadline))
        *keys, summary = json.loads(b"[%s]" % response.content.rstrip().replace(b"\n", b","))
        if "count" not in summary:
            raise Unavailable(f"the scan was cut short: {summary.get('detail')}")
        return keys, summary

    async def _grant(self, kind: type[_SomeLease], ttl: float, deadline: float | None) -> _SomeLease:
        async def ask(deadline: float) -> _SomeLease:
            response = await self._exchange("POST", "/leases", params={"ttl": _duration(ttl)},
                                            headers={"Idempotency-Key": key}, deadline=deadline)
            return kind(self, _checked(response).json()["id"], ttl)

        async def withdraw() -> None:
            await self._exchange("DELETE", f"/leases/{(await ask(math.inf)).id}", deadline=math.inf)

        limit = self._deadline(deadline)
        while not self._is_closed:
            sent, key = time.monotonic(), str(uuid.uuid4())
            try:
                lease = await ask(limit.left())
                if not await lease._begin(sent, limit):
                    continue
            except asyncio.CancelledError:
                await self._clean_up(limit, withdraw)
                raise
            lease._start_renewals()
            if not self._is_closed:
                return lease
            await lease._revoke(None)
        raise Error(_CLOSED)

    async def _clean_up(self, limit: _Deadline, job: _Job, *arguments: Any) -> None:
        """Releases what a cancelled task holds. The task waits for that, because the program may be about to exit.
        If the job takes too long, or the task is cancelled again, the job continues without the task."""
        async def run() -> None:
            try:
                with contextlib.suppress(Error, OSError):
                    await job(*arguments)
            finally:
                cleanups.discard(has_ended)
                has_ended.set()
        cleanups, has_ended = self._connections.get().cleanups, self._runtime.Latch()
        cleanups.add(has_ended)
        self._runtime.spawn(run, grace=2 * self._timeout)  # the first node may be silent
        await has_ended.wait(min(2 * self._timeout, limit.left()))


class AsyncClient(_Client, contextlib.AbstractAsyncContextManager["AsyncClient"]):
    """Each call takes `deadline`: the seconds after which it raises Unavailable. The default is the client's.

    Client shares the methods whose `self` is a _Client."""
    _runtime = _Tasks()

    async def close(self: _Client) -> None:
        """Ends the client's caches, watches, leases, retries and waits for locks, within seconds."""
        self._is_closed = True
        connections = self._connections.get()
        connections.hang_up()
        for lane in connections.lanes.values():
            lane.close()
        for stream in _streams.copy():
            if stream.client is self:
                stream.hang_up()
        limit = _Deadline(2 * self._timeout)  # for all leases together; the first node may be silent
        async with contextlib.AsyncExitStack() as revocations:  # it revokes all, even if the task is cancelled
            for lease in connections.leases.copy().values():
                if isinstance(lease, _Lease):
                    revocations.push_async_callback(lambda lease: lease._revoke(limit.left()), lease)
        for cleanup in connections.cleanups.copy():
            await cleanup.wait(limit.left())
        connections.hang_up()

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    # ---- keys ----

    async def get(self: _Client, key: str | bytes, *, stale: bool = False,
                  deadline: float | None = None) -> Entry | None:
        """With `stale`, any node responds from its own copy, also without a quorum."""
        fields = await self._read(key, deadline, stale=stale or None)
        return _entry(fields) if fields else None

    async def put(self: _Client, key: str | bytes, value: str | bytes, *, ttl: float | None = None,
                  lease: int | None = None, if_unchanged: Entry | None = _UNSET, if_revision: int | None = None,
                  deadline: float | None = None) -> int:
        """Returns the new revision. Without `ttl` or `lease`, the key is permanent. `if_unchanged` takes the result
        of `get`, also None. Revision 0 is a missing key."""
        headers = _condition(key, if_revision, if_unchanged)
        params = {"key": to_bytes(key), "ttl": _duration(ttl), "lease": lease}
        response = await self._exchange("PUT", "/kv", headers=headers, params=params, data=to_bytes(value),
                                        deadline=deadline)
        if lease and response.status_code == 404:
            self._set_reported_loss(lease, True)
            raise LockLost(_problem(response).get("detail", "no such lease"), 404)
        return int(_checked(response).headers["X-Conure-Revision"])

    async def delete(self: _Client, key: str | bytes, *, if_unchanged: Entry | None = _UNSET,
                     if_revision: int | None = None, deadline: float | None = None) -> None:
        headers, params = _condition(key, if_revision, if_unchanged), {"key": to_bytes(key)}
        _checked(await self._exchange("DELETE", "/kv", headers=headers, params=params, deadline=deadline))

    async def delete_prefix(self: _Client, prefix: str | bytes, *, deadline: float | None = None) -> int:
        """Deletes the keys in one revision, and returns their number."""
        response = await self._exchange("DELETE", "/kv", params={"prefix": to_bytes(prefix)}, deadline=deadline)
        return int(_checked(response).json()["deleted"])

    async def scan(self: _Client, prefix: str | bytes, *, after: str | bytes | None = None, limit: int | None = None,
                   at: int | None = None, stale: bool = False, deadline: float | None = None) -> Page | Any:
        """The keys in order, all at one revision. Further pages take the first page's revision as `at`. The result is
        always a Page; Any lets a program assign a plain list to the same variable."""
        keys, summary = await self._range(deadline, prefix=to_bytes(prefix), after=after and to_bytes(after),
                                          limit=limit, at=at, stale=(stale and at is None) or None)
        page = Page(map(_entry, keys))
        page.revision, page.more = summary["revision"], summary["more"]
        return page

    async def txn(self: _Client, compares: Sequence[Mapping[str, Any]] = (), then: Sequence[Mapping[str, Any]] = (),
                  otherwise: Sequence[Mapping[str, Any]] = (), *, deadline: float | None = None) -> TxnResult:
        """The elements are those of POST /txn, such as {"key": K, "revision": N} and {"delete": {"key": K}}."""
        lists = {"if": compares, "then": then, "else": otherwise}
        body = {name: [*map(_encoded, elements)] for name, elements in lists.items()}
        only_reads = all("get" in step for step in (*body["then"], *body["else"]))
        headers = {"Idempotency-Key": None} if only_reads else {}  # such a result need not be remembered
        result = _checked(await self._exchange("POST", "/txn", headers=headers, json=body, deadline=deadline)).json()
        entries = _entries(body["then" if result["succeeded"] else "else"], result["results"])
        return TxnResult(result["succeeded"], result["revision"], list(entries))

    async def increment(self: _Client, key: str | bytes, by: int = 1, ttl: float | None = None, *,
                        deadline: float | None = None) -> int:
        """Adds `by` exactly once, and returns the new value. A missing key counts as 0, and is created with `ttl`."""
        params = {"key": to_bytes(key), "increment": str(by), "ttl": _duration(ttl)}
        return int(_checked(await self._exchange("POST", "/kv", params=params, deadline=deadline)).content)

    async def ttl(self: _Client, key: str | bytes, *, deadline: float | None = None) -> Expiry | None:
        """Returns None for a missing key."""
        return await self._expiry("GET", key, deadline)

    async def renew(self: _Client, key: str | bytes, *, deadline: float | None = None) -> Expiry | None:
        """Restarts the key's own TTL, without a new revision. Returns None for a missing key."""
        return await self._expiry("POST", key, deadline)

    async def update(self: _Client, key: str | bytes,
                     change: Callable[[str | None], str | None | Awaitable[str | None]], *, ttl: float | None = None,
                     deadline: float | None = None) -> str | None:
        """Stores change(value) exactly once, and returns it. `change` runs again after a conflict. None stands for a
        missing key, in both directions. Without `ttl`, the key keeps its expiry. The callers of one key take turns."""
        limit = self._deadline(deadline)
        retry_until = min(time.monotonic() + self._retry_for, limit.last_start)
        work = functools.partial(self._compare_and_swap, key, change, ttl, limit, retry_until)
        return await self._connections.get().updates.in_turn(to_bytes(key), work, retry_until, self._timeout)

    # ---- tokens ----

    async def create_token(self: _Client, id: str, *, read: Sequence[str] = (), write: Sequence[str] = (),
                           cluster: bool = False, tokens: bool = False, ttl: float | None = None,
                           deadline: float | None = None) -> str:
        """Returns the secret, which the cluster never shows again."""
        body: dict[str, Any] = {"id": id} | _permissions(read, write, cluster, tokens)
        if ttl is not None:
            body["ttl"] = _duration(ttl)
        return str(_checked(await self._exchange("POST", "/tokens", json=body, deadline=deadline)).json()["token"])

    async def change_token(self: _Client, id: str, *, read: Sequence[str] = (), write: Sequence[str] = (),
                           cluster: bool = False, tokens: bool = False, deadline: float | None = None) -> None:
        """Replaces all permissions. The token keeps its secret and its expiry."""
        body = _permissions(read, write, cluster, tokens)
        _checked(await self._exchange("PUT", "/tokens/" + _segment(id), json=body, deadline=deadline))

    async def delete_token(self: _Client, id: str, *, deadline: float | None = None) -> None:
        _checked(await self._exchange("DELETE", "/tokens/" + _segment(id), deadline=deadline))

    async def tokens(self: _Client, *, deadline: float | None = None) -> list[Token]:
        listed = _checked(await self._exchange("GET", "/tokens", deadline=deadline)).json()["tokens"]
        return [Token(each["id"], each["read"], each["write"], each["cluster"], each["tokens"], each.get("ttl_s"),
                      each.get("remaining_s"), each.get("expired", False)) for each in listed]

    # ---- watches, leases and locks ----

    def cache(self, prefix: str | bytes, on_change: Callable[["AsyncCache"], object] = lambda _: None, *,
              on_error: Callable[[Exception], object] | None = None,
              deadline: float | None = None) -> "_Opening[AsyncCache]":
        """Like Client.cache, for `await` or `async with`. The callbacks may be coroutine functions."""
        return _Opening(lambda: AsyncCache(self, prefix, on_change, on_error)._open(deadline))

    def watch(self, prefix: str | bytes, *, deadline: float | None = None) -> "AsyncWatch":
        """Like Client.watch, for `async for`."""
        return AsyncWatch(_Stream(self, prefix, deadline))

    def lease(self, ttl: float = 30, *, deadline: float | None = None) -> "_Opening[AsyncLease]":
        """Like Client.lease, for `await` or `async with`."""
        return _Opening(lambda: self._grant(AsyncLease, ttl, deadline))

    @contextlib.asynccontextmanager
    async def lock(self, name: str | bytes, *, ttl: float = 30, wait: float = math.inf, owner: str | None = None,
                   deadline: float | None = None) -> AsyncIterator["AsyncLock"]:
        """Like Client.lock, for `async with`."""
        lock = await _Acquisition(self, name, ttl, wait, owner, deadline).run(AsyncLock)
        try:
            lock._hold()
            yield lock
        finally:
            was_lost = await lock._unlock(deadline)
        lock._report(was_lost)

    # ---- requests ----

    async def request(self: _Client, method: str, path: str, *, headers: Mapping[str, str | None] | None = None,
                      timeout: float | None = None, retry_for: float | None = None, deadline: float | None = None,
                      **options: Any) -> requests.Response:
        """Any request of the HTTP API. Returns the first response that is final. The options are `params`, `data`
        and `json`, as in requests. Client also takes `stream`."""
        method = method.upper()
        options["headers"] = {"Idempotency-Key": None if method == "GET" else str(uuid.uuid4()), **(headers or {})}
        seconds: Any = timeout or self._timeout
        seconds = max(filter(None, seconds)) if isinstance(seconds, tuple) else seconds  # as requests allows
        call = _Call(self, method, path, options, seconds, self._deadline(deadline))
        return await call.run(retry_for or self._retry_for)


class _Opening(contextlib.AbstractAsyncContextManager[_Closable]):
    """The result of a call that works with both `await` and `async with`."""

    def __init__(self, open: Callable[[], Awaitable[_Closable]]) -> None:
        self._open = open

    def __await__(self) -> Generator[Any, None, _Closable]:
        return self._open().__await__()

    async def __aenter__(self) -> _Closable:
        self._opened = await self
        return self._opened

    async def __aexit__(self, *_: object) -> None:
        await self._opened.close()


class Client(_Client, contextlib.AbstractContextManager["Client"]):
    """Each call takes `deadline`: the seconds after which it raises Unavailable. The default is the client's."""
    _runtime = _Threads()

    close = _blocking(AsyncClient.close)
    get = _blocking(AsyncClient.get)
    put = _blocking(AsyncClient.put)
    delete = _blocking(AsyncClient.delete)
    delete_prefix = _blocking(AsyncClient.delete_prefix)
    scan = _blocking(AsyncClient.scan)
    txn = _blocking(AsyncClient.txn)
    increment = _blocking(AsyncClient.increment)
    ttl = _blocking(AsyncClient.ttl)
    renew = _blocking(AsyncClient.renew)
    create_token = _blocking(AsyncClient.create_token)
    change_token = _blocking(AsyncClient.change_token)
    delete_token = _blocking(AsyncClient.delete_token)
    tokens = _blocking(AsyncClient.tokens)
    request = _blocking(AsyncClient.request)

    def __exit__(self, *_: object) -> None:
        self.close()

    def update(self, key: str | bytes, change: Callable[[str | None], str | None], *, ttl: float | None = None,
               deadline: float | None = None) -> str | None:
        """Like AsyncClient.update, but `change` cannot be a coroutine function."""
        return _run(AsyncClient.update(self, key, change, ttl=ttl, deadline=deadline))

    def cache(self, prefix: str | bytes, on_change: Callable[["Cache"], object] = lambda _: None, *,
              on_error: Callable[[Exception], object] | None = None, deadline: float | None = None) -> "Cache":
        """Waits for the keys under the prefix. A thread then keeps them current, and calls `on_change`. If that
        raises, so do the cache's reads until the next change, unless there is `on_error`."""
        return Cache(self, prefix, on_change, on_error, deadline)

    def watch(self, prefix: str | bytes, *, deadline: float | None = None) -> "Watch | Any":
        """Yields all keys under the prefix, and then the changes of each revision. An outage only delays them. If the
        history has lost some, or the cluster was replaced, it yields all keys again, and those that were deleted.
        `deadline` is for the first."""
        return Watch(_Stream(self, prefix, deadline))

    def lease(self, ttl: float = 30, *, deadline: float | None = None) -> "Lease":
        """Creates a lease, and renews it in a thread until it is closed."""
        return _run(self._grant(Lease, ttl, deadline))

    @contextlib.contextmanager
    def lock(self, name: str | bytes, *, ttl: float = 30, wait: float = math.inf, owner: str | None = None,
             deadline: float | None = None) -> Iterator["Lock"]:
        """Waits for the lock, renews its lease in a thread, and releases it at the end of the block. That raises
        LockLost if the lock was lost in the block, and no call has said so. `owner` is a name for people.
        The client's deadline counts from the end of `wait`."""
        lock = _run(_Acquisition(self, name, ttl, wait, owner, deadline).run(Lock))
        try:
            lock._hold()
            yield lock
        finally:
            was_lost = _run(lock._unlock(deadline))
        lock._report(was_lost)


class _Call:
    """The attempts of one request."""

    def __init__(self, client: _Client, method: str, path: str, options: dict[str, Any], timeout: float,
                 limit: _Deadline) -> None:
        self._client, self._method, self._path, self._timeout, self._limit = client, method, path, timeout, limit
        self._is_stream = bool(options.pop("stream", False))
        self._request = _request(method, path, **options)
        self._token = self._first_token = client._current_token()  # an idempotency key belongs to one token
        self._kind = _lane_of(method, path, options.get("params"), options.get("json"))
        self._lane = client._connections.get().lanes[self._kind]
        self._rotation = client._local_rotation if self._kind == "local" else client._rotation
        self._misconfigured: set[str] = set()
        self._is_unknown = False  # whether an earlier attempt was applied

    async def run(self, retry_for: float) -> requests.Response:
        try:
            return await self._retry(retry_for)
        except Unavailable as error:
            error._may_be_applied = self._is_unknown
            raise

    async def _retry(self, retry_for: float) -> requests.Response:
        if self._limit.left() <= 0:
            raise Unavailable("the deadline has passed")
        servers = len(self._client._servers)
        may_repeat = _REPEATABLE.match(f"{self._method} {self._path}")
        retry_until = min(time.monotonic() + retry_for, self._limit.last_start)
        attempts = 0
        while True:
            outcome = await self._lane.in_turn(self._attempt, retry_until, self._limit.last_start)
            if not isinstance(outcome, str):
                return outcome
            if len(self._misconfigured) > servers / 2:  # a single one is only a failed node
                raise Error(f"cannot use the nodes: {outcome}")
            attempts += 1
            may_go_on = not self._client._is_closed or self._kind == "releases" and attempts <= servers
            if self._is_unknown and not may_repeat or not may_go_on:
                raise Unavailable(outcome)
            if attempts > servers:
                await self._client._runtime.sleep(max(min(random.uniform(0.1, 0.3), retry_until - time.monotonic()), 0))
            if time.monotonic() >= retry_until:
                raise Unavailable(outcome)

    async def _attempt(self) -> requests.Response | str:
        """Returns a final response, or the reason why there is none."""
        server, began = self._rotation.server, time.monotonic()
        try:
            response = await self._send(server, self._request, self._timeout, self._is_stream)
            status = response.status_code
            leader = response.headers.get("Location") or _problem(response).get("leader_url") or ""
            if status == 401 and self._takes_new_token():
                return f"{server}: the token has been replaced"
            if status not in _RETRIED and not (status == 409 and leader):
                return self._accept(response)
            self._is_unknown |= status in (502, 504)
            if status in (307, 409) and not await self._follow(server, leader):
                return self._avoid(server, f"it redirects to {leader}, which is not a member")
            return self._fail(server, f"{status}: {response.text[:200].strip()}")
        except requests.RequestException as error:
            if isinstance(error, ValueError):  # a setting is invalid, such as the proxy
                raise
            return await self._judge(server, error)
        except asyncio.CancelledError:
            if self._kind != "waits" and self._lane.is_silent(began, self._timeout):
                self._rotation.leave(server)
            raise

    async def _send(self, server: str, request: _Request, timeout: float, stream: bool = False) -> requests.Response:
        if not self._token.isprintable():
            raise ValueError("the token contains a control character")
        if self._token:
            request.headers["Authorization"] = f"Bearer {self._token}"
        pool = self._client._connections.get().pool
        return await pool.send(server, request, timeout, self._limit, stream=stream, **self._client._tls)

    def _takes_new_token(self) -> bool:
        """Only once, so that a function with a new wrong token each time causes no flood."""
        if self._token != self._first_token:
            return False
        self._token = self._client._current_token()
        return self._token != self._first_token

    def _accept(self, response: requests.Response) -> requests.Response:
        self._lane.succeed()
        if self._is_unknown and self._method != "GET" and response.status_code in _REFUSALS:
            raise Unavailable(f"the outcome is unknown, and the retry was refused: {response.text}",
                              response.status_code)
        return response

    async def _judge(self, server: str, error: requests.RequestException) -> str:
        reason = str(error)
        self._is_unknown |= not isinstance(error, _NotConnected)
        if isinstance(error, requests.exceptions.SSLError) and _BAD_TLS.search(reason):
            return self._avoid(server, "TLS has failed; does the first of `ca`, REQUESTS_CA_BUNDLE and CONURE_CACERT "
                                       f"that is set name their CA? {reason}")
        if "timed out" in reason:
            if self._kind == "waits" and self._timeout >= _LOCK_POLL_S and await self._responds(server):
                self._lane.succeed()
                return f"{server}: another client has the lock"
            self._timeout *= 1.3  # perhaps the link is slow
        return self._fail(server, reason)

    def _fail(self, server: str, reason: str) -> str:
        self._rotation.leave(server)
        self._lane.fail(server, f"{server}: {reason}")
        return f"{server}: {reason}"

    def _avoid(self, server: str, reason: str) -> str:
        """A wrong setting is no outage: each call reports it at once."""
        self._rotation.leave(server)
        self._misconfigured.add(server)
        return f"{server}: {reason}"

    async def _ask(self, server: str, path: str, timeout: float) -> requests.Response:
        return await self._send(server, _request("GET", path, {}), timeout)

    async def _responds(self, server: str) -> bool:
        try:
            return (await self._ask(server, "/whoami", 1)).status_code == 200
        except requests.RequestException:
            return False

    async def _follow(self, server: str, location: str) -> bool:
        """Goes to the leader only if it is one of the servers, or a member with the same scheme."""
        leader = "/".join(location.split("/")[:3])
        if leader not in self._client._servers:
            config = await self._ask(server, "/raft/config", self._client._timeout)
            members = config.json()["servers"] if config.status_code == 200 else []
            if leader not in (each["http_url"] for each in members) or leader.split(":")[0] != server.split(":")[0]:
                return False
        self._rotation.server = leader
        return True


# ---- watches and caches ----

class _Stream:
    """The connection of a watch, which it replaces after each failure."""

    def __init__(self, client: _Client, prefix: str | bytes, deadline: float | None = None,
                 known_keys: Iterable[str] | None = None) -> None:
        """With `known_keys`, it continues another watch."""
        self.client, self._prefix, self._deadline = client, to_bytes(prefix), deadline
        self._timeout = max(client._timeout, 2 * _HEARTBEAT_S)
        self._keys, self._last_id = set(known_keys or ()), "0"
        self._may_fail, self._is_first = known_keys is None, True
        self._limit = _Deadline(math.inf)
        self._body: _Body | _Link | None = None
        self._server, self._pid = "", 0  # the node of the response, and the process that has requested it
        self._is_interrupted = self.is_closed = False

    async def next(self) -> Changes | None:
        """Returns None once it is closed. After a cancellation, the next call resumes the watch."""
        try:
            if (changes := await self._resume()) is None and not self.is_closed:
                raise Error(_CLOSED)
            return changes
        except BaseException:
            self.disconnect()
            raise

    def hang_up(self) -> None:
        """Wakes the reader. After a fork, the connection is the parent's."""
        if self._pid == os.getpid() and (body := self._body):
            body.hang_up()

    def disconnect(self) -> None:
        _streams.discard(self)
        self.hang_up()
        body, self._body, self._server = self._body, None, ""
        if body:
            body.free()

    def disown(self) -> None:
        if self._body:
            self._body.disown()

    async def _resume(self) -> Changes | None:
        if self._may_fail:
            self._limit = self.client._deadline(self._deadline)
        retry_until = min(time.monotonic() + self.client._retry_for, self._limit.last_start)
        while not self._has_ended():
            try:
                if (changes := await self._read_revision(self._body or await self._connect())) is not None:
                    return changes
            except Exception as error:
                if self._has_ended():
                    break
                if not self._outlasts(error, retry_until):
                    raise
                if getattr(error, "status", 0):  # this node has refused the watch
                    self._server = self.client._rotation.server
                if not self._may_fail and not self._is_interrupted:
                    _log.warning("resuming after: %s", error)
                self._is_interrupted = True
            if not self._has_ended():
                self.client._rotation.leave(self._server)
                self.disconnect()
                await self.client._runtime.sleep(max(min(random.uniform(0.1, 0.3), self._limit.left()), 0))
        self.disconnect()
        return None

    def _has_ended(self) -> bool:
        return self.is_closed or self.client._is_closed

    def _outlasts(self, error: Exception, retry_until: float) -> bool:
        """Once the program has the keys, only a refusal of this very request ends the watch."""
        if not self._may_fail:
            return not (isinstance(error, Error) and _is_refusal(error.status))
        if isinstance(error, Unavailable):
            return time.monotonic() + 0.3 < retry_until
        return isinstance(error, requests.RequestException) and not isinstance(error, ValueError)

    async def _connect(self) -> _Body | _Link:
        client = self.client
        headers = {"Last-Event-ID": self._last_id, "X-Conure-Heartbeat": str(_HEARTBEAT_S)}
        retry_for = min(client._retry_for, 1)  # so that it notices `close`
        response = await client._exchange("GET", "/watch", params={"prefix": self._prefix, "initial": True},
                                          headers=headers, stream=True, timeout=self._timeout, retry_for=retry_for,
                                          deadline=self._limit.left())
        self._body = client._runtime.body(_checked(response))
        self._server, self._pid = client._rotation.server, os.getpid()
        self._parser = _Events()
        self._events: Iterator[_Event] = iter(())  # that have arrived
        _streams.add(self)
        return self._body

    async def _read_revision(self, body: _Body | _Link) -> Changes | None:
        """Returns None at the end of the response."""
        changes: Changes = {}
        while not self._has_ended() and self._pid == os.getpid():
            for kind, fields, event_id in self._events:
                if kind == "reset":
                    changes, self._last_id = dict.fromkeys(self._keys), "0"
                    continue
                if kind in ("put", "delete"):
                    changes[_text(fields, "key")] = _text(fields, "value") if kind == "put" else None
                # An id such as 12.3 is inside a transaction.
                if event_id.isdigit() and self._complete(event_id, changes):
                    return changes
            if not (chunk := await body.read(min(self._timeout, self._limit.left()))):
                break
            self._events = self._parser.parse(chunk)
        return None

    def _complete(self, event_id: str, changes: Changes) -> bool:
        """Notes the end of a revision, and returns whether the program gets its changes."""
        for key, value in changes.items():
            (self._keys.discard if value is None else self._keys.add)(key)
        self._last_id, self._limit = event_id, _Deadline(math.inf)
        was_first, self._is_first = self._is_first, False
        self._may_fail = self._is_interrupted = False
        return was_first or bool(changes)


def _revisions(stream: _Stream) -> Generator[Changes, None, None]:
    """As a generator, it frees the connection when a program drops the watch."""
    try:
        while (changes := _run(stream.next())) is not None:
            yield changes
    finally:
        stream.disconnect()


class Watch(Iterator[Changes], contextlib.AbstractContextManager["Watch"]):
    def __init__(self, stream: _Stream) -> None:
        self._stream, self._changes = stream, _revisions(stream)

    def __next__(self) -> Changes:
        return next(self._changes)

    def close(self) -> None:
        """Frees the connection. A loop over the watch ends, also in another thread."""
        self._stream.is_closed = True
        self._stream.hang_up()
        with contextlib.suppress(ValueError):  # another thread is in it
            self._changes.close()

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncWatch(AsyncIterator[Changes], contextlib.AbstractAsyncContextManager["AsyncWatch"]):
    def __init__(self, stream: _Stream) -> None:
        self._stream, self._has_reader = stream, False

    async def __anext__(self) -> Changes:
        if self._has_reader:
            raise Error("another task is reading this watch")
        self._has_reader = True
        try:
            if (changes := await self._stream.next()) is None:
                raise StopAsyncIteration
            return changes
        finally:
            self._has_reader = False

    async def close(self) -> None:
        """Frees the connection. A loop over the watch ends, also in another task."""
        self._stream.is_closed = True
        self._stream.disconnect()

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __del__(self) -> None:
        self._stream.disconnect()


class _Follower:
    """What keeps a cache current in one process."""

    def __init__(self) -> None:
        self.mutex = threading.Lock()  # for the values
        self.starting = threading.RLock()  # on_change reads the cache meanwhile
        self.is_starting = self.has_started = False
        self.is_used = False  # this process has created or read the cache
        self._parent = multiprocessing.parent_process()

    def is_wanted(self) -> bool:
        return self.is_used or multiprocessing.parent_process() is self._parent


class _Cache:
    """During an outage, it has the last state. If it can no longer follow, each read raises an Error."""

    def __init__(self, client: _Client, prefix: str | bytes, on_change: Callable[[Any], object],
                 on_error: Callable[[Exception], object] | None) -> None:
        self._client, self._prefix, self._on_change, self._on_error = client, prefix, on_change, on_error
        self._watch: Any = None  # a subclass of the client may return a generator
        self._values: dict[str, str] = {}
        self._follower = _PerProcess(_Follower)
        self._follower.get().is_used = True
        self._must_notify = True  # on_change has not seen these values
        self._unfinished: Changes = {}  # that a fork has interrupted
        self._failure = ""  # of on_change; the next change clears it
        self._end = ""  # why it has stopped permanently

    def get(self, key: str | bytes) -> str | None:
        with self._checked_mutex():
            return self._values.get(key.decode(errors="surrogateescape") if isinstance(key, bytes) else key)

    def snapshot(self) -> dict[str, str]:
        """A copy of all keys at one revision."""
        with self._checked_mutex():
            return dict(self._values)

    def _checked_mutex(self) -> threading.Lock:
        follower = self._follower.get()
        if not (follower.is_used and follower.has_started):
            self._start_late()
        if reason := self._end or self._failure:
            raise Error(f"the cache has stopped: {reason}")
        return follower.mutex

    def _start_late(self) -> None:
        raise Error("the cache belongs to the parent process")

    async def _load(self, deadline: float | None) -> None:
        client: Any = self._client
        self._watch = client.watch(self._prefix, **{} if deadline is None else {"deadline": deadline})
        self._replace(await client._runtime.next(self._watch))

    async def _follow(self, follower: _Follower, watch: Any, has_notified: _AnyLatch, is_continued: bool) -> None:
        try:
            await self._notify()
            has_notified.set()
            while (changes := await self._client._runtime.next(watch)) is not None:
                if self._end or follower is not self._follower.get():  # the latter after a fork
                    break
                (self._replace if is_continued else self._apply)(changes)  # a continued watch begins with all keys
                is_continued = False
                await self._notify()
        except Exception as error:
            self._end = repr(error)
            if str(error) != _CLOSED and not await self._report(error):
                _log.exception("the cache has stopped")

    def _replace(self, changes: Mapping[str, str | None]) -> None:
        values = {key: value for key, value in changes.items() if value is not None}
        self._must_notify |= values != self._values
        self._values, self._unfinished = values, {}

    def _apply(self, changes: Changes) -> None:
        self._must_notify, self._unfinished = True, changes
        with self._follower.get().mutex:
            for key, value in changes.items():
                if value is None:
                    self._values.pop(key, None)
                else:
                    self._values[key] = value
        self._unfinished = {}

    async def _notify(self) -> None:
        if not self._must_notify or self._end or not self._follower.get().is_wanted():
            return
        self._failure = ""
        try:
            await self._client._runtime.result(self._call_on_change())
        except Exception as error:
            if not self._end and not await self._report(error):
                self._failure = f"on_change has raised {error!r}; it resumes with the next change"
                _log.exception("the cache has stopped until the next change")
        self._must_notify = False

    def _call_on_change(self) -> object:
        return self._on_change(self)

    async def _report(self, error: Exception) -> bool:
        """Returns whether the program has handled the error."""
        try:
            if self._on_error:
                await self._client._runtime.result(self._on_error(error))
                return True
        except Exception:
            _log.exception("on_error has failed")
        return False


class AsyncCache(_Cache, contextlib.AbstractAsyncContextManager["AsyncCache"]):
    """A task keeps it current."""

    async def close(self) -> None:
        """Ends the task, and frees the connection."""
        self._end = self._end or "it is closed"
        if isinstance(self._watch, AsyncWatch):  # the generator of a subclass ends at its next change
            await self._watch.close()

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _call_on_change(self) -> None:
        """A callback that awaits a task which it has cancelled has failed like any other."""
        try:
            await self._client._runtime.result(self._on_change(self))
        except asyncio.CancelledError as error:
            if getattr(asyncio.current_task(), "is_cancelled", True):
                raise
            raise Error("on_change has awaited a cancelled task") from error

    async def _open(self, deadline: float | None) -> "AsyncCache":
        has_notified = _AsyncLatch()
        try:
            await self._load(deadline)
            self._follower.get().has_started = True
            self._client._runtime.spawn(self._run_task, has_notified)
            await has_notified.wait(self._client._timeout)  # on_change may itself wait for the caller
        except BaseException:
            await self.close()
            raise
        return self

    async def _run_task(self, has_notified: _AsyncLatch) -> None:
        try:
            await self._follow(self._follower.get(), self._watch, has_notified, is_continued=False)
        finally:
            has_notified.set()
            await self.close()


class Cache(_Cache, contextlib.AbstractContextManager["Cache"]):
    """A thread keeps it current. A forked process lists the keys again, and has a thread of its own. If
    multiprocessing or a callback has started that process, this happens at its first read."""

    def __init__(self, client: Client, prefix: str | bytes, on_change: Callable[["Cache"], object],
                 on_error: Callable[[Exception], object] | None, deadline: float | None) -> None:
        if not getattr(sys.modules.get("uwsgi"), "has_threads", True):
            raise Error("a cache needs a thread: start uWSGI with --enable-threads")
        super().__init__(client, prefix, on_change, on_error)
        self._identity = prefix, getattr(on_change, "__qualname__", "")  # the same after another import
        _run(self._load(deadline))
        if _is_uwsgi_loading():
            self._watch.close()
            _run(self._notify())
            _in_each_uwsgi_worker(self._start_late)
        elif _is_fork_server():
            self._watch.close()
            with _without_new_processes():
                _run(self._notify())
            _caches.add(self)
        else:
            _run(self._start(is_continued=False).wait(client._timeout))  # on_change may itself wait for the caller

    def close(self) -> None:
        """Ends the thread, and frees the connection."""
        self._end = self._end or "it is closed"
        _caches.discard(self)
        with contextlib.suppress(ValueError):  # the generator of a subclass is running
            self._watch.close()

    def __exit__(self, *_: object) -> None:
        self.close()

    def _start(self, is_continued: bool = True, delay: float = 0) -> _Latch:
        """The result is set once on_change has seen the values."""
        if self._unfinished:
            self._apply(self._unfinished)
        if is_continued:
            self._watch = Watch(_Stream(self._client, self._prefix, known_keys=self._values))
        follower, has_notified = self._follower.get(), _Latch()
        _caches.add(self)
        with follower.starting:
            self._client._runtime.spawn(self._run_thread, follower, self._watch, has_notified, is_continued, delay)
            follower.has_started = True  # without a thread, the next read tries again
        return has_notified

    def _start_late(self) -> None:
        """The inherited values may be days old. A stale read renews them, also without a quorum."""
        if _is_uwsgi_loading() or _is_fork_server():
            return
        follower = self._follower.get()
        with follower.starting:
            follower.is_used = True
            if follower.is_starting or follower.has_started or self._end:
                return
            follower.is_starting = True
            try:
                timeout = self._client._timeout
                keys, _ = _run(self._client._range(2 * timeout, timeout / 3, prefix=to_bytes(self._prefix), stale=True))
                self._replace({entry.key: entry.value for entry in map(_entry, keys)})
                _run(self._notify())
            except Error as error:
                _log.warning("the cache begins with the values of the parent process: %s", error)
            finally:
                follower.is_starting = False
                self._start()

    async def _run_thread(self, follower: _Follower, watch: Watch, has_notified: _Latch, is_continued: bool,
                          delay: float) -> None:
        """multiprocessing sets parent_process only after the hooks of the fork. If that takes longer than the delay,
        an unused cache follows, but `_notify` still does nothing."""
        time.sleep(delay)
        with follower.starting:
            follower.has_started = follower.is_wanted()
            if not follower.has_started:
                _caches.discard(self)
                return
        try:
            await self._follow(follower, watch, has_notified, is_continued)
        except BaseException as error:  # such as sys.exit in a callback, which ends only this thread
            if follower is self._follower.get():
                self._end = repr(error)
                _log.exception("the cache has stopped")
                await self._report(Error(f"the cache has stopped: {error!r}"))
        finally:
            has_notified.set()
            if follower is self._follower.get():
                self.close()

    def _call_on_change(self) -> object:
        process = vars(multiprocessing.current_process())
        process.get("_config", {})["conuredb"] = _Starter()  # each new Process gets a copy of this dictionary
        outer, _notifying.cache = getattr(_notifying, "cache", None), self
        try:
            return self._on_change(self)
        except RuntimeError as error:
            if type(error) is RuntimeError and process.get("_inheriting"):
                return None  # multiprocessing starts no process while it imports the program, and none is wanted
            raise
        finally:
            _notifying.cache = outer

    def _mute(self) -> None:
        self._on_change = lambda _: None


# ---- leases and locks ----

class _Renewed:
    """A lease that a thread or task renews. It belongs to the process that has created it."""

    def __init__(self, client: _Client, lease: int, ttl: float) -> None:
        self._client, self._id, self._ttl, self._pid = client, lease, ttl, os.getpid()
        self.valid_until = 0.0  # on the clock of time.monotonic
        self._has_ended = client._runtime.Latch()
        self._has_reported_loss = False

    def check(self) -> None:
        """The process may still be paused after this check. Only a fencing token protects against that."""
        if self._pid != os.getpid():
            raise LockLost("the lease belongs to the parent process")
        if self._has_ended.is_set or time.monotonic() >= self.valid_until:
            self._has_reported_loss = True
            raise LockLost("the lease may have expired")

    async def _renew(self, *, deadline: float | None = None) -> bool:
        """Renews the lease now, and returns whether it still exists."""
        sent = time.monotonic()  # the TTL counts from here, because the response may be late
        response = await self._client._exchange("POST", f"/leases/{self._id}", timeout=min(self._ttl / 5, 3),
                                                deadline=deadline)
        if response.status_code == 404:
            self.valid_until = 0
            return False
        self.valid_until, self._has_reported_loss = sent + _checked(response).json()["ttl_s"], False
        return True

    async def _begin(self, sent: float, limit: _Deadline) -> bool:
        """The lease was granted at some time after `sent`. Returns whether it still exists."""
        self.valid_until = sent + self._ttl
        return time.monotonic() < sent + self._ttl / 10 or await self._renew(deadline=limit.left())

    def _start_renewals(self) -> None:
        self._client._connections.get().leases[self._id] = self
        self._client._runtime.spawn(self._keep_alive)

    async def _keep_alive(self) -> None:
        """A lease does not age in an outage. With any other failure, it is lost once its TTL has passed."""
        exists, has_warned = True, False
        try:
            while exists and not await self._has_ended.wait(self._ttl / 10) and self._pid == os.getpid():
                try:
                    exists, has_warned = await self._renew(deadline=self._ttl), False
                except Exception as error:
                    status = error.status if isinstance(error, Error) else 0
                    if isinstance(error, Unavailable) and not _is_refusal(status):
                        continue
                    if not has_warned:
                        _log.warning("cannot renew the lease %s: %r", self._id, error)
                    exists, has_warned = status == 429 or status >= 500 or time.monotonic() < self.valid_until, True
        finally:
            self._has_ended.set()

    async def _release(self, path: str, deadline: float | None, **params: int) -> bool:
        """Returns whether the lease was lost before. If no node responds, the clock decides."""
        if self._pid != os.getpid():
            return False
        client, valid_until, ended = self._client, self.valid_until, time.monotonic()
        self._has_ended.set()
        limit, status = client._deadline(deadline), None
        try:
            if not isinstance(sys.exc_info()[1], asyncio.CancelledError):
                status = await self._delete(path, params, min(self._ttl, client._retry_for), limit.left())
        finally:
            if isinstance(sys.exc_info()[1], asyncio.CancelledError):  # before or during the request
                await client._clean_up(limit, self._delete, path, params, client._retry_for, math.inf)
        if status == 0 and limit.end < math.inf:  # a lease does not age in an outage, so it would outlast that
            with contextlib.suppress(RuntimeError):  # Python is exiting
                client._runtime.spawn(self._delete, path, params, client._retry_for, math.inf)
        was_revoked = status == 404 and time.monotonic() < valid_until
        return was_revoked or (status != 200 and ended >= valid_until)

    async def _delete(self, path: str, params: dict[str, int], retry_for: float, left: float) -> int:
        try:
            response = await self._client._exchange("DELETE", path, params=params, retry_for=retry_for, deadline=left)
            status = response.status_code
        except (Error, OSError):  # such as a missing file of the CA
            status = 0
        self._client._connections.get().leases.pop(self._id, None)  # until now, Client.close would have helped
        return status


class _Lease(_Renewed):
    @property
    def id(self) -> int:
        return self._id

    async def _revoke(self, deadline: float | None) -> None:
        if self._id in self._client._connections.get().leases:
            await self._release(f"/leases/{self._id}", deadline)


class AsyncLease(_Lease, contextlib.AbstractAsyncContextManager["AsyncLease"]):
    renew = _Renewed._renew

    async def wait(self: _Lease, timeout: float | None = None) -> bool:
        """Waits until the lease is lost or closed, and returns whether it is. An outage alone is no loss."""
        return self._pid != os.getpid() or await self._has_ended.wait(timeout)

    async def close(self: _Lease, *, deadline: float | None = None) -> None:
        """Revokes the lease, which deletes its keys."""
        await self._revoke(deadline)

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Lease(_Lease, contextlib.AbstractContextManager["Lease"]):
    renew = _blocking(_Renewed._renew)
    wait = _blocking(AsyncLease.wait)
    close = _blocking(AsyncLease.close)

    def __exit__(self, *_: object) -> None:
        self.close()


class _Lock(_Renewed):
    def __init__(self, client: _Client, path: str, fence: int, lease: int, ttl: float) -> None:
        super().__init__(client, lease, ttl)
        self._path, self.fence, self.lease = path, fence, lease

    def _hold(self) -> None:
        if self._client._is_closed:
            raise Error(_CLOSED)
        self._start_renewals()

    async def _unlock(self, deadline: float | None) -> bool:
        return await self._release(self._path, deadline, lease=self.lease)

    def _report(self, was_lost: bool) -> None:
        if was_lost and not self._has_reported_loss:
            raise LockLost("the lock was lost before the end of its block, so another client may have held it")


class AsyncLock(_Lock):
    renew = _Renewed._renew


class Lock(_Lock):
    renew = _blocking(_Renewed._renew)


class _Acquisition:
    """The requests for one lock. A node that waits is as silent as a failed one. So this hangs up regularly, checks
    the node, and asks again. The idempotency key keeps its place in the queue."""

    def __init__(self, client: _Client, name: str | bytes, ttl: float, wait: float, owner: str | None,
                 deadline: float | None) -> None:
        self._client, self._ttl = client, ttl
        self._path = "/locks/" + _segment(name)
        self._owner = f"{socket.gethostname()} pid {os.getpid()}" if owner is None else owner
        self._limit = _Deadline(max(wait, 0) + client._default_deadline if deadline is None else deadline)
        wait_until = min(time.monotonic() + wait, math.inf if deadline is None else self._limit.last_start)
        self._wait_until = wait_until if wait > 0 else None
        self._key, self._may_have_lease = str(uuid.uuid4()), False

    async def run(self, kind: type[_SomeLock]) -> _SomeLock:
        client = self._client
        try:
            while True:
                sent, token, response = time.monotonic(), client._token, await self._wait()
                has_lost_place = response.status_code == 422 and token != client._token
                if response.status_code != 410 and not has_lost_place:  # 410: the lease has expired
                    granted, self._may_have_lease = _checked(response).json(), True
                    lock = kind(client, self._path, granted["fence"], granted["lease"], self._ttl)
                    if await lock._begin(sent, self._limit):
                        return lock
        except Error as error:
            if self._may_have_lease and client._is_closed:  # the program may be about to exit
                await self._withdraw(math.inf)
            elif self._may_have_lease and isinstance(error, Unavailable) and self._limit.end < math.inf:
                client._runtime.spawn(self._withdraw, math.inf)
            raise
        except (SystemExit, KeyboardInterrupt):  # a signal has interrupted a request
            await self._withdraw(client._timeout)
            raise
        except asyncio.CancelledError:
            await client._clean_up(self._limit, self._withdraw, math.inf)
            raise

    async def _wait(self) -> requests.Response:
        client, limit = self._client, self._limit
        self._key = str(uuid.uuid4())
        while not client._is_closed:
            wait = min(max((self._wait_until or 0) - time.monotonic(), 0.001), 60)
            is_last = wait < _LOCK_POLL_S
            try:
                if is_last:
                    return await self._ask(wait, timeout=wait + client._timeout, deadline=limit.left())
                return await self._ask(wait, timeout=_LOCK_POLL_S, retry_for=1, deadline=limit.left())
            except Unavailable as error:
                self._may_have_lease |= error._may_be_applied
                if is_last:
                    raise
            await client._exchange("GET", "/whoami", deadline=limit.left())  # the wait goes on while any node responds
        raise Error(_CLOSED)

    async def _withdraw(self, deadline: float) -> None:
        """Otherwise, the lock might go to this request after the outage, and block all others for its TTL."""
        with contextlib.suppress(Error):
            lease = _checked(await self._ask(0.001, deadline=deadline)).json()["lease"]
            await self._client._exchange("DELETE", self._path, params={"lease": lease}, deadline=deadline)

    async def _ask(self, wait: float, **options: Any) -> requests.Response:
        params = {"ttl": _duration(self._ttl), "wait": self._wait_until and _duration(wait), "client": self._owner}
        return await self._client._exchange("POST", self._path, params=params, headers={"Idempotency-Key": self._key},
                                            **options)

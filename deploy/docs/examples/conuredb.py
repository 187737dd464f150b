"""A client for ConureDB. It needs Python 3.10 and requests. deploy/docs/clients.md is its manual.

Keys and values are strings, stored as UTF-8. Other bytes appear as lone surrogates ("surrogateescape"), so they
survive a round trip. Times are in seconds. Threads may share a Client.

SPDX-License-Identifier: MIT
"""
import base64
import contextlib
import itertools
import json
import logging
import math
import os
import random
import re
import threading
import time
import urllib.parse
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import requests

__all__ = ["Cache", "Client", "Conflict", "Entry", "Error", "Lock", "LockLost", "TxnResult", "Unavailable", "to_bytes"]

Changes = dict[str, str | None]  # None: the key was deleted
_HEARTBEAT_S = 2  # of an idle watch; after two missed ones, the node has failed
_LOCK_POLL_S = 6  # a waiter then checks its node; longer than a node takes to reject a write
_DEDUPLICATED = re.compile(r"/(kv|txn|leases|locks)\b")  # the routes that honour an idempotency key
_REFUSALS = 401, 403, 422, 429, 507  # they say nothing about an earlier attempt
_CLOSED = "the client is closed"
_BAD_TLS = re.compile("CERTIFICATE|WRONG_VERSION|UNKNOWN_CA|doesn't match")


class Error(RuntimeError):
    def __init__(self, detail: str, status: int = 0) -> None:
        super().__init__(detail)
        self.status = status  # of the HTTP response, or 0


class Conflict(Error):
    """A condition does not hold, or another client has the lock. Nothing was changed."""


class Unavailable(Error):
    """No node has responded in time. A write may or may not be applied."""


class LockLost(Error):
    """The lease may have expired, so another client may hold its lock."""


class Entry(NamedTuple):
    key: str
    value: str
    revision: int


class TxnResult(NamedTuple):
    succeeded: bool
    revision: int
    entries: list[Entry | None]  # one for each get of the branch that was taken


def to_bytes(text: str | bytes) -> bytes:
    return text if isinstance(text, bytes) else text.encode(errors="surrogateescape")


def _text(fields: dict[str, Any], name: str) -> str:
    return fields[name] if name in fields else base64.b64decode(fields[f"{name}_base64"]).decode(
        errors="surrogateescape")


def _entry(fields: dict[str, Any]) -> Entry:
    return Entry(_text(fields, "key"), _text(fields, "value"), fields["revision"])


def _encoded(fields: Mapping[str, Any]) -> dict[str, Any]:
    """A compare or an operation of a transaction, as JSON can carry it."""
    return dict((f"{name}_base64", base64.b64encode(to_bytes(value)).decode()) if name in ("key", "value")
                else (name, _encoded(value) if isinstance(value, Mapping) else value) for name, value in fields.items())


def _duration(seconds: float | None) -> str | None:
    return None if seconds is None else f"{math.ceil(seconds * 1000)}ms"


def _condition(revision: int | None) -> dict[str, str]:
    return {} if revision is None else {"If-Match": f'"{revision}"'} if revision else {"If-None-Match": "*"}


def _problem(response: requests.Response) -> dict[str, Any]:
    is_ours = response.headers.get("Content-Type") == "application/problem+json" and response.content
    return response.json() if is_ours else {}


def _checked(response: requests.Response) -> requests.Response:
    if (status := response.status_code) != 200:
        kind = Conflict if status in (409, 412) else Error
        raise kind(f"{status}: {_problem(response).get('detail') or response.text[:200]}", status)
    return response


class Client(contextlib.AbstractContextManager["Client"]):
    def __init__(self, servers: str | Iterable[str] | None = None, *, token: str | None = None, ca: str | None = None,
                 cert: tuple[str, str] | None = None, timeout: float = 3, retry_for: float = 120) -> None:
        servers = os.environ.get("CONURE_SERVERS", "http://localhost:8081") if servers is None else servers
        self._servers = [url.strip().rstrip("/")
                         for url in (servers.split(",") if isinstance(servers, str) else servers)]
        if not self._servers or not all(re.match(r"https?://[^/\s]", url) for url in self._servers):
            raise ValueError(f"each server must be a URL such as https://10.0.0.1:8081, but they are {self._servers}")
        if retry_for > 300:
            raise ValueError("retry_for must be at most 300 s, because an idempotency key is forgotten later")
        self._token = (os.environ.get("CONURE_TOKEN", "") if token is None else token).strip()
        self._tls: dict[str, Any] = {"verify": ca or True, "cert": cert}  # the environment overrides a session's
        self._timeout, self._retry_for = timeout, retry_for
        self._rotation = itertools.cycle(self._servers)
        self._server, self._is_closed = next(self._rotation), False
        self._connect()

    def close(self) -> None:
        """Ends the client's caches, watches, retries and waits for locks, within seconds."""
        self._is_closed = True
        self._session.close()

    def __exit__(self, *_: object) -> None:
        self.close()

    # ---- keys ----

    def get(self, key: str) -> Entry | None:
        return _entry(fields) if (fields := self._read(key)) else None

    def put(self, key: str, value: str | bytes, *, ttl: float | None = None, lease: int | None = None,
            if_revision: int | None = None) -> int:
        """Returns the new revision. Without `ttl` or `lease`, the key is permanent. Revision 0 is a missing key."""
        response = self.request("PUT", "/kv", headers=_condition(if_revision), data=to_bytes(value),
                                params={"key": to_bytes(key), "ttl": _duration(ttl), "lease": lease})
        if lease and response.status_code == 404:
            raise LockLost(_problem(response).get("detail", "no such lease"), 404)
        return int(_checked(response).headers["X-Conure-Revision"])

    def delete(self, key: str, *, if_revision: int | None = None) -> None:
        _checked(self.request("DELETE", "/kv", headers=_condition(if_revision), params={"key": to_bytes(key)}))

    def scan(self, prefix: str, *, after: str | None = None, limit: int | None = None) -> list[Entry]:
        """The keys in order, all at one revision."""
        return [*map(_entry, self._range(prefix=to_bytes(prefix), after=after and to_bytes(after), limit=limit))]

    def txn(self, compares: Sequence[Mapping[str, Any]] = (), then: Sequence[Mapping[str, Any]] = (),
            otherwise: Sequence[Mapping[str, Any]] = ()) -> TxnResult:
        """The elements are those of POST /txn, such as {"key": K, "revision": N} and {"delete": {"key": K}}."""
        lists = {"if": compares, "then": then, "else": otherwise}
        only_reads = all("get" in step for step in (*then, *otherwise))  # so its result need not be remembered
        result = _checked(self.request("POST", "/txn", headers={"Idempotency-Key": None} if only_reads else {},
                                       json={name: [*map(_encoded, items)] for name, items in lists.items()})).json()
        entries = [_entry(get) if get["exists"] else None for step in result["results"] if (get := step.get("get"))]
        return TxnResult(result["succeeded"], result["revision"], entries)

    def update(self, key: str, change: Callable[[str | None], str | None], *, ttl: float | None = None) -> str | None:
        """Stores change(value) exactly once, and returns it. `change` runs again after a conflict. None stands for a
        missing key, in both directions. Without `ttl`, the key keeps its expiry."""
        deadline, pause = time.monotonic() + self._retry_for, 0.005
        while True:
            old = self._read(key) or {"revision": 0}
            value = change(_text(old, "value") if old["revision"] else None)
            try:
                if value is not None and ttl is None and "lease" in old:
                    self._put_with_same_expiry(key, value, old["lease"], old["revision"])
                elif value is not None:
                    self.put(key, value, ttl=ttl, if_revision=old["revision"])
                elif old["revision"]:
                    self.delete(key, if_revision=old["revision"])
                return value
            except Conflict:
                if time.monotonic() > deadline:
                    raise
            time.sleep(random.uniform(0, pause := min(2 * pause, 0.5)))

    def _put_with_same_expiry(self, key: str, value: str, lease: int, revision: int) -> None:
        try:
            self.put(key, value, lease=lease, if_revision=revision)
        except LockLost:  # or it is the private lease of a key with a TTL, which no write can name
            response = self.request("GET", f"/leases/{lease}")
            remaining = 0 if response.status_code == 404 else _checked(response).json()["remaining_s"]
            if remaining < 1:  # the shortest TTL, with which frequent updates would keep the key forever
                raise Conflict("the key is about to expire") from None
            self.put(key, value, ttl=remaining, if_revision=revision)

    def _read(self, key: str) -> dict[str, Any] | None:
        """A range also shows the lease, and a 404 from a wrong URL does not look like a missing key."""
        return next(iter(self._range(start=to_bytes(key), end=to_bytes(key + "\0"), leases=True)), None)

    def _range(self, **params: Any) -> list[dict[str, Any]]:
        *keys, summary = map(json.loads, _checked(self.request("GET", "/kv", params=params)).content.splitlines())
        if "count" not in summary:
            raise Unavailable(f"the scan was cut short: {summary.get('detail')}")
        return keys

    # ---- watches ----

    def cache(self, prefix: str, on_change: Callable[["Cache"], object] = lambda _: None) -> "Cache":
        """Waits for the keys under the prefix. A thread then keeps them current, and calls `on_change`."""
        return Cache(self.watch(prefix), on_change)

    def watch(self, prefix: str) -> Iterator[Changes]:
        """Yields all keys under the prefix, and then the changes of each revision. An outage only delays them. If the
        history has lost some, it yields all keys again, and those that were deleted."""
        keys: set[str] = set()
        last_id, has_begun = "0", False
        while not self._is_closed:
            changes: Changes = {}
            try:
                for event in self._events(prefix, last_id):
                    if (kind := event.get("event")) == "reset":
                        changes, last_id = dict.fromkeys(keys), "0"
                        continue
                    if kind in ("put", "delete"):
                        fields = json.loads(event["data"])
                        changes[_text(fields, "key")] = _text(fields, "value") if kind == "put" else None
                    if event.get("id", "").isdigit():  # an id such as 12.3 is inside a transaction
                        for key, value in changes.items():
                            (keys.discard if value is None else keys.add)(key)
                        if changes or not has_begun:
                            yield changes
                        changes, last_id, has_begun = {}, event["id"], True
            except (Unavailable, requests.RequestException) as error:
                if isinstance(error, Unavailable) and not has_begun:
                    raise
                logging.getLogger("conuredb").warning("resuming after: %s", error)
            time.sleep(random.uniform(0.1, 0.3))
        raise Error(_CLOSED)

    def _events(self, prefix: str, last_id: str) -> Iterator[dict[str, str]]:
        """The lines are split as bytes, because text would also be split at U+2028."""
        response = self.request("GET", "/watch", params={"prefix": to_bytes(prefix), "initial": True}, stream=True,
                                headers={"Last-Event-ID": last_id, "X-Conure-Heartbeat": str(_HEARTBEAT_S)},
                                timeout=max(self._timeout, 2 * _HEARTBEAT_S))
        event = {}
        with _checked(response), contextlib.ExitStack() as at_end:
            at_end.callback(self._leave, self._server)
            for line in itertools.takewhile(lambda _: not self._is_closed, response.iter_lines(1 << 20)):
                name, _, value = line.decode(errors="replace").partition(": ")
                event[name] = value
                if not line:
                    yield event
                    event = {}

    # ---- locks ----

    @contextlib.contextmanager
    def lock(self, name: str, *, ttl: float = 30, wait: float = math.inf) -> Iterator["Lock"]:
        """Waits for the lock, renews its lease in a thread, and releases it at the end of the block."""
        path = "/locks/" + urllib.parse.quote(to_bytes(name), safe="")
        lock = self._acquire(path, ttl, time.monotonic() + wait)
        try:
            if self._is_closed:
                raise Error(_CLOSED)
            threading.Thread(target=lock._keep_alive, daemon=True).start()
            yield lock
        finally:
            lock._has_ended.set()
            with contextlib.suppress(Error):  # then the lease expires
                self.request("DELETE", path, params={"lease": lock.lease}, retry_for=min(ttl, self._retry_for))

    def _acquire(self, path: str, ttl: float, deadline: float) -> "Lock":
        """A node that waits is as silent as a failed one. So this hangs up regularly, finds a node that responds, and
        asks again. The idempotency key keeps its place in the queue."""
        key = str(uuid.uuid4())
        while not self._is_closed:
            wait = min(max(deadline - time.monotonic(), 0.001), 60)
            is_last = wait < _LOCK_POLL_S
            try:
                response = self.request("POST", path, params={"ttl": _duration(ttl), "wait": _duration(wait)},
                                        headers={"Idempotency-Key": key}, retry_for=None if is_last else 1,
                                        timeout=wait + self._timeout if is_last else _LOCK_POLL_S)
            except Unavailable:
                if is_last:
                    raise
                self.request("GET", "/whoami")
                continue
            if response.status_code != 410:
                granted = _checked(response).json()
                lock = Lock(self, granted["fence"], granted["lease"], ttl)
                if lock._renew():  # an unknown part of the TTL has passed while waiting
                    return lock
            key = str(uuid.uuid4())  # the lease has expired
        raise Error(_CLOSED)

    # ---- requests ----

    def request(self, method: str, path: str, *, headers: Mapping[str, str | None] | None = None,
                timeout: float | None = None, retry_for: float | None = None, **options: Any) -> requests.Response:
        """Any request of the HTTP API, with the options of requests. Returns the first response that is final."""
        headers = {"Idempotency-Key": None if method == "GET" else str(uuid.uuid4()), **(headers or {})}
        may_repeat = method in ("GET", "HEAD") or _DEDUPLICATED.match(path)
        timeout, deadline = timeout or self._timeout, time.monotonic() + (retry_for or self._retry_for)
        misconfigured: set[str] = set()
        is_unknown = False  # whether an earlier attempt was applied
        for attempt in itertools.count(1):
            server = self._server
            try:
                response = self._send(method, server + path, timeout, headers=headers, **options)
                status = response.status_code
                leader = response.headers.get("Location") or _problem(response).get("leader_url") or ""
                if status not in (307, 408, 502, 503, 504) and not (status == 409 and leader):
                    if is_unknown and method != "GET" and status in _REFUSALS:
                        raise Unavailable(f"the outcome is unknown, and the retry was refused: {response.text}", status)
                    return response
                reason, is_unknown = f"{status}: {response.text[:200].strip()}", is_unknown or status in (502, 504)
                if status in (307, 409) and not self._follow(server, leader):
                    reason = f"it redirects to {leader}, which is not a member"
                    misconfigured.add(server)
            except requests.RequestException as error:
                if isinstance(error, ValueError):  # the request itself is invalid
                    raise
                reason = str(error)
                is_unknown |= not re.search("NewConnection|ConnectTimeout", reason)
                if "timed out" in reason:
                    timeout *= 1.3  # perhaps the link is slow
                if isinstance(error, requests.exceptions.SSLError) and _BAD_TLS.search(reason):
                    reason = f"TLS has failed; does `ca` or REQUESTS_CA_BUNDLE name their CA? {reason}"
                    misconfigured.add(server)
            if len(misconfigured) > len(self._servers) / 2:  # a single one is only a failed node
                raise Error(f"cannot use the nodes: {server}: {reason}")
            self._leave(server)
            if attempt > len(self._servers):
                time.sleep(random.uniform(0.1, 0.3))
            if is_unknown and not may_repeat or time.monotonic() > deadline or self._is_closed:
                break
        raise Unavailable(f"{server}: {reason}")

    def _send(self, method: str, url: str, timeout: float, **options: Any) -> requests.Response:
        if self._pid != os.getpid():  # after a fork, the connections are the parent's
            self._connect()
        return self._session.request(method, url, timeout=timeout, allow_redirects=False, auth=self._authorize,
                                     **self._tls | options)

    def _connect(self) -> None:
        session = requests.Session()
        for scheme in "http://", "https://":
            session.mount(scheme, requests.adapters.HTTPAdapter(pool_connections=32, pool_maxsize=256))
        self._session, self._pid = session, os.getpid()

    def _authorize(self, request: requests.PreparedRequest) -> requests.PreparedRequest:
        """A plain header would lose against ~/.netrc."""
        if self._token:
            request.headers["Authorization"] = f"Bearer {self._token}"
        return request

    def _follow(self, server: str, location: str) -> bool:
        """Goes to the leader only if it is one of the servers, or a member with the same scheme."""
        leader = "/".join(location.split("/")[:3])
        if leader not in self._servers:
            config = self._send("GET", server + "/raft/config", self._timeout)
            members = config.json()["servers"] if config.status_code == 200 else []
            if leader not in (each["http_url"] for each in members) or leader.split(":")[0] != server.split(":")[0]:
                return False
        self._server = leader
        return True

    def _leave(self, server: str) -> None:
        """If several threads name the same failed server, they skip only that one."""
        for _ in self._servers:
            if self._server == server:
                self._server = next(self._rotation)


class Cache:
    """During an outage, it has the last state. If it can no longer follow, each read raises an Error."""

    def __init__(self, watch: Iterator[Changes], on_change: Callable[["Cache"], object]) -> None:
        self._values = {key: value for key, value in next(watch).items() if value is not None}
        self._mutex, self._reason = threading.Lock(), "the process has forked"
        self._thread = threading.Thread(target=self._follow, args=[watch, on_change], daemon=True)
        self._thread.start()

    def get(self, key: str) -> str | None:
        with self._checked_mutex():
            return self._values.get(key)

    def snapshot(self) -> dict[str, str]:
        """A copy of all keys at one revision."""
        with self._checked_mutex():
            return dict(self._values)

    def _checked_mutex(self) -> threading.Lock:
        if not self._thread.is_alive():
            raise Error(f"the cache has stopped: {self._reason}")
        return self._mutex

    def _follow(self, watch: Iterator[Changes], on_change: Callable[["Cache"], object]) -> None:
        try:
            while True:
                on_change(self)
                changes = next(watch)
                with self._mutex:
                    for key, value in changes.items():
                        if value is None:
                            self._values.pop(key, None)
                        else:
                            self._values[key] = value
        except Exception as error:
            self._reason = repr(error)
            if str(error) != _CLOSED:
                logging.getLogger("conuredb").exception("the cache has stopped")


class Lock:
    def __init__(self, client: Client, fence: int, lease: int, ttl: float) -> None:
        self.fence, self.lease = fence, lease
        self._client, self._ttl, self._valid_until, self._has_ended = client, ttl, 0.0, threading.Event()

    def check(self) -> None:
        """The process may still be paused after this check. Only the fencing token protects against that."""
        if self._has_ended.is_set() or time.monotonic() >= self._valid_until:
            raise LockLost("the lease may have expired")

    def _renew(self) -> bool:
        """The TTL counts from before the request, because the response may be late."""
        sent = time.monotonic()
        response = self._client.request("POST", f"/leases/{self.lease}", timeout=min(self._ttl / 5, 3))
        self._valid_until = 0 if response.status_code == 404 else sent + _checked(response).json()["ttl_s"]
        return self._valid_until > 0

    def _keep_alive(self) -> None:
        while not self._has_ended.wait(self._ttl / 10):
            with contextlib.suppress(Error):  # `check` fails if that lasts
                if not self._renew():
                    return

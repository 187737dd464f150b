"""What programs import from the examples of release 0.7. A new program needs only conuredb.py."""
import contextlib
import json
import sys
from collections.abc import Iterator
from typing import Any

import requests

import conuredb
from cluster import call, configured, db

HEARTBEAT_S, SILENCE_S = 2, 4


class HTTPError(conuredb.Error, requests.HTTPError):
    """A program catches one of the two bases."""


@contextlib.contextmanager
def http_errors() -> Iterator[None]:
    """Also applies the settings of cluster.py."""
    configured()
    try:
        yield
    except conuredb.Error as error:
        if type(error) is not conuredb.Error or not error.status:
            raise
        both, response = HTTPError(str(error), error.status), requests.Response()
        response.status_code, response._content = error.status, json.dumps({"detail": str(error)}).encode()
        both.response = response
        raise both from error


def changed(config: dict[str, str], changes: list[dict[str, Any]]) -> dict[str, str]:
    merged = config | {change["key"]: change.get("value") for change in changes if "key" in change}
    return {key: value for key, value in merged.items() if value is not None}


def events(response: requests.Response) -> Iterator[dict[str, str]]:
    return conuredb._events(response.iter_content(None))


def load(prefix: str) -> tuple[dict[str, str], str]:
    response = call("GET", "/kv", params={"prefix": prefix})
    response.raise_for_status()
    lines = [*map(json.loads, response.content.splitlines())]
    if not lines or "count" not in lines[-1]:
        raise conuredb.Unavailable("the list is truncated")
    return changed({}, lines), str(lines[-1]["revision"])


def lock_ttl() -> float:
    """A program may assign it after the import."""
    return getattr(sys.modules.get("lock"), "TTL_S", 30)


class Lock(conuredb.Lock):
    def __init__(self, fence: int, lease: int) -> None:
        super().__init__(db, fence, lease, lock_ttl())


def acquire(path: str) -> conuredb.Lock:
    """The caller renews and releases the lock."""
    with http_errors():
        return conuredb._Acquisition(db, path, lock_ttl(), "", float("inf"), db._deadline(None)).run()


@contextlib.contextmanager
def locked(name: str, **options: Any) -> Iterator[conuredb.Lock]:
    options.setdefault("ttl", lock_ttl())
    with contextlib.ExitStack() as at_end:
        with http_errors():
            lock = at_end.enter_context(db.lock(name, **options))
        yield lock

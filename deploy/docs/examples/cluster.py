"""The client that the examples share. CONURE_SERVERS lists the URLs of the nodes, and CONURE_TOKEN is optional."""
from typing import Any

import requests

from conuredb import Client, Unavailable

db = Client()

# The rest is for programs that were written for earlier releases.

__all__ = ["CONNECT_S", "RETRY_S", "SERVERS", "TOKEN", "Unavailable", "call", "db", "should_retry", "use_next_server"]

SERVERS, TOKEN, RETRY_S, CONNECT_S = db._servers, db._token or None, 120, 10
use_next_server = db.use_next_server


def should_retry(response: requests.Response) -> bool:
    return response.status_code in (503, 504) or (response.status_code == 409 and "leader" in response.json())


def call(method: str, path: str, headers: dict[str, str] | None = None, timeout: float = 10,
         **options: Any) -> requests.Response:
    return db.request(method, path, headers=headers, timeout=timeout, **options)

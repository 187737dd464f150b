"""The client that the examples share. CONURE_SERVERS lists the URLs of the nodes, and CONURE_TOKEN is optional."""
from typing import Any

import requests

from conuredb import Client, Unavailable

__all__ = ["Unavailable", "call", "db"]

db = Client()


def call(method: str, path: str, headers: dict[str, str] | None = None, timeout: float = 10,
         **options: Any) -> requests.Response:
    return db.request(method, path, headers=headers, timeout=timeout, **options)

"""The client that the examples share. CONURE_SERVERS lists the URLs of the nodes, and CONURE_TOKEN is optional."""
from typing import Any

import requests

from conuredb import Client
from conuredb import Unavailable as Unavailable  # noqa: F401

db = Client()

# The rest is for programs that were written for earlier releases.

SERVERS, TOKEN, RETRY_S, CONNECT_S = list(db._servers), db._token or None, 120, 10
_settings = list(SERVERS), TOKEN, RETRY_S


def configured() -> Client:
    """A program may assign the settings above after the import."""
    global _settings
    if _settings != (SERVERS, TOKEN, RETRY_S):
        Client.__init__(db, SERVERS, token=TOKEN or "", retry_for=min(RETRY_S, 300))
        _settings = list(SERVERS), TOKEN, RETRY_S
    return db


def use_next_server(failed: str | None = None) -> None:
    configured().use_next_server(failed)


def should_retry(response: requests.Response) -> bool:
    return response.status_code in (503, 504) or (response.status_code == 409 and "leader" in response.json())


def call(method: str, path: str, headers: dict[str, str] | None = None, timeout: float = 10,
         **options: Any) -> requests.Response:
    return configured().request(method, path, headers=headers, timeout=timeout, **options)

"""Sends requests to a cluster, and retries them safely through failovers.

CONURE_SERVERS lists the URLs of the nodes, separated by commas. CONURE_TOKEN is optional.
"""
# mypy: disable-error-code="import"
import os
import time
import uuid
from typing import Any

import requests

SERVERS = os.environ.get("CONURE_SERVERS", "http://localhost:8081").split(",")
TOKEN = os.environ.get("CONURE_TOKEN")
RETRY_S = 120  # less than the ten minutes for which an idempotency key is remembered
CONNECT_S = 10  # also if the response may take longer

current = 0  # the index of the server in use


class Unavailable(Exception):
    """No node has answered in time. A write may or may not have been applied."""


def use_next_server(failed: str | None = None) -> None:
    """If several threads name the same failed server, they skip only that one."""
    global current
    if failed in (None, SERVERS[current]):
        current = (current + 1) % len(SERVERS)


def should_retry(response: requests.Response) -> bool:
    is_follower = response.status_code == 409 and "leader" in response.json()  # with follower_mode: conflict
    return is_follower or response.status_code in (503, 504)


def call(method: str, path: str, headers: dict[str, str] | None = None, timeout: float = 10,
         **options: Any) -> requests.Response:
    """All attempts have the same idempotency key, so a write is applied at most once. Do not stream the body."""
    headers = {"Idempotency-Key": str(uuid.uuid4()), **(headers or {})}
    if TOKEN:
        headers["Authorization"] = f"Bearer {TOKEN}"
    deadline, untrusted = time.monotonic() + RETRY_S, set()
    while True:
        server = SERVERS[current]
        try:
            response = requests.request(method, server + path, headers=headers,
                                        timeout=(min(timeout, CONNECT_S), timeout), **options)
            if not should_retry(response):
                return response
            reason = response.text
        except requests.RequestException as error:
            reason = str(error)
            if "CERTIFICATE_VERIFY_FAILED" in reason:
                untrusted.add(server)
        if len(untrusted) > len(SERVERS) / 2:  # a single bad certificate is only a failed node
            raise RuntimeError(f"cannot verify the nodes; does REQUESTS_CA_BUNDLE name their CA? {reason}")
        if time.monotonic() > deadline:
            raise Unavailable(reason)
        use_next_server(server)
        time.sleep(0.2)

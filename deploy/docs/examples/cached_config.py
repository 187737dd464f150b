"""Keeps a copy of the keys under a prefix, and prints it after each change.

usage: cached_config.py PREFIX
"""
# mypy: disable-error-code="import"
import json
import sys
import time
from collections.abc import Iterator
from typing import Any

import requests

from cluster import Unavailable, call, use_next_server

Config = dict[str, str]
HEARTBEAT_S, SILENCE_S = 2, 4  # an idle watch gets heartbeats, so a longer silence means that the node has failed


def changed(config: Config, changes: list[dict[str, Any]]) -> Config:
    """Returns a copy, so other threads can read the old one. Keys and values that are not UTF-8 are omitted."""
    merged = config | {change["key"]: change.get("value") for change in changes if "key" in change}
    return {key: value for key, value in merged.items() if value is not None}


def events(response: requests.Response) -> Iterator[dict[str, str]]:
    """Parses server-sent events. The lines are split as bytes, because text would also be split at U+2028."""
    event: dict[str, str] = {}
    for line in response.iter_lines(chunk_size=None):
        if line:
            name, _, value = line.decode(errors="replace").partition(": ")
            event[name] = value
        else:
            yield event
            event = {}


def follow(prefix: str) -> Iterator[Config]:
    """Yields the current state, and then that of each later revision. An outage only delays the next one."""
    config: Config = {}
    last_id, query = "0", {"prefix": prefix, "initial": True}
    while True:
        try:
            headers = {"Last-Event-ID": last_id, "X-Conure-Heartbeat": str(HEARTBEAT_S)}
            with call("GET", "/watch", headers, SILENCE_S, params=query, stream=True) as response:
                response.raise_for_status()
                changes = []
                for event in events(response):
                    kind = event.get("event")
                    if kind == "reset":
                        config = {}
                    elif kind in ("put", "delete"):
                        changes.append(json.loads(event["data"]))
                    if event.get("id", "").isdigit():  # an id such as 12.3 is inside a transaction
                        last_id = event["id"]
                        if changes or kind == "synced":
                            config, changes = changed(config, changes), []
                            yield config
        except (Unavailable, requests.ConnectionError, requests.exceptions.ChunkedEncodingError) as error:
            print(f"resuming after: {error}", file=sys.stderr)
        use_next_server()
        time.sleep(0.2)


if __name__ == "__main__":
    for state in follow(sys.argv[1]):
        print(json.dumps(state), flush=True)

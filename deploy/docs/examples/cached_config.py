"""Keeps a copy of the keys under a prefix, and prints it after each change.

usage: cached_config.py PREFIX
"""
import json
import re
import sys
from collections.abc import Iterator

from cluster import Unavailable, call, db, use_next_server  # noqa: F401
from former_names import HEARTBEAT_S, SILENCE_S, changed, events, http_errors, load  # noqa: F401

Config = dict[str, str]


def follow(prefix: str) -> Iterator[Config]:
    """Yields the current state, and then that of each revision. Keys and values that are not UTF-8 are omitted."""
    config: Config = {}
    with http_errors(), db.watch(prefix) as watch:
        for changes in watch:
            config = {key: value for key, value in (config | changes).items()
                      if value is not None and not re.search("[\udc80-\udcff]", key + value)}
            yield config


if __name__ == "__main__":
    for state in follow(sys.argv[1]):
        print(json.dumps(state), flush=True)

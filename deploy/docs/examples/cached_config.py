"""Keeps a copy of the keys under a prefix, and prints it after each change.

usage: cached_config.py PREFIX
"""
import json
import sys

import conuredb

config: dict[str, str] = {}
for changes in conuredb.Client().watch(sys.argv[1]):
    config = {key: value for key, value in (config | changes).items() if value is not None}
    print(json.dumps(config), flush=True)

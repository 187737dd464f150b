"""Increments a counter COUNT times, and prints each new value.

usage: compare_and_swap.py KEY COUNT
"""
import sys

import conuredb

db = conuredb.Client()
for _ in range(int(sys.argv[2])):
    print(db.update(sys.argv[1], lambda old: str(int(old or 0) + 1)), flush=True)

"""Allows each user two requests an hour.

usage: rate_limit.py USER
"""
import sys

import conuredb

LIMIT, WINDOW_S = 2, 60 * 60
db = conuredb.Client()


def is_allowed(user: str) -> bool:
    return db.increment(f"limits/{user}", ttl=WINDOW_S) <= LIMIT


if __name__ == "__main__":
    print("allowed" if is_allowed(sys.argv[1]) else "too many requests")

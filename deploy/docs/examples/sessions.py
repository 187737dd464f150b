"""Sessions that end at the logout, or after 30 minutes without a visit.

usage: sessions.py login USER | visit ID | logout ID
"""
import secrets
import sys

import conuredb

IDLE_S = 30 * 60
db = conuredb.Client()


def login(user: str) -> str:
    session = secrets.token_hex(16)
    db.put(f"sessions/{session}", user, ttl=IDLE_S)
    return session


def visit(session: str) -> str | None:
    entry = db.get(f"sessions/{session}")
    return entry.value if entry and db.renew(entry.key) else None


def logout(session: str) -> None:
    db.delete(f"sessions/{session}")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["login", user]:
            print(login(user))
        case ["visit", session]:
            print(visit(session) or "not logged in")
        case ["logout", session]:
            logout(session)
        case _:
            sys.exit(__doc__)

"""Fails a test if one of its nodes has reached a limit that the test does not expect. README.md has the rule.

The check reads logs, because a restart or a kill resets conure_limit_reached_total. One statement of a front end
increases that counter and logs the limit, and the first line for each limit is never suppressed.
"""
import atexit
import contextlib
import os
import re
import sys

from support.lib.timing import enforces_bounds

LINE = re.compile(r".*\bevent=limit_reached .*?\blimit=(\w+) .*")
SLOWNESS = {"read_time", "write_time", "backlog"}  # also in ../harness/limit_check.c
PENDING = []  # each LimitCheck that follows a log


class LimitCheck:
    """Keeps the log of one node open, so a test may delete the file or its folder."""

    def __init__(self, name, expected=()):
        self.name, self.expected, self.reached, self.log = name, set(expected), {}, None

    def follow(self, path):
        """Continues at the end of this file, which is created if necessary."""
        self.read()
        self.log = open(path, "a+", errors="replace")
        PENDING.append(self)

    def read(self):
        if not self.log:
            return
        PENDING.remove(self)
        with self.log:
            for line in self.log:
                if found := "limit_reached" in line and LINE.match(line):
                    self.reached.setdefault(found[1], f"{self.log.name}: {found[0]}")
        self.log = None

    def finish(self):
        """Returns a message for each unexpected limit."""
        self.read()
        reached, self.reached = self.reached, {}
        allowed = self.expected | (set() if enforces_bounds() else SLOWNESS)
        return [f"{self.name} has reached the limit {limit}, which the test does not expect:\n{line}\n"
                f'If the test provokes this limit on purpose, call expect_limits("{limit}") on the node or its cluster.'
                for limit, line in reached.items() if limit not in allowed]


def check_limits(checks=PENDING):
    """Ends these checks, by default those of all nodes."""
    if messages := [message for check in list(checks) for message in check.finish()]:
        raise AssertionError("\n".join(messages))


def check_at_exit(owner=os.getpid()):
    """For nodes that were never closed. An exception in an exit handler would not change the exit code."""
    try:
        check_limits(PENDING if os.getpid() == owner else [])
    except AssertionError as error:
        with contextlib.suppress(OSError):
            sys.stdout.flush()
        print(error, file=sys.stderr, flush=True)
        os._exit(1)


atexit.register(check_at_exit)

"""Runs `conure-launch restore --follow`, and holds it in one of its steps.

The command prints a line before each step. Its output is a pipe that holds only one line, so it cannot begin the next
step until the test has taken this line out. tee(2) shows the line without taking it.
"""
import ctypes
import fcntl
import os
import re
import select
import subprocess
import time

from support.lib import timing
from support.lib.process import Process

MOVED, UNCHANGED, ETCD_IS_DOWN, NODES_ARE_DOWN = 0, 1, 3, 4  # exit codes
STEPS = {"check": "Checking etcd", "load": "Loading a snapshot", "follow": "Following etcd", "ready": "Ready:",
         "compare": "Comparing the copy", "hint": "If this command is killed", "fence": "Fencing etcd",
         "drain": "Draining to", "leases": "Reconciling the leases", "verify": "Verifying", "commit": "Committing",
         "stop": "Stopping etcd", "confirm": "Confirming that", "start": "Starting ConureDB", "vote": "Waiting until"}
LINE_BYTES = 4096
LIBC = ctypes.CDLL(None)


class Command(Process):
    """`meanwhile` is called again and again while the test waits for the command."""

    def __init__(self, *words, meanwhile, **options):
        super().__init__("move", *words, **options)
        self.meanwhile, self.pipe = meanwhile, None

    def start(self):
        self.pipe, end = os.pipe2(os.O_DIRECT | os.O_CLOEXEC)  # each write takes a buffer of its own
        fcntl.fcntl(end, fcntl.F_SETPIPE_SZ, LINE_BYTES)
        self.spawn(stdout=end, stdin=subprocess.PIPE)
        os.close(end)
        return self

    def close(self):
        self.kill()
        self.child.stdin.close()
        os.close(self.pipe)
        super().close()

    def type(self, line):
        os.write(self.child.stdin.fileno(), f"{line}\n".encode())

    def has_line(self, until):
        while True:
            self.meanwhile()
            if select.select([self.pipe], [], [], timing.POLL_S)[0]:
                return True
            if time.monotonic() > until:
                return False

    def peek(self):
        """The next line. It is empty when the command and all its children have ended."""
        assert self.has_line(time.monotonic() + timing.PATIENCE_S), "the command hangs"
        copy, end = os.pipe()
        LIBC.tee(self.pipe, end, ctypes.c_size_t(LINE_BYTES), 0)
        os.close(end)
        with open(copy) as file:
            return file.read()

    def take(self):
        with open(self.log, "ab") as log:
            log.write(os.read(self.pipe, LINE_BYTES))

    def hold_at(self, step):
        """Returns when the step has begun. The next one does not begin until the next call."""
        while not (line := self.peek()).startswith(STEPS[step]):
            assert line, f"the command has ended before the step {step}"
            self.take()

    def has_begun(self, step):
        return STEPS[step] in self.output() + (self.peek() if self.has_line(0) else "")

    def run_for(self, seconds):
        """Returns earlier if the command ends."""
        until = time.monotonic() + seconds
        while time.monotonic() < until and self.has_line(until) and self.peek():
            self.take()

    def finish(self):
        """Returns the exit code."""
        self.run_for(timing.PATIENCE_S)
        assert self.has_line(0) and not self.peek(), "the command does not end"
        return self.child.wait()

    def last(self, pattern):
        """The group in the last match of the output, or None."""
        return [None, *re.findall(pattern, self.output(), re.MULTILINE)][-1]

    def undo_command(self):
        return self.last(r"(?:lift the fence with|Start its members, and run): (.*)$")

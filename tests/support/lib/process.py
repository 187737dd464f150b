"""Programs that run in the background of a test, and their logs."""
import atexit
import contextlib
import os
import pathlib
import select
import shutil
import signal
import subprocess
import sys
import tempfile

from support.lib.limit_check import LimitCheck, check_limits
from support.lib.timing import wait_for

LOG_LINES = 40
STOP_S = 60  # after SIGTERM
OPEN = []  # each Process from its first start until it is closed


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


@contextlib.contextmanager
def frozen(*pids):
    send(pids, signal.SIGSTOP)
    try:
        yield
    finally:
        send(pids, signal.SIGCONT)


def with_descendants(pid):
    """The name of the program for each pid, parents first."""
    try:
        found = {pid: pathlib.Path(f"/proc/{pid}/comm").read_text().strip()}
        children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    except OSError:
        return {}
    for child in children:
        found |= with_descendants(int(child))
    return found


def cpu_s_of(pid):
    """CPU time of the threads of a process. It is exact to a nanosecond; /proc/PID/stat has steps of 10 ms."""
    return sum(int(path.read_text().split()[0]) for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def print_logs(processes):
    for process in processes:
        lines = process.output().splitlines()[-LOG_LINES:]
        print(f"\n---- {process.log}:", *lines, sep="\n", file=sys.stderr, flush=True)


class Service:
    """As a context manager, it starts, prints its logs after an exception, and is closed at the end."""

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind, *_):
        if kind:
            print_logs(process for process in self.processes() if process in OPEN)
        self.close()


class Process(Service):
    """One program and its children. Without a folder, it has a temporary one until it is closed."""

    def __init__(self, name, *words, folder=None, prefix=(), environment=None):
        """`prefix` is a command that runs the program, such as nsenter. `environment` adds variables."""
        self.name, self.words, self.prefix, self.environment = name, [*words], [*prefix], environment or {}
        self.owns_folder = folder is None
        self.folder = pathlib.Path(folder or tempfile.mkdtemp(prefix="conure-"))
        self.log, self.child = self.folder / f"{name}.log", None
        self.limit_check = LimitCheck(name)

    def command(self):
        return self.words

    def variables(self):
        return os.environ | self.environment

    def is_ready(self):
        return True

    def processes(self):
        return [self]

    def expect_limits(self, *names):
        """Any other limit that the node reaches fails the test when the node is closed."""
        self.limit_check.expected.update(names)

    def spawn(self, **options):
        """Does not wait. The options are those of subprocess.Popen."""
        self.limit_check.follow(self.log)
        with open(self.log, "a") as log:
            self.child = subprocess.Popen([*self.prefix, *self.command()], stderr=log, start_new_session=True,
                                          **{"stdout": log, "env": self.variables(), **options})
        if self not in OPEN:
            OPEN.append(self)
        return self

    def wait_until(self, what, condition):
        """As wait_for, but it fails as soon as the program has ended."""
        def check():
            if not self.is_running():
                raise RuntimeError(f"{self.name} has ended with the status {self.child.returncode}; expected: {what}")
            return condition()
        return wait_for(f"{self.name}: {what}", check)

    def wait_until_ready(self):
        self.wait_until("ready", self.is_ready)
        return self

    def start(self):
        return self.spawn().wait_until_ready()

    def is_running(self):
        return self.child is not None and self.child.poll() is None

    def pids(self, program=""):
        """The name for each pid whose name contains `program`."""
        found = with_descendants(self.child.pid) if self.is_running() else {}
        return {pid: name for pid, name in found.items() if program in name}

    def output(self):
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    def save_piped_lines(self):
        """Before a kill: appends to the log what the front ends have written, but the launcher has not yet copied."""
        for pid in self.pids("conure-httpd") | self.pids("conure-etcdd"):
            pipe = pathlib.Path(f"/proc/{pid}/fd/2")
            with contextlib.suppress(OSError), open(self.log, "ab") as log:
                if pipe.is_fifo():
                    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as lines:
                        log.write(lines.read() or b"")

    def kill(self):
        """A crash of all its processes. Returns when they have released their ports and locks."""
        if not self.is_running():
            return
        self.child.send_signal(signal.SIGSTOP)  # so that it starts no further process
        pids, exits = self.pids(), []
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                exits.append(os.pidfd_open(pid))
        send(pids, signal.SIGSTOP)  # so that none reacts to the end of another
        self.save_piped_lines()
        send(reversed(pids), signal.SIGKILL)  # parents last, because the kernel continues stopped orphans
        for descriptor in exits:
            poll = select.poll()
            poll.register(descriptor)
            poll.poll()
            os.close(descriptor)
        self.child.wait()

    def stop(self):
        stop_all([self])

    def close(self):
        self.stop()
        if self in OPEN:
            OPEN.remove(self)
        if self.owns_folder:
            shutil.rmtree(self.folder, ignore_errors=True)
        check_limits([self.limit_check])


def stop_all(processes):
    running = [process for process in processes if process.is_running()]
    for process in running:
        process.child.terminate()
    for process in running:
        try:
            process.child.wait(STOP_S)
        except subprocess.TimeoutExpired:
            process.kill()


def end_test(number=None, _=None, owner=os.getpid()):
    """When a test has timed out, meson sends SIGTERM and soon SIGKILL. Neither reaches the sessions of the programs."""
    if os.getpid() == owner:
        print_logs(OPEN)
        while OPEN:
            process = OPEN.pop()
            pids = process.pids()
            send(pids, signal.SIGSTOP)
            process.save_piped_lines()
            send(pids, signal.SIGKILL)
    if number:
        raise KeyboardInterrupt("terminated")


signal.signal(signal.SIGTERM, end_test)
atexit.register(end_test)

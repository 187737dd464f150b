"""Delays fsync and fdatasync with seccomp's user notification; see seccomp_unotify(2). It needs root and Linux 5.19.

An attached strace would stop a program at every system call, and a preloaded library would not affect Go.
"""
import collections
import contextlib
import ctypes
import fcntl
import os
import struct
import threading

from clients import in_background

BPF_LOAD, BPF_JUMP_IF_EQUAL, BPF_RETURN = 0x20, 0x15, 0x06
RET_ALLOW, RET_USER_NOTIF = 0x7FFF0000, 0x7FC00000
SET_MODE_FILTER, NEW_LISTENER = 1, 8
WAIT_KILLABLE_RECV = 32  # as with a real disk, a signal does not interrupt the wait
NOTIF_RECV, NOTIF_SEND, NOTIF_BYTES, FLAG_CONTINUE = 0xC0502100, 0xC0182101, 80, 1


def install_filter():
    """Returns the descriptor for the notifications."""
    number = ctypes.CDLL("libseccomp.so.2").seccomp_syscall_resolve_name
    steps = [(BPF_LOAD, 0, 0, 0),
             (BPF_JUMP_IF_EQUAL, 2, 0, number(b"fsync")), (BPF_JUMP_IF_EQUAL, 1, 0, number(b"fdatasync")),
             (BPF_RETURN, 0, 0, RET_ALLOW), (BPF_RETURN, 0, 0, RET_USER_NOTIF)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    listener = ctypes.CDLL(None, use_errno=True).syscall(
        number(b"seccomp"), SET_MODE_FILTER, NEW_LISTENER | WAIT_KILLABLE_RECV,
        struct.pack("HP", len(steps), ctypes.addressof(code)))
    if listener < 0:
        raise OSError(ctypes.get_errno(), "cannot install the seccomp filter")
    return listener


def host_of(pid):
    """The network namespace identifies a node, also after a restart of its daemons."""
    return os.readlink(f"/proc/{pid}/ns/net")


class SlowSyncs:
    """Affects all programs that the creating thread starts afterwards."""

    def __init__(self):
        self.delays = {}  # for a host, a function that returns the seconds for a sync that begins now
        self.delayed = collections.Counter()  # the syncs of each host
        self.listener = install_filter()
        in_background(self.serve)

    def serve(self):
        while True:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the caller was killed
                call, pid = struct.unpack_from("QI", fcntl.ioctl(self.listener, NOTIF_RECV, bytes(NOTIF_BYTES)))
                host = host_of(pid)
                if seconds := self.delays.get(host, lambda: 0)():
                    self.delayed[host] += 1
                    threading.Timer(seconds, self.resume, [call]).start()
                else:
                    self.resume(call)

    def resume(self, call):
        with contextlib.suppress(FileNotFoundError):
            fcntl.ioctl(self.listener, NOTIF_SEND, struct.pack("QqiI", call, 0, 0, FLAG_CONTINUE))

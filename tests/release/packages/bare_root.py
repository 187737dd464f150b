"""Puts a test into a root folder that has BusyBox, curl and no libraries, as an ordinary user.

It has namespaces of its own: a network with a name server, processes that end with the test, and a binfmt_misc
(Linux 6.7) that runs programs of another architecture under qemu. The machine's own binfmt_misc is not touched.
"""
import ctypes
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
import traceback

USER = 4321
ARCHITECTURES = {"amd64": ("x86_64", 62), "arm64": ("aarch64", 183)}  # the name in qemu, and the number in ELF
CLONE_NEWNS, CLONE_NEWUSER, CLONE_NEWPID, CLONE_NEWNET = 0x20000, 0x10000000, 0x20000000, 0x40000000
PR_SET_PDEATHSIG, PR_SET_DUMPABLE = 1, 4
LIBC = ctypes.CDLL(None, use_errno=True)
FILES = {
    "etc/passwd": f"alice:x:{USER}:{USER}::/home:/bin/sh\n",
    "etc/hosts": "127.0.0.1 localhost\n127.0.0.11 one.test\n",
    "etc/resolv.conf": "nameserver 127.0.0.1\nsearch test\n",
    # The modules of another C library, which the bundled one must not depend on.
    "etc/nsswitch.conf": "passwd: compat sss systemd\nhosts: files myhostname resolve\n",
    # For the manual's examples. Their seconds count tenfold, because programs start slowly under qemu.
    "bin/bash": '#!/bin/sh\nsleep() { busybox sleep "$1"0; }\n'
                'timeout() { seconds=$1; shift; busybox timeout "$seconds"0 "$@"; }\neval "$2"\n',
}
DNS = {b"\3two\4test\0": "127.0.0.12", b"\5three\4test\0": "127.0.0.13"}


def skip(reason):
    print(f"skipped: {reason}")
    sys.exit(77)


def create(root, tools):
    """`tools` is a folder with the contents of the package busybox-static."""
    for folder in "bin", "etc", "dev", "proc", "tmp", "home", "curl":
        (root / folder).mkdir()
    root.chmod(0o755)
    (root / "tmp").chmod(0o1777)
    os.chown(root / "home", USER, USER)
    busybox = shutil.copy(next(tools.glob("**/bin/busybox")), root / "bin")
    for name in set(subprocess.check_output([busybox, "--list"], text=True).split()) - {"busybox"}:
        (root / "bin" / name).symlink_to("busybox")
    # curl's libraries are where no other program looks.
    curl = shutil.which("curl")
    for path in [curl, *re.findall(r"(/\S+) \(", subprocess.check_output(["ldd", curl], text=True))]:
        shutil.copy(path, root / "curl")
    loader = next((root / "curl").glob("ld-*")).name
    wrapper = f'#!/bin/sh\nexec /curl/{loader} --library-path /curl /curl/curl "$@"\n'
    for path, text in {**FILES, "bin/curl": wrapper}.items():
        (root / path).write_text(text)
        (root / path).chmod(0o755)


def serve_names(server):
    while True:
        query, client = server.recvfrom(512)
        end = query.index(0, 12) + 1
        address = DNS.get(query[12:end])
        is_answered = bool(address) and query[end:end + 2] == b"\0\1"
        header = query[:2] + bytes([0x81, 0x80 if address else 0x83, 0, 1, 0, is_answered, 0, 0, 0, 0])
        answer = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(address) if is_answered else b""
        server.sendto(header + query[12:end + 4] + answer, client)


def emulate(root, tools):
    if subprocess.run(["mount", "-t", "binfmt_misc", "none", root / "proc/sys/fs/binfmt_misc"]).returncode:
        skip("this kernel has no binfmt_misc for user namespaces")
    for cpu, number in ARCHITECTURES.values():
        if cpu != os.uname().machine:
            qemu = (tools / f"usr/bin/qemu-{cpu}-static").resolve()
            (root / "proc/sys/fs/binfmt_misc/register").write_text(f":{cpu}:M:18:\\x{number:x}\\x00::{qemu}:FP")


def enter(root, tools):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["mount", "-t", "proc", "proc", root / "proc"], check=True)
    subprocess.run(["mount", "--rbind", "/dev", root / "dev"], check=True)
    emulate(root, tools)
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))
    os.chroot(root)
    os.chdir("/home")
    os.setgroups([])
    os.setgid(USER)
    os.setuid(USER)
    LIBC.prctl(PR_SET_DUMPABLE, 1)
    os.environ.clear()
    os.environ.update(PATH="/bin", HOME="/home")
    threading.Thread(target=serve_names, args=[server], daemon=True).start()


def fork(function):
    """Runs a function that returns an exit code in a child, which ends with this process."""
    pid = os.fork()
    if pid:
        return pid
    code = 1
    try:
        LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        code = function()
    except SystemExit as stop:
        code = stop.code if isinstance(stop.code, int) else print(stop.code) or 1
    except BaseException:
        traceback.print_exc()
    finally:
        sys.stdout.flush()
        os._exit(code)


def reap(pid):
    """Returns the exit code of the child. Process 1 must also wait for orphans."""
    while (ended := os.wait())[0] != pid:
        pass
    return os.waitstatus_to_exitcode(ended[1])


def run(root, tools, test):
    """Calls `test` inside, and returns its exit code. It cannot import further modules there."""
    def as_user():
        enter(root, tools)
        return test()

    def in_namespaces():
        if LIBC.unshare(CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWNET):
            skip("no right to create namespaces")
        os.kill(os.getpid(), signal.SIGSTOP)  # until the parent has mapped the users
        return reap(fork(lambda: reap(fork(as_user))))

    pid = fork(in_namespaces)
    status = os.waitpid(pid, os.WUNTRACED)[1]
    if not os.WIFSTOPPED(status):
        return os.waitstatus_to_exitcode(status)
    for name in "uid_map", "gid_map":
        with open(f"/proc/{pid}/{name}", "w") as file:
            file.write(f"0 0 {USER + 1}")
    os.kill(pid, signal.SIGCONT)
    return reap(pid)

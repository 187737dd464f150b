"""A machine that qemu emulates, without KVM and without a network device. agent.sh runs commands in it."""
import pathlib
import shutil
import socket
import subprocess
import sys
import time

from support.lib.process import Process

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parents[2]
PATIENCE_S = 900  # for a line of output, or a condition; only a hang exceeds it
STATUS = "agent: status "
MACHINES = {
    "amd64": ("qemu-system-x86_64 -cpu Westmere", "ttyS0"),
    "arm64": ("qemu-system-aarch64 -machine virt -cpu cortex-a76", "ttyAMA0"),
}


def prepare(architecture):
    code = subprocess.run(["sh", HERE / "prepare.sh", architecture]).returncode
    if code == 77:
        print("skipped: a guest needs root, a mirror of Debian, and a clone that contains the previous release")
    if code:
        sys.exit(code)


def expect(found, expected):
    assert found == expected, f"expected {expected!r:.2000}, but found {found!r:.2000}"


class Guest(Process):
    """Its root disk has the system of prepare.sh, and the programs in /files. Its log is the console."""

    def __init__(self, architecture, volumes=()):
        """Each volume is a further disk, whose empty ext4 has that label."""
        super().__init__(architecture)
        self.prepared = SOURCE / "build-kernels" / architecture
        self.system = self.prepared / "system"
        [self.kernel] = self.system.glob("boot/vmlinuz-*")
        self.release = self.kernel.name.removeprefix("vmlinuz-")
        self.initrd = self.system / f"boot/initrd.img-{self.release}"
        self.disks, self.detached = ["root", *volumes], ()

    def start(self):
        root = self.prepared / "root"
        shutil.rmtree(root, ignore_errors=True)
        subprocess.run(["cp", "--archive", "--link", self.system, root], check=True)
        shutil.copytree(self.prepared / "files", root / "files", symlinks=True)
        shutil.copy(HERE / "agent.sh", root)
        (root / "etc/systemd/system").mkdir(parents=True, exist_ok=True)
        shutil.copy(HERE / "agent.service", root / "etc/systemd/system")
        for disk in self.disks:
            content = ["-d", root] if disk == "root" else []
            subprocess.run(["mke2fs", "-q", "-t", "ext4", "-L", disk, *content, self.folder / disk, "4G"],
                           check=True, stdout=subprocess.DEVNULL)
        shutil.rmtree(root)
        self.boot()

    def command(self):
        machine, console = MACHINES[self.name]
        options = f"console={console} root=LABEL=root rw quiet panic=-1 cryptomgr.notests systemd.wants=agent.service"
        # With -icount, the clock of a busy guest counts instructions, so that a slow host causes no timeouts in it.
        words = f"""{machine} -accel tcg -icount shift=0 -m 2G -nodefaults -nic none -display none -no-reboot
            -serial stdio -monitor chardev:monitor -device virtio-rng-pci
            -device virtio-serial-pci -device virtserialport,chardev=port""".split()
        for disk in self.disks:
            words += ["-drive", f"id={disk},file={self.folder / disk},if=none,format=raw,cache=unsafe"]
            words += [] if disk in self.detached else ["-device", f"virtio-blk-pci,drive={disk}"]
        return [*words, *self.words, "-kernel", self.kernel, "-initrd", self.initrd, "-append", options]

    def boot(self, without=()):
        """The volumes `without` are missing until `attach`."""
        self.detached = without
        (self.port, port), (self.monitor, monitor) = socket.socketpair(), socket.socketpair()
        with port, monitor:
            self.words = ["-chardev", f"socket,id=port,fd={port.fileno()}",
                          "-chardev", f"socket,id=monitor,fd={monitor.fileno()}"]
            self.spawn(stdin=subprocess.DEVNULL, pass_fds=[port.fileno(), monitor.fileno()])
        self.port.settimeout(PATIENCE_S)
        self.lines = self.port.makefile(errors="replace")
        self.result()

    def attach(self, volume):
        self.monitor.sendall(f"device_add virtio-blk-pci,drive={volume}\n".encode())

    def send(self, command):
        """Does not wait. The output arrives in `lines`."""
        self.port.sendall(command.replace("\\", "\\\\").replace("\n", "\\n").encode() + b"\n")

    def result(self):
        output = ""
        for line in self.lines:
            if line.startswith(STATUS):
                return int(line.removeprefix(STATUS)), output.strip()
            output += line
        raise ConnectionError(f"the guest has ended after this output: {output[-2000:]}")

    def attempt(self, command):
        """Returns the exit status of `sh -e`, and the output with the errors."""
        self.send(command)
        return self.result()

    def run(self, command):
        status, output = self.attempt(command)
        assert status == 0, f"{command}: exit status {status}: {output[-2000:]}"
        return output

    def refuse(self, command):
        status, output = self.attempt(command)
        assert status != 0, f"{command}: it has succeeded: {output[-2000:]}"
        return output

    def until(self, command):
        """Repeats the command until it succeeds. The pauses are on the guest's clock."""
        deadline = time.monotonic() + PATIENCE_S
        while (result := self.attempt(command))[0]:
            assert time.monotonic() < deadline, f"{command}: no success within {PATIENCE_S} s: {result[1][-2000:]}"
            self.run("sleep 1")
        return result[1]

    def perform(self, steps, logs):
        """Calls each step with the guest. After a failure, it prints the output of the command `logs`."""
        try:
            for step in steps:
                print(time.strftime("%T"), step.__name__.replace("_", " "), flush=True)
                step(self)
        except AssertionError:
            if self.is_running():
                print(self.attempt(logs)[1], flush=True)
            raise


def check_sandboxes(guest, daemons_count):
    """The kernel shows only seccomp for a process. The self-test tries what the sandboxes forbid, also with files."""
    pids = guest.run("grep -lE 'conure-(storage|raft|http|etcd)d' /proc/[0-9]*/comm 2> /dev/null | cut -d / -f 3")
    expect(len(pids.split()), daemons_count)
    threads = " ".join(f"/proc/{pid}/task/*/status" for pid in pids.split())
    expect(guest.run(f"grep -h ^Seccomp: {threads} | sort -u"), "Seccomp:\t2")
    report = guest.run("conure-launch self-test")
    assert "refused" in report and "POSSIBLE" not in report and "missing=" not in report, report


def check_memory_metrics(guest, fetch):
    """Dropping the caches gives /proc/self a new inode, which a rule of Landlock for the old one does not cover."""
    guest.run("sync; echo 3 > /proc/sys/vm/drop_caches; echo 3 > /proc/sys/vm/drop_caches")
    samples = guest.run(f"{fetch} | grep ^conure_daemon_memory_bytes").splitlines()
    assert len(samples) >= 3 and all(int(sample.split()[1]) > 0 for sample in samples), samples

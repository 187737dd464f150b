"""Runs the programs of a build as a container engine would run the image of deploy/Containerfile. Needs root.

A Network is a bridge without a route to the outside. A Host on it is a network and a UTS namespace. A
Container on a host has a mount and a PID namespace, and a root with only the system's /usr and the files of the image.
"""
import atexit
import collections
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile

SOURCE = pathlib.Path(__file__).resolve().parents[3]
INSIDE = "CONURE_SANDBOX"
PROBE = "ip link add hub type bridge && ip link add port0 type veth peer name port1"
PATH = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
SKIPPED = 77  # the exit code for meson

Mount = collections.namedtuple("Mount", "source target read_only", defaults=[False])


class Image:
    """What deploy/Containerfile says about its last stage."""

    def __init__(self):
        text = (SOURCE / "deploy/Containerfile").read_text().replace("\\\n", "").split("\nFROM ")[-1]
        lines = dict(re.findall(r"^([A-Z]+) (.*)", text, re.M))
        self.entrypoint = json.loads(lines["ENTRYPOINT"])
        self.health_check = json.loads(lines["HEALTHCHECK"].split("CMD ")[1])
        self.environment = dict(word.split("=", 1) for word in shlex.split(lines.get("ENV", "")))
        self.user = tuple(int(number) for number in lines["USER"].split(":"))
        self.volume = lines["VOLUME"]


def ip(prefix, *commands):
    subprocess.run([*prefix, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


class Network:
    """Executes this program again in new namespaces, or skips the test. Its end also ends all containers."""

    def __init__(self, build):
        os.environ["PATH"] += ":/usr/sbin:/sbin"
        unshare = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc"]
        if INSIDE not in os.environ:
            if os.geteuid() or subprocess.run([*unshare, "sh", "-c", PROBE], stderr=subprocess.DEVNULL).returncode:
                print("skipped: containers need root and namespaces")
                sys.exit(SKIPPED)
            sys.stdout.flush()
            os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})
        ip([], "link set lo up", "link add hub type bridge", "addr add 10.78.0.1/16 dev hub", "link set hub up")
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="conure-containers-"))  # also for volumes
        atexit.register(shutil.rmtree, self.folder, ignore_errors=True)
        self.image, self.count, self.names = Image(), 1, {}
        self.publish({})
        (self.folder / "bin").mkdir()
        for program in pathlib.Path(build).glob("conure-*"):
            if program.is_file():
                shutil.copy(program, self.folder / "bin")

    def publish(self, names):
        """Changes what names resolve to, also in running containers. The address None removes a name."""
        self.names.update(names)
        lines = [f"{address} {name}\n" for name, address in {"localhost": "127.0.0.1", **self.names}.items() if address]
        (self.folder / "hosts").write_text("".join(lines))


class Host:
    """Each one has a new address. `names` resolve to it until it is removed."""

    def __init__(self, network, hostname, names=()):
        network.count += 1
        self.network, self.hostname, self.names = network, hostname, names
        self.address, self.port = f"10.78.{network.count // 256}.{network.count % 256}", f"port{network.count}"
        script = 'echo "$0" > /proc/sys/kernel/hostname; echo; exec cat'
        self.holder = subprocess.Popen(["unshare", "--net", "--uts", "sh", "-c", script, hostname],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.holder.stdout.readline()
        self.prefix = ["nsenter", f"--target={self.holder.pid}", "--net", "--uts"]
        ip([], f"link add {self.port} type veth peer name eth0 netns {self.holder.pid}",
           f"link set {self.port} master hub up")
        ip(self.prefix, "link set lo up", f"addr add {self.address}/16 dev eth0", "link set eth0 up")
        network.publish(dict.fromkeys(names, self.address))

    def remove(self):
        self.network.publish({name: None for name in self.names if self.network.names[name] == self.address})
        ip([], f"link del {self.port}")
        self.holder.communicate()


def mount_commands(root, mount):
    target = root / mount.target.lstrip("/")
    is_folder = os.path.isdir(mount.source)
    yield ["mkdir", "-p", target if is_folder else target.parent]
    if not is_folder:
        yield ["touch", target]
    yield ["mount", "--bind", *(["-o", "ro"] if mount.read_only else []), mount.source, target]


def root_commands(network, root, mounts, read_only):
    system = [Mount(path, path, True) for path in ("/usr", "/bin", "/sbin", "/lib", "/lib64") if os.path.exists(path)]
    devices = [Mount(path, path) for path in ("/dev/null", "/dev/urandom")]
    files = [Mount(network.folder / "bin", "/usr/local/bin", True), Mount(network.folder / "hosts", "/etc/hosts", True),
             Mount(SOURCE / "deploy/conuredb.yaml", "/etc/conuredb/conuredb.yaml", True)]
    yield ["mount", "-t", "tmpfs", "-o", "mode=755", "root", root]
    yield ["mkdir", "-m", "1777", root / "proc", root / "tmp"]
    yield ["mount", "-t", "proc", "proc", root / "proc"]
    for mount in [*system, *devices, *files, *sorted(mounts, key=lambda each: each.target)]:
        yield from mount_commands(root, mount)
    if read_only:
        yield ["mount", "-o", "remount,ro,bind", root]


class Container:
    """Starts `command` as process 1, as the user of the image, without capabilities."""

    def __init__(self, host, command, environment=None, mounts=(), read_only=False):
        image = host.network.image
        uid, gid = image.user
        variables = {"PATH": PATH, "HOSTNAME": host.hostname, **image.environment, **(environment or {})}
        self.become = ["setpriv", f"--reuid={uid}", f"--regid={gid}", f"--groups={gid}",
                       "--no-new-privs", "--bounding-set=-all", "env", "-i", *map("=".join, variables.items())]
        root = pathlib.Path(tempfile.mkdtemp(dir=host.network.folder))
        self.log_path = root.with_suffix(".log")
        steps = [shlex.join(map(str, words)) for words in root_commands(host.network, root, mounts, read_only)]
        start = shlex.join(["chroot", str(root), *self.become, *command])
        script = "\n".join([*steps, "read -r pid rest < /proc/self/stat", "echo $pid", f"exec {start} >&2"])
        unshare = [*host.prefix, "unshare", "--mount", "--pid", "--kill-child"]
        with open(self.log_path, "w") as log:
            self.process = subprocess.Popen([*unshare, "sh", "-ec", script], stdin=subprocess.DEVNULL,
                                            stdout=subprocess.PIPE, stderr=log)
        with self.process.stdout as pipe:
            line = pipe.readline()
        assert line, f"the container cannot be set up: {self.log()}"
        self.pid, self.root = int(line), root

    def log(self):
        return self.log_path.read_text()

    def execute(self, command, timeout=60):
        """Like `docker exec`. Returns the CompletedProcess, with its output as text."""
        enter = ["nsenter", f"--target={self.pid}", "--net", "--uts", "--mount", "--pid", "chroot", self.root]
        return subprocess.run([*enter, *self.become, *command], stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=timeout)

    def wait(self, timeout=60):
        """Returns the exit code."""
        return self.process.wait(timeout)

    def stop(self, signal_number=signal.SIGTERM, timeout=60):
        if self.process.poll() is None:
            os.kill(self.pid, signal_number)
        return self.wait(timeout)

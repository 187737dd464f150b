"""Machines for the procedures of the manual. Each is a network, mount and host name namespace on one bridge.

A host shares the programs of this machine, but has its own /etc, /opt, /root, /run, /usr/local and /var. Use this only
in a private network and process namespace, as examples.py does: nothing here cleans up.
"""
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import tempfile
from pathlib import Path

from support.lib import servers
from support.lib.limit_check import LimitCheck
from support.lib.timing import PATIENCE_S, wait_for

ADDRESSES = {"node1": "10.0.0.1", "node2": "10.0.0.2", "node3": "10.0.0.3", "spare": "10.0.0.4", "web": "10.0.0.5",
             "admin": "10.0.0.100"}
PATH = "/run/test/stand_ins:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/run/servers/usr/bin:/run/servers/usr/sbin"
VARIABLES = {"PATH": PATH, "HOME": "/root"}
VARIABLES.update({name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")})
NAMESPACES = ["--net", "--mount", "--uts"]
# The folder of the test may be in one that the host hides, so it first moves to /run/test. A build that is not an
# archive looks for the installed configuration in /usr/local/etc.
BOOT = """set -e
mount -t tmpfs -o mode=755 run /run
mkdir /run/test /run/etc /run/work /run/servers
[ ! -d "$3" ] || mount --bind "$3" /run/servers
mount --no-canonicalize --bind . /run/test
cd /run/test/$1
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work etc /etc
rm -rf /etc/conuredb
mkdir -p /etc/systemd/system opt usr/local var/lib/nginx var/log/nginx
ln -s /etc usr/local/etc
for folder in opt root usr/local var; do mount --bind $folder /$folder; done
echo no-progress-meter > /root/.curlrc
hostname $2
echo booted
exec sleep infinity
"""


def ip(words, prefix=()):
    subprocess.run([*prefix, "ip", *words.split()], check=True)


def create_network(folder):
    shutil.copytree(Path(__file__).parent / "stand_ins", folder / "stand_ins")
    ip("link add name lan up type bridge")


class Host:
    """A new machine, with the archive in the home folder of root."""

    def __init__(self, folder, name, archive):
        self.name, self.address = name, ADDRESSES[name]
        self.disk = Path(tempfile.mkdtemp(prefix=f"{name}-", dir=folder))
        self.profile = ""
        (self.disk / "root").mkdir(mode=0o700)
        os.link(archive, self.disk / "root" / archive.name)
        boot = ["unshare", *NAMESPACES, "sh", "-c", BOOT, "sh", self.disk.name, name, servers.FOLDER]
        self.first = subprocess.Popen(boot, cwd=folder, stdout=subprocess.PIPE, umask=0o022)
        if self.first.stdout.readline() != b"booted\n":
            raise RuntimeError(f"{name} did not boot")
        self.limit_check = LimitCheck(name)
        self.limit_check.follow(self.disk / "var/log/conuredb.log")
        self.enter = ["nsenter", f"--target={self.first.pid}", *NAMESPACES, "--root", "--wd"]  # stays in a chroot
        (folder / f"{self.address}.pid").write_text(str(self.first.pid))  # for the stand-in of ssh
        mac = "02:00:" + socket.inet_aton(self.address).hex(":")  # a successor has the same, so no ARP cache is stale
        ip(f"link add name {name} up master lan type veth peer name eth0 address {mac} netns {self.first.pid}")
        for words in "link set lo up", f"address add {self.address}/24 dev eth0", "link set eth0 up":
            ip(words, self.enter)

    def run(self, command):
        """The exit code and the output, which goes to a file because a process in the background keeps it open."""
        shell = ["timeout", str(PATIENCE_S), "bash", "-c", f"cd\n{self.profile}{command}"]
        with tempfile.TemporaryFile(dir=self.disk) as output:
            code = subprocess.call(self.enter + shell, env=VARIABLES, stdin=subprocess.DEVNULL, stdout=output,
                                   stderr=output, umask=0o022)
            output.seek(0)
            return code, output.read().decode(errors="replace").replace("\r\n", "\n")

    def log(self):
        path = self.disk / "var/log/conuredb.log"
        return path.read_text(errors="replace") if path.exists() else ""

    def destroy(self):
        """The link goes first, so that the others see silence, as after a power failure, and no closed connections."""
        ip(f"link delete {self.name}")
        network = os.readlink(f"/proc/{self.first.pid}/ns/net")

        def kill_all():
            found = False
            for process in Path("/proc").glob("[0-9]*"):
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    if os.readlink(process / "ns/net") == network:
                        os.kill(int(process.name), signal.SIGKILL)
                        found = True
            return not found

        wait_for(f"the end of {self.name}", kill_all)
        self.first.wait()

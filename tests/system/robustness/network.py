"""Where the nodes run: each in a network namespace if the machine allows it, and otherwise on loopback."""
import os
import subprocess
import sys

INSIDE = "CONURE_ROBUSTNESS_NAMESPACE"
PROBE = "ip link add hub type bridge && ip link add port0 type veth peer name port1"


def ip(prefix, *commands):
    subprocess.run([*prefix, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


class Loopback:
    can_partition = False
    address = "127.0.0.1"
    prefix = []  # of commands that run on this host


class Namespace:
    can_partition = True

    def __init__(self, number):
        self.address = f"10.77.0.{number}"
        # It keeps the namespace alive until this process ends.
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.holder.stdout.readline()
        self.prefix = ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]
        ip([], f"link add port{number} type veth peer name eth0 netns {self.holder.pid}",
           f"link set port{number} master hub up")
        ip(self.prefix, "link set lo up", f"addr add {self.address}/24 dev eth0", "link set eth0 up")

    def cut(self, other):
        """Packets to the other host are lost without an error."""
        ip(self.prefix, f"neigh replace {other.address} lladdr 02:00:00:00:00:01 dev eth0")

    def heal(self, other):
        ip(self.prefix, f"neigh del {other.address} dev eth0")


def make_hosts(count, use_loopback):
    """May execute this program again, in a network namespace without a route to the outside."""
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if os.environ.get(INSIDE) == str(os.getpid()):
        ip([], "link set lo up", "link add hub type bridge", "addr add 10.77.0.100/24 dev hub", "link set hub up")
        return [Namespace(number + 1) for number in range(count)]
    for unshare in [] if use_loopback else (["unshare", "--net"], ["unshare", "--net", "--map-root-user"]):
        if subprocess.run([*unshare, "sh", "-c", PROBE], stderr=subprocess.DEVNULL).returncode == 0:
            os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, INSIDE: str(os.getpid())})
    print("skipped: partitions need network namespaces", flush=True)
    return [Loopback()] * count

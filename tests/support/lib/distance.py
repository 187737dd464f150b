"""A network that delays, limits and drops the packets between nodes. It needs /dev/net/tun and namespaces.

The packets pass through tunnels to a router in another process, TCP's handshake and retransmissions included. The test
and its clients reach each node directly. There are two layouts:

- After `enter_network`, all nodes listen at HOST. Each advertises another address, which leads to one tunnel. A packet
  comes back from there with its source and destination swapped, which keeps its checksums valid. So a Link carries both
  directions of the connections to one node.
- In a Mesh, each node has a network namespace with a tunnel of its own. So the router knows the sender, too, and each
  pair of nodes has a link with a separate queue for each direction.
"""
import ctypes
import fcntl
import heapq
import itertools
import multiprocessing
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any

from support.lib.node import Member
from support.lib.ports import port_of

HOST = "10.78.0.1"
INSIDE = "CONURE_DISTANCE_NAMESPACE"
TUNSETIFF, IFF_TUN_WITHOUT_HEADER = 0x400454CA, 0x1001
TCP_SYN = 2
QUEUE_S = 0.1  # of a link with a limited rate; further packets are lost


class Path(ctypes.Structure):
    """What happens to a packet. It lies in memory that the test shares with the router."""
    _fields_ = [("round_trip_s", ctypes.c_double),  # with a negative time, all packets are lost
                ("bytes_per_s", ctypes.c_double),  # 0: unlimited
                ("queue_s", ctypes.c_double),
                ("forgotten_at", ctypes.c_double),  # the packets of older TCP connections are lost
                # Only the router writes these:
                ("sent_bytes", ctypes.c_uint64),  # the lost ones included
                ("busy_until", ctypes.c_double),
                ("last_arrival", ctypes.c_double)]

    def arrival_of(self, size: int, opened_at: float, now: float) -> float | None:
        """None if the packet is lost. It overtakes no other, also while the delay shrinks."""
        self.sent_bytes += size
        round_trip_s, rate = self.round_trip_s, self.bytes_per_s
        if round_trip_s < 0 or opened_at < self.forgotten_at or rate and self.busy_until > now + self.queue_s:
            return None
        self.busy_until = max(now, self.busy_until) + (size / rate if rate else 0)
        self.last_arrival = max(self.last_arrival, self.busy_until + round_trip_s / 2)
        return self.last_arrival


Steering = Callable[[int, bytes], tuple[Path, int, bytes]]  # a tunnel and a packet -> the path, and what comes out


def open_tunnel(name: str) -> int:
    tunnel = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tunnel, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN_WITHOUT_HEADER))
    return tunnel


def ip(*commands: str, prefix: Iterable[str] = ()) -> None:
    subprocess.run([*prefix, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


def opening_of(packet: bytes, openings: dict[frozenset[bytes], float], now: float) -> float:
    """The time at which the packet's connection began."""
    if packet[9] != socket.IPPROTO_TCP:
        return now
    tcp = packet[4 * (packet[0] & 15):][:14]
    ends = frozenset((packet[12:16] + tcp[:2], packet[16:20] + tcp[2:4]))
    if tcp[13] & TCP_SYN:
        openings[ends] = now
    return openings.get(ends, now)


def route(tunnels: list[int], steer: Steering) -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    waiting: list[tuple[float, int, int, bytes]] = []
    openings: dict[frozenset[bytes], float] = {}
    order = itertools.count()
    while True:
        for source in select.select(tunnels, [], [], max(0, waiting[0][0] - time.monotonic()) if waiting else None)[0]:
            packet, now = os.read(source, 65536), time.monotonic()
            if packet[0] >> 4 == 4:
                path, destination, changed = steer(source, packet)
                if arrival := path.arrival_of(len(packet), opening_of(packet, openings, now), now):
                    heapq.heappush(waiting, (arrival, next(order), destination, changed))
        while waiting and waiting[0][0] <= time.monotonic():
            os.write(*heapq.heappop(waiting)[2:])


def start_router(tunnels: list[int], steer: Steering) -> None:
    multiprocessing.get_context("fork").Process(target=route, args=[tunnels, steer], daemon=True).start()


class Link:
    count = 0
    paths = multiprocessing.RawArray(Path, 256)  # by the last byte of the advertised address

    def __init__(self, node: Member, round_trip_s: float = 0, bytes_per_s: float = 0) -> None:
        """Must be created before the node starts."""
        Link.count += 1
        self.number = 1 + Link.count
        node.settings["raft_advertise_addr"] = f"10.78.0.{self.number}:{port_of(node.raft)}"
        Link.paths[self.number] = Path(round_trip_s, bytes_per_s, QUEUE_S)

    def set_round_trip(self, seconds: float) -> None:
        """With a negative time, all packets are lost."""
        Link.paths[self.number].round_trip_s = seconds


def reflect(tunnel: int, packet: bytes) -> tuple[Path, int, bytes]:
    return Link.paths[packet[19]], tunnel, packet[:12] + packet[16:20] + packet[12:16] + packet[20:]


def enter_network() -> None:
    """Executes this program again, with a network and mounts of its own. Exits if the machine does not allow it."""
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if os.environ.get(INSIDE) != str(os.getpid()):
        for unshare in ["unshare", "--net", "--mount"], ["unshare", "--net", "--mount", "--map-root-user"]:
            if not subprocess.call([*unshare, "ip", "tuntap", "add", "mode", "tun"], stderr=subprocess.DEVNULL):
                os.execvpe("unshare", [*unshare, *sys.orig_argv], os.environ | {INSIDE: str(os.getpid())})
        print("skipped: a slow network needs namespaces and /dev/net/tun")
        sys.exit(77)
    tunnel = open_tunnel("far")
    ip("link set lo up", "link set far mtu 9000 txqueuelen 5000 up", f"address add {HOST}/24 dev far")
    start_router([tunnel], reflect)


class Mesh:
    """Takes over the routes between the hosts of system/robustness/network.py. Create it before any thread.
    The connections use CUBIC, Linux's default, whatever this machine prefers."""

    def __init__(self, hosts: list[Any]) -> None:
        pairs = list(itertools.permutations((host.address for host in hosts), 2))
        self.paths = dict(zip(pairs, multiprocessing.RawArray(Path, len(pairs))))
        self.tunnels = {host.address: open_tunnel(f"far{number}") for number, host in enumerate(hosts)}
        for number, host in enumerate(hosts):
            ip(f"link set far{number} netns {host.holder.pid}")
            ip(f"link set far{number} txqueuelen 5000 up", f"address add {host.address}/32 dev far{number}",
               *(f"route add {other.address} dev far{number} congctl cubic" for other in hosts if other is not host),
               prefix=host.prefix)
        start_router(list(self.tunnels.values()), self.steer)

    def steer(self, _: int, packet: bytes) -> tuple[Path, int, bytes]:
        source, destination = socket.inet_ntoa(packet[12:16]), socket.inet_ntoa(packet[16:20])
        return self.paths[source, destination], self.tunnels[destination], packet

    def paths_of(self, host: Any) -> list[Path]:
        return [path for pair, path in self.paths.items() if host is None or host.address in pair]

    def shape(self, round_trip_s: float, bytes_per_s: float = 0, queue_s: float = QUEUE_S, host: Any = None) -> None:
        """Both directions of all links, or of those of one host. With a negative time, all packets are lost."""
        for path in self.paths_of(host):
            path.round_trip_s, path.bytes_per_s, path.queue_s = round_trip_s, bytes_per_s, queue_s

    def forget_connections(self) -> None:
        """As a firewall that has lost its state: they lose all further packets, but new connections work."""
        for path in self.paths.values():
            path.forgotten_at = time.monotonic()

    def sent_bytes(self) -> int:
        return sum(path.sent_bytes for path in self.paths.values())

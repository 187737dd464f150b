"""A network that delays, limits and drops the packets between nodes. It needs /dev/net/tun and namespaces.

All nodes listen at HOST, where the test reaches them directly. Each advertises another address, which leads to a
tunnel. A packet comes back from there with its source and destination swapped, which keeps its checksums valid.
So a Link carries both directions of the connections to one node, TCP's handshake and retransmissions included.
"""
import fcntl
import heapq
import multiprocessing
import os
import select
import signal
import struct
import subprocess
import sys
import time

from support.lib.node import Member
from support.lib.ports import port_of

HOST = "10.78.0.1"
INSIDE = "CONURE_DISTANCE_NAMESPACE"
TUNSETIFF, IFF_TUN_WITHOUT_HEADER = 0x400454CA, 0x1001
QUEUE_S = 0.1  # of a link with a limited rate; further packets are lost
ROUND_TRIPS_S, RATES = multiprocessing.RawArray("d", 256), multiprocessing.RawArray("d", 256)  # by the last byte


class Link:
    count = 0

    def __init__(self, node: Member, round_trip_s: float = 0, bytes_per_s: float = 0) -> None:
        """Must be created before the node starts."""
        Link.count += 1
        self.number = 1 + Link.count
        node.settings["raft_advertise_addr"] = f"10.78.0.{self.number}:{port_of(node.raft)}"
        ROUND_TRIPS_S[self.number], RATES[self.number] = round_trip_s, bytes_per_s

    def set_round_trip(self, seconds: float) -> None:
        """With a negative time, all packets are lost."""
        ROUND_TRIPS_S[self.number] = seconds


def reflect(tunnel: int) -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    waiting: list[tuple[float, bytes]] = []
    busy_until = [0.0] * 256
    while True:
        if select.select([tunnel], [], [], max(0, waiting[0][0] - time.monotonic()) if waiting else None)[0]:
            packet, now = os.read(tunnel, 65536), time.monotonic()
            link = packet[19]
            if packet[0] >> 4 == 4 and ROUND_TRIPS_S[link] >= 0 and busy_until[link] < now + QUEUE_S:
                busy_until[link] = max(now, busy_until[link]) + (len(packet) / RATES[link] if RATES[link] else 0)
                swapped = packet[:12] + packet[16:20] + packet[12:16] + packet[20:]
                heapq.heappush(waiting, (busy_until[link] + ROUND_TRIPS_S[link] / 2, swapped))
        while waiting and waiting[0][0] <= time.monotonic():
            os.write(tunnel, heapq.heappop(waiting)[1])


def enter_network() -> None:
    """Executes this program again, with a network and mounts of its own. Exits if the machine does not allow it."""
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if os.environ.get(INSIDE) != str(os.getpid()):
        for unshare in ["unshare", "--net", "--mount"], ["unshare", "--net", "--mount", "--map-root-user"]:
            if not subprocess.call([*unshare, "ip", "tuntap", "add", "mode", "tun"], stderr=subprocess.DEVNULL):
                os.execvpe("unshare", [*unshare, *sys.orig_argv], os.environ | {INSIDE: str(os.getpid())})
        print("skipped: a slow network needs namespaces and /dev/net/tun")
        sys.exit(77)
    tunnel = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tunnel, TUNSETIFF, struct.pack("16sH22x", b"far", IFF_TUN_WITHOUT_HEADER))
    commands = f"link set lo up\nlink set far mtu 9000 txqueuelen 5000 up\naddress add {HOST}/24 dev far\n"
    subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)
    multiprocessing.get_context("fork").Process(target=reflect, args=[tunnel], daemon=True).start()

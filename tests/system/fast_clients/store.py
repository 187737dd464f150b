"""One node of ConureDB or etcd, with the keys that the clients read, behind the proxies."""
import contextlib
import pathlib
import random
import re

from support.lib.node import STABLE_LEADER, EtcdNode, Node
from support.lib.pki import Pki
from system.fast_clients.cells import LARGE_BYTES, LEASE, LISTED_BYTES, MESSAGES, SMALL_BYTES
from system.fast_clients.proxies import Haproxy, Nginx

KEYS_IN_TXN = 100


def text(size):
    return random.randbytes(size // 2).hex().encode()


class Store(contextlib.ExitStack):
    """Without a build, it runs the etcd on the PATH."""

    def __init__(self, build, folder, has_tls):
        super().__init__()
        folder.mkdir()
        self.folder, self.has_tls, self.pki = folder, has_tls, Pki(folder, ["127.0.0.1"])
        self.bundle = folder / "bundle.pem"
        self.bundle.write_text("".join(pathlib.Path(path).read_text()
                                       for path in (self.pki.server_cert, self.pki.server_key)))
        tls = {"tls_cert": self.pki.server_cert, "tls_key": self.pki.server_key} if has_tls else {}
        if build:  # several processes would close connections in order to balance them
            self.node = Node(build, *STABLE_LEADER, folder=folder, http_processes=1, etcd_processes=1, **tls)
        else:
            self.node = EtcdNode(f"--quota-backend-bytes={8 << 30}", folder=folder, **tls)
        self.addresses = {"etcd": self.node.etcd} | ({"http": self.node.http} if build else {})
        self.paths = {("direct", port): address for port, address in self.addresses.items()}

    def start(self):
        self.enter_context(self.node)
        self.fill()
        for proxy in Haproxy(self), Nginx(self):
            self.paths |= self.enter_context(proxy).addresses

    def fill(self):
        self.node.v3("lease/grant", ID=LEASE, TTL=100000)
        self.node.v3("kv/put", key=b"small", value=text(SMALL_BYTES))
        self.node.v3("kv/put", key=b"large", value=text(LARGE_BYTES))
        for first in range(0, MESSAGES, KEYS_IN_TXN):
            self.node.v3("kv/txn", success=[{"request_put": {"key": b"list/%05d" % number, "value": text(LISTED_BYTES)}}
                                            for number in range(first, first + KEYS_IN_TXN)])

    def url(self, path, port):
        return f"{self.node.scheme}://{self.paths[path, port]}"

    def limits(self):
        """How often the node has reached each limit."""
        if isinstance(self.node, EtcdNode):
            return {}
        found = re.findall(r'(?m)^conure_limit_reached_total\{limit="(\w+)"\} (\d+)', self.node.admin_get("/metrics"))
        assert found, "the metric is missing"
        return {limit: int(count) for limit, count in found}

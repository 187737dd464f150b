"""Clients of one API, and the probes of a load balancer and a kubelet."""
import contextlib
import http.client
import threading
import urllib.request

import grpc

from support.lib.etcd_clients import Grpc

TIMEOUT_S = 10
PAUSE_S = 0.05


class HttpClient:
    def __init__(self, node):
        self.url = f"{node.url}/kv/"

    def put(self, key, value):
        self.ask(self.url + key, value)

    def get(self, key):
        self.ask(self.url + key, None)

    def ask(self, url, body):
        try:
            request = urllib.request.Request(url, body, method="PUT" if body else "GET")
            urllib.request.urlopen(request, timeout=TIMEOUT_S).close()
        except urllib.error.HTTPError as error:
            if error.code != 404:
                raise


class EtcdClient:
    def __init__(self, node):
        self.grpc = Grpc(node.etcd, timeout=TIMEOUT_S)

    def put(self, key, value):
        self.grpc.call("Put", key=key.encode(), value=value)

    def get(self, key):
        self.grpc.call("Range", key=key.encode())


class Traffic:
    """Each client begins at a node of its own, creates and reads keys, and goes to the next node after an error."""

    def __init__(self, nodes, client_type):
        self.nodes, self.client_type, self.is_over = nodes, client_type, threading.Event()
        self.served = self.failed = 0
        self.threads = [threading.Thread(target=work, args=[index])
                        for work in (self.use, self.probe) for index in range(len(nodes))]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        for thread in self.threads:
            thread.join()

    def use(self, index):
        client = self.client_type(self.nodes[index])
        while not self.is_over.wait(PAUSE_S):
            key = f"app/{index}/{self.served}"
            try:
                client.put(key, b"value")
                client.get(key)
                self.served += 1
            except (OSError, http.client.HTTPException, grpc.RpcError):
                self.failed += 1
                index = (index + 1) % len(self.nodes)
                client = self.client_type(self.nodes[index])

    def probe(self, index):
        node = self.nodes[index]
        while not self.is_over.wait(4 * PAUSE_S):
            for url in f"{node.url}/readyz", f"{node.etcd_url}/readyz", f"{node.etcd_url}/health":
                with contextlib.suppress(OSError, http.client.HTTPException):
                    urllib.request.urlopen(url, timeout=TIMEOUT_S).close()

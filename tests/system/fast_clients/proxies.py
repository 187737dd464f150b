"""HAProxy and nginx in front of one node, with an address for each path and port.

The proxies' own limits are raised, so that the node gets all that a client sends. One node needs no health checks.
"""
from etcd_compat.balancers.proxies import Proxy
from support.lib.timing import PATIENCE_S

STREAMS = 16384


class Haproxy(Proxy):
    # Whether the proxy parses requests, and so ends TLS; the protocol towards the node.
    PATHS = {"haproxy_tcp": None, "haproxy_http": "http/1.1", "haproxy_h2": "h2"}

    def __init__(self, store):
        self.store = store
        super().__init__("haproxy", [(path, port) for path in self.PATHS for port in store.addresses], store)

    def command(self):
        return "haproxy", "-db", "-f", self.config

    def lines(self):
        yield f"global\n maxconn 4000\n tune.h2.max-concurrent-streams {STREAMS}"
        yield f"defaults\n timeout connect {PATIENCE_S}s\n timeout client 10m\n timeout server 10m"
        for (path, port), address in self.addresses.items():
            protocol, front, back = self.PATHS[path], "", ""
            if protocol and self.store.has_tls:
                front = f"ssl crt {self.store.bundle} alpn h2,http/1.1"
                back = f"ssl ca-file {self.store.pki.ca} alpn {protocol}"
            elif protocol == "h2":
                back = "proto h2"
            yield f"listen {path}_{port}\n mode {'http' if protocol else 'tcp'}\n bind {address} {front}"
            yield f" server node {self.members[port]} {back}"
            if protocol:
                yield " http-reuse always"  # so the calls of many clients share a connection
                yield " option abortonclose"  # otherwise the watches of clients that have left stay open
                yield " option http-no-delay"  # otherwise each event of a watch waits for 200 ms


class Nginx(Proxy):
    """proxy_pass has nginx's defaults: a new connection with HTTP/1.0 for each request."""

    def __init__(self, store):
        self.store = store
        super().__init__("nginx", [("nginx_grpc", "etcd"), *(("nginx_proxy", port) for port in store.addresses)], store)

    def command(self):
        return "nginx", "-p", self.folder, "-c", self.config, "-e", "stderr"

    def lines(self):
        pki, s = self.store.pki, "s" * self.store.has_tls
        yield "daemon off; master_process off; pid nginx.pid; events { worker_connections 8000; }"
        yield "http { access_log off; client_max_body_size 17m; proxy_read_timeout 10m; grpc_read_timeout 10m;"
        yield f"keepalive_requests 100000000; keepalive_timeout 10m; http2_max_concurrent_streams {STREAMS};"
        yield f"ssl_certificate {pki.server_cert}; ssl_certificate_key {pki.server_key};"
        yield from (f"{kind}_temp_path nginx_{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        yield f"upstream node {{ server {self.members['etcd']}; keepalive 256; }}"
        for (path, port), address in self.addresses.items():
            is_grpc = path == "nginx_grpc"
            rule = f"grpc_pass grpc{s}://node" if is_grpc else f"proxy_pass http{s}://{self.members[port]}"
            rule += "; proxy_buffering off" * (port == "etcd")  # as with etcd, nginx would hold back events in JSON
            flags = " ssl" * self.store.has_tls + " http2" * is_grpc
            yield f"server {{ listen {address}{flags} backlog=4096; location / {{ {rule}; }} }}"
        yield "}"

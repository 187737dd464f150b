#!/usr/bin/python3
"""Traefik reads its routes from keys and follows their changes, also after restarts of the nodes."""
import http.server
import threading
import urllib.error

from support.lib.http_client import fetch
from support.lib.ports import free_ports
from support.lib.timing import wait_for
from etcd_compat.programs import harness, install

TARGET = "traefik/http/services/web/loadbalancer/servers/0/url"


def backend(text):
    """The URL of a web server that always responds with this text."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\n{text}".encode())
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"


def route(name):
    return {f"traefik/http/routers/{name}/rule": f"Path(`/{name}`)", f"traefik/http/routers/{name}/service": "web"}


def page(url):
    try:
        return fetch(url)
    except urllib.error.HTTPError as error:
        return error.code


def test(store, folder):
    def expect(name, response):
        wait_for(f"/{name} is {response}", lambda: page(f"http://127.0.0.1:{port}/{name}") == response)

    port, = free_ports(1)
    harness.put(store, route("a") | {TARGET: backend("first")})
    with harness.Program("traefik", "traefik", f"--providers.etcd.endpoints={','.join(store.addresses)}",
                         f"--entrypoints.web.address=127.0.0.1:{port}", "--global.checknewversion=false",
                         "--global.sendanonymoususage=false") as traefik:
        expect("a", "first")
        expect("b", 404)
        yield "a route from three keys"
        harness.put(store, route("b") | {TARGET: backend("second")})
        expect("a", "second")
        expect("b", "second")
        harness.control(store, "del", "--prefix", "traefik/http/routers/b/")
        expect("b", 404)
        assert "Provider error" not in traefik.output(), "Traefik lost its watch, and read all keys again"
        yield "routes are changed, added and removed"
        store.restart_all()
        harness.put(store, {TARGET: backend("third")})
        expect("a", "third")
        yield "a change after a restart of each node"


harness.main(test, install.conda("traefik=3.7", "traefik"), install.debian)

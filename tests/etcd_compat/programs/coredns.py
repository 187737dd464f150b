#!/usr/bin/python3
"""CoreDNS serves records from keys and follows their changes, also after restarts of the nodes."""
import json
import pathlib

from support.lib.ports import free_ports
from support.lib.timing import wait_for
from etcd_compat.programs import harness, install

ZONE = "/skydns/test"


def record(host, priority=10):
    return json.dumps({"host": host, "port": 5432, "priority": priority})


def test(store, folder):
    def dig(*arguments):
        return harness.call("dig", "-r", "@127.0.0.1", "-p", str(port), *arguments)

    def expect(name, kind, *records):
        wait_for(f"{name} is {records}", lambda: sorted(dig("+short", name, kind).splitlines()) == [*records])

    port, = free_ports(1)
    config = pathlib.Path(folder, "Corefile")
    config.write_text(f"test:{port} {{\n bind 127.0.0.1\n errors\n etcd {{\n endpoint {' '.join(store.urls)}\n }}\n}}")
    harness.put(store, {f"{ZONE}/db/a": record("192.0.2.1"), f"{ZONE}/db/b": record("192.0.2.2", 20)})
    with harness.Program("coredns", "coredns", "-conf", config):
        expect("a.db.test", "A", "192.0.2.1")
        expect("db.test", "A", "192.0.2.1", "192.0.2.2")
        expect("db.test", "SRV", "10 100 5432 a.db.test.", "20 100 5432 b.db.test.")
        yield "A and SRV records"
        lease = harness.control(store, "lease", "grant", "3600").split()[1]
        harness.control(store, "put", f"--lease={lease}", f"{ZONE}/leased", record("192.0.2.3"))
        store.restart_all()
        harness.put(store, {f"{ZONE}/db/a": record("192.0.2.9")})
        expect("a.db.test", "A", "192.0.2.9")
        yield "a change after a restart of each node"
        expect("leased.test", "A", "192.0.2.3")
        harness.control(store, "lease", "revoke", lease)
        assert "status: NXDOMAIN" in dig("leased.test", "A")
        yield "a record ends with its lease"


harness.main(test, install.conda("coredns=1.8", "coredns"), install.debian)

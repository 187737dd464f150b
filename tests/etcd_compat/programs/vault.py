#!/usr/bin/python3
"""Two Vault servers keep their secrets and their HA lock in the store, with mTLS. The standby takes over when the
active one steps down or is killed.
"""
import json
import pathlib
import urllib.request

from support.lib.ports import free_ports
from support.lib.timing import wait_for
from etcd_compat.programs import harness, install
from etcd_compat.programs.harness import equal


class Vault(harness.Program):
    token = ""

    def __init__(self, folder, name, store):
        address, peer = (f"127.0.0.1:{port}" for port in free_ports(2))
        self.url, config = f"http://{address}", pathlib.Path(folder, f"{name}.json")
        config.write_text(json.dumps({
            "storage": {"etcd": {"address": ",".join(store.urls), "ha_enabled": "true", "tls_ca_file": store.pki.ca,
                                 "tls_cert_file": store.pki.cert, "tls_key_file": store.pki.key}},
            "listener": {"tcp": {"address": address, "cluster_address": peer, "tls_disable": True}},
            "api_addr": self.url, "cluster_addr": f"https://{peer}", "disable_mlock": True}))
        super().__init__(name, "vault", "server", f"-config={config}")

    def once(self, path, body=None):
        request = urllib.request.Request(f"{self.url}/v1/{path}", None if body is None else json.dumps(body).encode(),
                                         {"X-Vault-Token": self.token, "Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=harness.TIMEOUT_S) as response:
            return json.loads(response.read() or "true")

    def request(self, path, body=None):
        return wait_for(f"{self.name}: {path}", lambda: self.once(path, body))


def roles(*vaults):
    """The active server, and then the standby, once they agree."""
    def agreed():
        url, = {each.once("sys/leader")["leader_address"] for each in vaults}
        ordered = sorted(vaults, key=lambda each: each.url != url)
        return ordered[0].url == url and ordered[0].once("sys/health") and ordered
    return wait_for("one active server", agreed)


def test(store, folder):
    with Vault(folder, "one", store) as one, Vault(folder, "two", store) as two:
        keys = one.request("sys/init", {"secret_shares": 1, "secret_threshold": 1})
        for vault in one, two:
            vault.token = keys["root_token"]
            equal(vault.request("sys/unseal", {"key": keys["keys"][0]})["sealed"], False)
        active, standby = roles(one, two)
        active.request("sys/mounts/secret", {"type": "kv"})
        standby.request("secret/a", {"text": "a"})
        yield "initialize, unseal, and write through the standby"
        active.once("sys/step-down", {})
        wait_for("the standby takes over", lambda: roles(one, two)[0] is standby)
        standby.request("secret/b", {"text": "b"})
        yield "step down"
        store.restart_all()
        active, standby = roles(one, two)
        active.request("secret/c", {"text": "c"})
        yield "restart each node"
        active.child.kill()
        roles(standby)
        equal(standby.request("secret?list=true")["data"]["keys"], [*"abc"])
        equal([standby.request(f"secret/{name}")["data"]["text"] for name in "abc"], [*"abc"])
        yield "failover when the lease of the killed server expires"


harness.main(test, install.conda("vault=2.0", "vault"), mtls=True)

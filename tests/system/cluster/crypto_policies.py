#!/usr/bin/env python3
"""Nodes under crypto policies of GnuTLS: they work, or they name the policy instead of the cluster key.

usage: crypto_policies.py BUILD [Policies.test_NAME...]
"""
import os
import subprocess
import sys
import unittest

from support.lib.cluster import Cluster
from support.lib.pki import policy, policy_without
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = os.path.abspath(sys.argv.pop(1))
X25519, P256 = "group = GROUP-X25519", "group = GROUP-SECP256R1"
NEEDS = "the crypto policy of this machine must allow TLS 1.3"
# Like the FIPS policy of RHEL: neither X25519 nor ChaCha20.
NIST_ONLY = [
    "[global]", "override-mode = allowlist", "[overrides]", "enabled-version = TLS1.3", "enabled-version = TLS1.2",
    "secure-hash = SHA256", "secure-hash = SHA384", "tls-enabled-mac = AEAD", "tls-enabled-cipher = AES-128-GCM",
    "tls-enabled-cipher = AES-256-GCM", "tls-enabled-group = GROUP-SECP256R1", "enabled-curve = SECP256R1",
    "tls-enabled-kx = ECDHE-ECDSA", "tls-enabled-kx = ECDHE-RSA",
    *(f"{key} = {name}" for key in ("secure-sig", "secure-sig-for-cert")
      for name in ("ECDSA-SHA256", "ECDSA-SECP256R1-SHA256", "RSA-SHA256", "RSA-PSS-RSAE-SHA256")),
    "[priorities]", "SYSTEM=NONE"]


def doctor(node):
    launch, *flags = node.command()
    return subprocess.run([launch, "doctor", *flags], env=node.variables(), capture_output=True, text=True).stdout


class Policies(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(BUILD, hosts=[], has_key=True, http_processes=1, election_timeout="500ms")
        self.addCleanup(self.cluster.close)
        self.folder = self.cluster.folder

    def test_only_nist_curves(self):
        """The certificates come from init, which has the same policy."""
        strict = policy(self.folder, *NIST_ONLY)
        subprocess.run([f"{BUILD}/conure-launch", "init", self.folder / "init", "n=127.0.0.1"], env=os.environ | strict,
                       check=True, capture_output=True)
        files = self.folder / "init/n/tls"
        tls = {"tls_cert": files / "node.pem", "tls_key": files / "node.key", "tls_ca": files / "ca.pem"}
        for environment in strict, strict, {}:
            self.cluster.add(environment=environment, **tls)
        self.cluster.start()
        first, second, third = self.cluster.nodes
        third.v3("kv/put", key=b"a", value=b"b")
        self.assertEqual(second.v3("kv/range", key=b"a")["count"], "1")
        shell = [f"{BUILD}/conure-repl", f"--server={first.url}", f"--cacert={tls['tls_ca']}", "get", "a"]
        self.assertEqual(subprocess.check_output(shell, env=os.environ | strict, text=True).strip(), "b")
        self.assertNotIn("crypto policy", doctor(first))

    def test_members_cannot_negotiate(self):
        """The first two have no curve in common, and the third cannot use any shared key."""
        nodes = [self.cluster.add(has_etcd=False) for _ in range(3)]
        self.cluster.start()
        for node, algorithm in zip(nodes, (X25519, P256, "kx = ECDHE-PSK")):
            node.kill()
            node.log.unlink()
            node.environment = policy_without(self.folder, algorithm)
        first = nodes[0].spawn()
        first.wait_until("the others are absent", lambda: first.output().count("event=member_unreachable") == 2)
        for node in nodes[1:]:
            node.spawn()
        for node in nodes:
            lines = [f"member_unreachable node_id={other.name} address={other.raft}"
                     for other in nodes if other is not node] + ["caller_refused"]
            node.wait_until("the failed negotiations in the log", lambda: all(
                f'event={line} reason="TLS negotiation failed' in node.output() for line in lines))
        self.assertIn("compare the crypto policies", doctor(nodes[0]))
        self.assertIn(NEEDS, doctor(nodes[2]))

    def test_single_node_needs_no_handshake(self):
        node = self.cluster.add(has_etcd=False, environment=policy_without(self.folder, X25519, P256)).start()
        self.assertRegex(doctor(node), rf"\[!\] key .*{NEEDS}")

    def test_start_is_refused(self):
        for environment in (policy_without(self.folder, "cipher = AES-128-GCM"),
                            policy(self.folder, "[overrides]", "disabled-version = tls1.3")):
            node = self.cluster.add(has_etcd=False, seeds=None, environment=environment).spawn()
            wait_for("the policy in the log", lambda: NEEDS in node.output())
            self.assertRegex(doctor(node), rf"\[-\] key .*{NEEDS}")


if __name__ == "__main__":
    run_tests()

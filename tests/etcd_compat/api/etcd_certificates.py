#!/usr/bin/python3
"""Certificates that etcd accepts: key usages and common names.

usage: etcd_certificates.py BUILD|--etcd [CLASS[.TEST] ...]
"""
import contextlib
import pathlib
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest

from support.lib.node import EtcdNode, Node
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
IS_ETCD = BUILD == "--etcd"
NO_SIGNATURES = "keyUsage=keyEncipherment,dataEncipherment"  # as in the openssl recipe of Kubernetes' guide
EC, RSA = ("ec", "-pkeyopt", "ec_paramgen_curve:P-256"), ("rsa:2048",)


class Certificates(unittest.TestCase):
    def issue(self, subject, *extensions, key=EC, ca=None):
        """Returns a file with the certificate and its key."""
        path = tempfile.mkdtemp(dir=self.folder) + "/pem"
        signer = ["-CA", ca, "-CAkey", ca, "-addext", "basicConstraints=CA:false"] if ca else []
        subprocess.run(["openssl", "req", "-x509", "-newkey", *key, "-nodes", "-utf8", "-subj", subject, "-keyout",
                        path, "-out", path, *signer, *(f"-addext={each}" for each in extensions)],
                       check=True, capture_output=True)
        return path

    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="conure-certificates-"))
        self.ca = self.issue("/CN=ca")
        self.trusted = f"{self.folder}/trusted"
        subprocess.run(["openssl", "x509", "-in", self.ca, "-out", self.trusted], check=True)
        self.root = self.issue("/CN=root", ca=self.ca)
        names = "subjectAltName=IP:127.0.0.1,DNS:shop_etcd,DNS:tasks.shop_etcd"
        own = self.issue("/CN=node", NO_SIGNATURES, names, key=RSA, ca=self.ca)
        tls = {"tls_cert": own, "tls_key": own, "tls_client_ca": self.trusted}
        node = EtcdNode(**tls) if IS_ETCD else Node(BUILD, "--etcd-trust-client-ca", **tls)
        node.context.load_cert_chain(self.root)
        self.node = self.enterContext(node)
        self.address = node.etcd
        wait_for("a write", lambda: self.etcdctl(self.root, "put", "key", "value") == "OK")

    def etcdctl(self, certificate, *arguments):
        """Returns its last line."""
        return subprocess.run(["etcdctl", f"--endpoints=https://{self.address}", f"--cacert={self.trusted}",
                               f"--cert={certificate}", f"--key={certificate}", *arguments], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout.splitlines()[-1]

    def is_served(self, certificate, version, name="127.0.0.1"):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.minimum_version = context.maximum_version = version
        context.load_verify_locations(self.trusted)
        context.load_cert_chain(certificate)
        with contextlib.suppress(OSError), socket.create_connection(self.address.split(":"), PATIENCE_S) as plain, \
                context.wrap_socket(plain, server_hostname=name) as stream:
            stream.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
            return stream.recv(1024).startswith(b"HTTP/1.1 200")
        return False

    def test_key_usage_is_ignored_but_not_the_ca_or_the_purpose(self):
        client = self.issue("/CN=client", NO_SIGNATURES, "extendedKeyUsage=clientAuth", key=RSA, ca=self.ca)
        server = self.issue("/CN=client", NO_SIGNATURES, "extendedKeyUsage=serverAuth", ca=self.ca)
        stranger = self.issue("/CN=client", NO_SIGNATURES, ca=self.issue("/CN=ca"))
        self.assertEqual(self.etcdctl(client, "get", "key"), "value")
        for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
            self.assertEqual([self.is_served(each, version) for each in (client, server, stranger)],
                             [True, False, False], version)

    def test_server_name_with_an_underscore(self):
        for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
            for name in "shop_etcd", "tasks.shop_etcd":
                self.assertTrue(self.is_served(self.root, version, name), (version, name))

    def test_extended_master_secret_and_encrypt_then_mac_stay(self):
        if IS_ETCD:
            self.skipTest("Go has no encrypt-then-MAC")
        text = subprocess.run(["openssl", "s_client", "-connect", self.address, "-cert", self.root, "-tls1_2",
                               "-cipher", "ECDHE-RSA-AES128-SHA", "-tlsextdebug"],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True).stdout
        self.assertIn("Extended master secret: yes", text)
        self.assertIn('"encrypt-then-mac"', text)

    def test_password_is_ignored_without_auth_also_if_a_token_exists(self):
        if not IS_ETCD:
            self.node.shell("token", "create", "admin", "--all")
            self.node.wait_until("a wrong secret is refused", lambda: "authentication failed" in self.etcdctl(
                self.root, "--user=admin:wrong", "get", "key"))
        self.assertEqual(self.etcdctl(self.root, "--user=app:unused", "get", "key"), "value")

    def test_last_common_name_selects_the_user(self):
        subjects = {"Doe, John": "/CN=Doe, John", "ci+deploy@example.org": r"/CN=ci\+deploy@example.org",
                    "alice": "/DC=org/CN=Users/CN=alice", '#a "<b>;\\00 ': r'/CN=#a "<b>;\\00 ', "Jürgen": "/CN=Jürgen"}
        for user in "root", *subjects:
            self.etcdctl(self.root, "user", "add", user, "--no-password")
            self.etcdctl(self.root, "user", "grant-role", user, "root")
        self.assertEqual(self.etcdctl(self.root, "auth", "enable"), "Authentication Enabled")
        for subject in subjects.values():
            self.assertEqual(self.etcdctl(self.issue(subject, ca=self.ca), "get", "key"), "value", subject)
        for subject in "/CN=root/CN=nobody", "/CN=root,", r"/CN=ro\\ot", "/O=root":
            self.assertIn("Error: etcdserver:", self.etcdctl(self.issue(subject, ca=self.ca), "get", "key"), subject)
        self.assertIn("Error: etcdserver:", self.etcdctl(self.with_nul(), "get", "key"))

    def with_nul(self):
        """A certificate for "root", a NUL and "x". The CA signs a certificate whose name was changed."""
        path = self.issue("/CN=root_x")
        text = pathlib.Path(path).read_text()
        key, certificate = text[:text.index(ssl.PEM_HEADER)], text[text.index(ssl.PEM_HEADER):]
        changed = ssl.DER_cert_to_PEM_cert(ssl.PEM_cert_to_DER_cert(certificate).replace(b"root_x", b"root\0x"))
        for signer in ["-signkey", path], ["-CA", self.ca, "-CAkey", self.ca, "-clrext"]:
            changed = subprocess.check_output(["openssl", "x509", *signer], input=changed, text=True)
        pathlib.Path(path).write_text(key + changed)
        return path


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:], warnings="ignore")

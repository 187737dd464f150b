"""A real kube-apiserver on loopback, without kubelets or controllers, and a client for it."""
import contextlib
import http.client
import json
import pathlib
import secrets
import ssl
import subprocess
import threading
import time

from support.lib.http_client import figures
from support.lib.ports import free_ports
from support.lib.process import Process

PACKAGE = "kubernetes-server=1.34"
TIMEOUT_S = 90
REUSE_S = 30  # the server closes a connection that is idle for 90 s


class Refused(OSError):
    def __init__(self, status, text):
        super().__init__(f"{status} {text}")
        self.status = status


class ApiServer(Process):
    def __init__(self, store, *flags):
        super().__init__("kube-apiserver")
        flags = [f"--etcd-servers={','.join(store.urls)}", *flags]
        self.token, self.local = secrets.token_hex(), threading.local()
        self.port, = free_ports(1)
        key, cert, tokens = (pathlib.Path(self.folder, name) for name in ("key", "cert", "tokens"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", cert,
                        "-subj", "/CN=kube", "-addext", "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
        tokens.write_text(f"{self.token},admin,admin,system:masters\n")
        self.tls = ssl.create_default_context(cafile=cert)
        # The endpoint reconciler refuses a loopback address.
        self.words = ["kube-apiserver", *flags, "--bind-address=127.0.0.1",
                      f"--secure-port={self.port}", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
                      "--authorization-mode=AlwaysAllow", f"--token-auth-file={tokens}", f"--tls-cert-file={cert}",
                      f"--tls-private-key-file={key}", "--service-account-issuer=https://localhost",
                      f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
                      "--service-cluster-ip-range=10.96.0.0/24"]

    def restart(self):
        self.kill()
        self.local = threading.local()
        self.spawn()

    def connect(self):
        return http.client.HTTPSConnection("127.0.0.1", self.port, context=self.tls, timeout=TIMEOUT_S)

    def send(self, connection, method, target, body=None):
        """Raises OSError unless the request succeeds."""
        try:
            connection.request(method, target, body and json.dumps(body).encode(),
                               {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"})
            response = connection.getresponse()
            if response.status not in (200, 201):
                raise Refused(response.status, f"{method} {target}: {response.read(1000).decode()}")
            return response
        except OSError:
            connection.close()
            raise

    def text(self, method, target, body=None):
        """Each thread keeps its connection for a while."""
        if time.monotonic() > getattr(self.local, "until", 0):
            self.local.connection, self.local.until = self.connect(), time.monotonic() + REUSE_S
        return self.send(self.local.connection, method, target, body).read().decode()

    def request(self, method, target, body=None):
        return json.loads(self.text(method, target, body))

    def status(self, method, target, body=None):
        """200 for any success."""
        try:
            self.text(method, target, body)
            return 200
        except Refused as error:
            return error.status

    @contextlib.contextmanager
    def watch(self, path, version):
        """An iterator over the events."""
        with contextlib.closing(self.connect()) as connection:
            yield map(json.loads, self.send(connection, "GET", f"{path}?watch=true&resourceVersion={version}"))

    def metric(self, name, *labels):
        """The sum of the series that have all these labels."""
        lines = [line for line in self.text("GET", "/metrics").splitlines() if all(each in line for each in labels)]
        return figures("\n".join(lines)).get(name, 0)

"""The cluster key and the certificates of a round in the security mode."""
import pathlib
import ssl

import grpc

from support.lib.node import new_secret
from support.lib.pki import Pki

# With mTLS, every client has a certificate. One without a common name says nothing about its client.
SUBJECTS = {"root": "/CN=root", "certified-user": "/CN=certified-user", "certified-token": "/CN=certified-token",
            "nameless": "/O=nameless"}


class Tls:
    def __init__(self, nodes):
        key, folder = nodes[0].data.with_name("cluster.key"), nodes[0].data.with_name("tls")
        new_secret(nodes[0].build, "key", key)
        folder.mkdir()
        pki = Pki(folder, {node.host.address for node in nodes})
        self.flags = [f"--cluster-key-file={key}", f"--tls-cert={pki.server_cert}", f"--tls-key={pki.server_key}",
                      f"--tls-ca={pki.ca}", f"--tls-client-ca={pki.ca}"]
        self.for_grpc, self.for_http = {}, {}
        for name, subject in SUBJECTS.items():
            cert, key = pki.issue(name, "-subj", subject, "-CA", pki.ca, "-CAkey", pki.ca.replace(".pem", ".key"),
                                  "-addext", "basicConstraints=CA:false")
            self.for_grpc[name] = grpc.ssl_channel_credentials(
                *(pathlib.Path(file).read_bytes() for file in (pki.ca, key, cert)))
            self.for_http[name] = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            self.for_http[name].load_verify_locations(pki.ca)
            self.for_http[name].load_cert_chain(cert, key)

"""A CA with certificates for servers and a client, like those that kubeadm makes for etcd."""
import ssl
import subprocess
import tempfile
import urllib.request
import zlib


def issue(folder, name, *options):
    """Returns the files of a certificate and its key. It is self-signed unless the options of openssl name a CA."""
    cert, key = f"{folder}/{name}.pem", f"{folder}/{name}.key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-keyout", key, "-out", cert, "-subj", f"/CN={name}", *options], check=True, capture_output=True)
    return cert, key


def self_signed(folder, *options):
    """The settings of a node that serves HTTPS."""
    folder = tempfile.mkdtemp(dir=folder)  # apart from the data
    return dict(zip(("tls_cert", "tls_key"), issue(folder, "node", *options)))


class Pki:
    def __init__(self, folder, hosts, names=()):
        """From now on, urllib is this client."""
        self.folder = folder
        self.ca, key = self.issue("etcd-ca")
        self.leaf = "-CA", self.ca, "-CAkey", key, "-addext", "basicConstraints=CA:false", "-addext"
        subjects = ",".join([f"IP:{host}" for host in hosts] + [f"DNS:{name}" for name in names])
        self.server_cert, self.server_key = self.issue("server", *self.leaf, f"subjectAltName={subjects}")
        self.cert, self.key = self.issue_client("kube-apiserver-etcd-client")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.ca)
        context.load_cert_chain(self.cert, self.key)
        urllib.request.install_opener(urllib.request.build_opener(urllib.request.HTTPSHandler(context=context)))

    def issue(self, name, *options):
        return issue(self.folder, name, *options)

    def issue_client(self, name):
        return self.issue(name, *self.leaf, "extendedKeyUsage=clientAuth")

    def settings(self):
        """Those of a node whose clients need mTLS."""
        return {"tls_cert": self.server_cert, "tls_key": self.server_key, "tls_ca": self.ca, "tls_client_ca": self.ca,
                "etcd_trust_client_ca": "true"}


def policy(folder, *lines):
    """The environment in which GnuTLS has this crypto policy."""
    text = "".join(f"{line}\n" for line in lines)
    path = folder / f"policy-{zlib.crc32(text.encode())}"
    path.write_text(text)
    return {"GNUTLS_SYSTEM_PRIORITY_FILE": str(path)}


def policy_without(folder, *algorithms):
    """An algorithm looks like "cipher = AES-128-GCM"."""
    return policy(folder, "[overrides]", *(f"tls-disabled-{each}" for each in algorithms))

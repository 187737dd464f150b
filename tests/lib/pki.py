"""A CA with certificates for servers and a client, like those that kubeadm makes for etcd."""
import ssl
import subprocess
import urllib.request


class Pki:
    def __init__(self, folder, hosts, names=()):
        """From now on, urllib is this client."""
        self.folder = folder
        self.ca, key = self.issue("etcd-ca")
        leaf = "-CA", self.ca, "-CAkey", key, "-addext", "basicConstraints=CA:false", "-addext"
        subjects = ",".join([f"IP:{host}" for host in hosts] + [f"DNS:{name}" for name in names])
        self.server_cert, self.server_key = self.issue("server", *leaf, f"subjectAltName={subjects}")
        self.cert, self.key = self.issue("kube-apiserver-etcd-client", *leaf, "extendedKeyUsage=clientAuth")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.ca)
        context.load_cert_chain(self.cert, self.key)
        urllib.request.install_opener(urllib.request.build_opener(urllib.request.HTTPSHandler(context=context)))

    def issue(self, name, *options):
        cert, key = f"{self.folder}/{name}.pem", f"{self.folder}/{name}.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-keyout", key, "-out", cert, "-subj", f"/CN={name}", *options],
                       check=True, capture_output=True)
        return cert, key

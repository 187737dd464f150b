"""The etcd cluster that the page on moving begins with: Debian's service on three hosts, with mTLS and users."""
import shutil
import sys
import tempfile

from support.lib.pki import Pki
from support.lib.timing import wait_for

CLIENT = "etcdctl --cacert /etc/etcd/ca.pem --cert /etc/etcd/server.pem --key /etc/etcd/server.key"
SETTINGS = """ETCD_NAME={name}
ETCD_DATA_DIR=/var/lib/etcd
ETCD_LISTEN_CLIENT_URLS=https://{address}:2379
ETCD_ADVERTISE_CLIENT_URLS=https://{address}:2379
ETCD_LISTEN_PEER_URLS=https://{address}:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://{address}:2380
ETCD_INITIAL_CLUSTER={cluster}
"""
TLS = """ETCD_{0}CERT_FILE=/etc/etcd/server.pem
ETCD_{0}KEY_FILE=/etc/etcd/server.key
ETCD_{0}TRUSTED_CA_FILE=/etc/etcd/ca.pem
ETCD_{0}CLIENT_CERT_AUTH=true
"""
INSTALL = """set -e
id etcd || useradd --system --user-group etcd
rm -rf /etc/etcd
install -D -o etcd -m 600 -t /etc/etcd etcd-files/*.pem etcd-files/*.key
install -d -o etcd -m 700 /var/lib/etcd
cp etcd-files/settings /etc/default/etcd
systemctl start etcd
"""
# Each may have succeeded although it timed out.
CONTENT = [("put greeting hello", ""), ("user add root:secret", "already exists"), ("role add root", "already exists"),
           ("user grant-role root root", ""), ("--user root:secret auth enable", "")]


def set_up(members):
    if not shutil.which("etcd"):
        print("skipped: etcd is not on the PATH; sh deploy/packages.sh etcd installs it")
        sys.exit(77)
    cluster = ",".join(f"{host.name}=https://{host.address}:2380" for host in members)
    pki = Pki(tempfile.mkdtemp(dir=members[0].disk), [host.address for host in members])
    for host in members:
        files = host.disk / "root/etcd-files"
        files.mkdir()
        for name, path in ("ca.pem", pki.ca), ("server.pem", pki.server_cert), ("server.key", pki.server_key):
            shutil.copy(path, files / name)
        if host is members[0]:
            shutil.copy(f"{pki.folder}/etcd-ca.key", files / "ca.key")
        (files / "settings").write_text(SETTINGS.format(name=host.name, address=host.address, cluster=cluster) +
                                        TLS.format("") + TLS.format("PEER_"))
        code, output = host.run(INSTALL)
        assert code == 0, output
    for words, is_done in CONTENT:
        wait_for(words, lambda: succeeds(members[0], words, is_done))


def succeeds(host, words, text_if_done):
    code, output = host.run(f"{CLIENT} --endpoints https://{host.address}:2379 {words}")
    return code == 0 or text_if_done and text_if_done in output

#!/usr/bin/python3
"""kubeadm's preflight check of an external etcd, with mTLS and DNS names. It runs in a user namespace, which makes it
root and gives it the names. The checks of the machine may fail.
"""
import json
import pathlib
import subprocess

from etcd_compat.programs import apiserver, harness, install

UNSHARE = "unshare", "--map-root-user", "--mount"
CHECK = "ExternalEtcdVersion"


def preflight(store, folder):
    """The output, in which each failed check is a warning."""
    hosts, config = pathlib.Path(folder, "hosts"), pathlib.Path(folder, "kubeadm.yaml")
    hosts.write_text("".join(f"{host} {name}\n" for host, name in zip(store.hosts, harness.NAMES)))
    external = {"endpoints": [f"https://{name}:{store.ports[0]}" for name in harness.NAMES],
                "caFile": store.pki.ca, "certFile": store.pki.cert, "keyFile": store.pki.key}
    documents = [{"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": "192.0.2.1"},
                  "nodeRegistration": {"name": harness.NAMES[0], "criSocket": f"unix://{folder}/none"}},
                 {"kind": "ClusterConfiguration", "kubernetesVersion": "v1.34.0", "etcd": {"external": external}}]
    config.write_text("\n---\n".join(json.dumps({"apiVersion": "kubeadm.k8s.io/v1beta4"} | each) for each in documents))
    return harness.call(*UNSHARE, "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@" 2>&1', hosts, "env",
                        f"KUBEADM_INIT_DRYRUN_DIR={folder}", "kubeadm", "init", "phase", "preflight", "--dry-run",
                        "--v=1", f"--config={config}", "--ignore-preflight-errors=all")


def test(store, folder):
    output = preflight(store, folder)
    assert "validating the external etcd version" in output and "ExternalEtcd" not in output, output
    yield "the check passes"
    store.kill(2)
    output = preflight(store, folder)
    assert CHECK in output, output
    yield "it fails without the last node"


def namespaces(_):
    if subprocess.run([*UNSHARE, "true"]).returncode:
        install.skip("no user namespaces")


harness.main(test, namespaces, install.conda(apiserver.PACKAGE, "kubeadm"), mtls=True)

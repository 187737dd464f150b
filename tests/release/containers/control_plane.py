"""A real kube-apiserver, which stores its objects in ConureDB, with helm and kubectl as its clients."""
import base64
import contextlib
import json
import os
import pathlib
import time

from support.lib.cluster import Cluster, one_host
from support.lib.timing import wait_for
from etcd_compat.programs import apiserver, harness, install
from etcd_compat.programs.harness import call

CHART = pathlib.Path(__file__).resolve().parents[3] / "deploy/helm"
NAMESPACE = "restricted"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
# Only the name and scope of the Prometheus Operator's definition: it accepts any content.
MONITORS = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
            "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced",
                     "names": {"plural": "servicemonitors", "kind": "ServiceMonitor"},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": {
                         "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}]}}


def provide(build, helm_version):
    install.provide(build, [install.conda(apiserver.PACKAGE, "kube-apiserver"),
                            install.conda("kubernetes-client=1.34", "kubectl"),
                            install.conda(f"kubernetes-helm={helm_version}", "helm")])


def kubectl(*arguments, **options):
    return call("kubectl", *arguments, **options)


def get(*arguments):
    return json.loads(kubectl("get", "--output=json", *arguments))


def create(manifest):
    kubectl("create", "--filename=-", input=json.dumps(manifest))


def secret(name):
    return {key: base64.b64decode(value).decode() for key, value in get("secret", name)["data"].items()}


def helm(command, release, *values, chart=CHART):
    """`values` are flags, or arguments of --set. Returns the output, which ends with the notes."""
    return call("helm", command, release, chart, *(each if each[0] == "-" else f"--set={each}" for each in values))


def upgrade(release, *values):
    return helm("upgrade", release, "--reset-then-reuse-values", *values)


def write_kubeconfig(api, folder):
    cluster = {"server": f"https://127.0.0.1:{api.port}", "certificate-authority": f"{api.folder}/cert"}
    path = pathlib.Path(folder, "kubeconfig")
    path.touch(0o600)
    path.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": cluster}], "users": [{"name": "test", "user": {"token": api.token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}]}))
    os.environ.update(KUBECONFIG=str(path), KUBECACHEDIR=f"{folder}/cache", HELM_CACHE_HOME=f"{folder}/cache")
    return path


@contextlib.contextmanager
def running(folder, build, *controllers):
    """The namespace of kubectl and helm enforces the restricted Pod Security level."""
    with Cluster(build, hosts=one_host(1)) as store:
        with apiserver.ApiServer(store) as api:
            wait_for("kube-apiserver is ready", lambda: api.text("GET", "/readyz"))
            kubeconfig = write_kubeconfig(api, folder)
            api.request("POST", "/api/v1/namespaces", {
                "metadata": {"name": NAMESPACE, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
            api.request("POST", f"{CORE}/serviceaccounts", {"metadata": {"name": "default"}})
            create(MONITORS)
            with harness.Program("controllers", "kube-controller-manager", f"--kubeconfig={kubeconfig}",
                                 "--leader-elect=false", "--secure-port=0",
                                 f"--controllers={','.join(controllers)}"):
                wait_for("ServiceMonitors are served", lambda: get("servicemonitors"))
                yield api


def report(steps):
    began = time.monotonic()
    for step in steps:
        print(f"{time.monotonic() - began:6.1f} s  {step}", flush=True)
        began = time.monotonic()

"""A control plane node that kubeadm creates in the namespaces of cluster.sh. The test starts and kills its kubelet,
because systemd cannot run with read-only cgroups.
"""
import json
import os
import pathlib
import subprocess

from control_plane import call, get, kubectl
from support.lib.timing import wait_for

ADDRESS = "10.77.0.1"
CLUSTER = pathlib.Path(__file__).with_name("cluster.sh")
NODE = pathlib.Path(os.environ["CLUSTER_DIR"], "node")
KUBELET = "kubeadm-kubelet"
CTR = "ctr", "--namespace=k8s.io"


def configuration(etcd_version):
    documents = [
        {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": ADDRESS},
         "timeouts": {"controlPlaneComponentHealthCheck": "10m"},
         "nodeRegistration": {"taints": [], "kubeletExtraArgs": [{"name": "node-ip", "value": ADDRESS}]}},
        {"kind": "ClusterConfiguration", "kubernetesVersion": call("kubeadm", "version", "--output=short"),
         "imageRepository": "localhost", "etcd": {"local": {"imageTag": etcd_version}},
         "dns": {"disabled": True}, "proxy": {"disabled": True},
         "certificateValidityPeriod": "8760h", "networking": {"serviceSubnet": "10.79.0.0/24"},
         "controllerManager": {"extraArgs": [{"name": "flex-volume-plugin-dir", "value": "/var/lib/flexvolume"}]}}]
    kubelet = (NODE / "etc/kubelet.yaml").read_text().replace(f"{NODE}/pki", "/etc/kubernetes/pki")
    version = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
    return "\n---\n".join([kubelet, *(json.dumps(version | each) for each in documents)])


def create(etcd_version):
    config = NODE / "etc/kubeadm.yaml"
    config.write_text(configuration(etcd_version))
    with subprocess.Popen(["kubeadm", "init", f"--config={config}", "--skip-token-print"], stdout=subprocess.PIPE,
                          text=True) as kubeadm:
        for line in kubeadm.stdout:
            print(line, end="", flush=True)
            if line.startswith("[kubelet-start] Starting"):
                start_kubelet()
    assert not kubeadm.returncode, "kubeadm init has failed"


def start_kubelet():
    call(CLUSTER, "start", KUBELET)


def running_containers():
    return {line.split()[0] for line in call(*CTR, "tasks", "list").splitlines() if line.endswith("RUNNING")}


def kill_kubelet_and_pods():
    call(CLUSTER, "kill", KUBELET)

    def kill_all():
        found = running_containers()
        for container in found:
            call(*CTR, "tasks", "kill", "--signal=KILL", container)
        return not found

    wait_for("all containers have ended", kill_all)


def ready_pods():
    """By the name of their container. The status of a killed pod still says that it is ready, so ask containerd."""
    kubectl("get", "--raw=/readyz")
    running = running_containers()
    return {status["name"]: pod for pod in get("pods", "--all-namespaces")["items"]
            for status in pod["status"].get("containerStatuses", [])
            if status["ready"] and status["containerID"].split("/")[-1] in running}

"""Runs the sections of move-kubeadm.md on a cluster that kubeadm creates, with an operator's mistakes between them.
It runs on the node of cluster.sh. The arguments are the archive and the version of etcd.
"""
import collections
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
import time

import kubeadm_node as node
from control_plane import call, get, kubectl
from etcd_compat.programs import harness
from etcd_compat.programs.harness import equal
from support.lib import timing
from support.lib.timing import wait_for
from system.docs import examples

timing.PATIENCE_S = harness.TIMEOUT_S = 600
timing.POLL_S = 1
STAGED = pathlib.Path(__file__).resolve().parents[3]
MANIFEST = pathlib.Path("/etc/kubernetes/manifests/etcd.yaml")
PKI = pathlib.Path("/etc/kubernetes/pki")
CONTROL_PLANE = "kube-apiserver", "kube-controller-manager", "kube-scheduler"
# CoreDNS is not installed, and a busy machine may need more than the 15 s that the Job gets.
ONLY_WARN = "--ignore-preflight-errors=CreateJob,CoreDNSUnsupportedPlugins,CoreDNSMigration"
ENDPOINT_FLAG = f"--etcd-servers=https://{node.ADDRESS}:2379"


class Operator:
    """Types the commands of the page. Only the list of the nodes differs."""

    def __init__(self):
        self.profile, self.sections, self.followed = "", collections.defaultdict(list), set()
        heading = None
        for prompt, command, lines in examples.split(STAGED / "deploy/docs/move-kubeadm.md"):
            text = "".join(lines)
            if prompt:
                self.sections[heading].append((command.replace("10.0.0.1 10.0.0.2 10.0.0.3", node.ADDRESS), text))
            else:
                heading = [heading, *re.findall(r"^## (.*)", text, re.MULTILINE)][-1]

    def type(self, command, expected="...", code=0):
        print(f"# {command}", flush=True)
        with tempfile.TemporaryFile("w+") as output:  # a process in the background would keep a pipe open
            done = subprocess.run(["bash", "-c", f"cd\n{self.profile}{command}"], stdin=subprocess.DEVNULL,
                                  stdout=output, stderr=output, timeout=2 * timing.PATIENCE_S)
            output.seek(0)
            printed = output.read()
        print(printed, end="", flush=True)
        equal(done.returncode, code)
        assert examples.matches(expected, printed), f"expected: {expected}"
        if re.match("(export|umask) ", command):
            self.profile += command + "\n"
        return printed

    def follow(self, heading):
        assert self.sections[heading], heading
        for command, expected in self.sections[heading]:
            self.type(command, expected)
        self.followed.add(heading)


operator = Operator()
written = []


def secrets():
    return get("secrets")["items"]


def await_pods():
    """Returns the ids of the control plane's containers."""
    def containers():
        pods = node.ready_pods()
        return pods["pause"] and [pods[name]["status"]["containerStatuses"][0]["containerID"] for name in CONTROL_PLANE]

    return wait_for("all pods are ready", containers)


def check_objects(step):
    """Each step leaves a Secret, which must keep its UID, version and content, and rolls out a pod."""
    await_pods()
    equal(secrets(), written)
    name = f"step-{len(written):02}"
    kubectl("create", "secret", "generic", name, f"--from-literal=step={step}")
    written.append(get("secret", name))
    kubectl("set", "env", "deployment/web", f"STEP={name}")
    kubectl("rollout", "status", "deployment/web")


def etcd_logs():
    """One for each start of its container."""
    return set(pathlib.Path("/var/log/pods").glob("kube-system_etcd-*/etcd/*.log"))


def await_etcd_exit(earlier_logs, reason):
    def has_exited():
        text = "".join(log.read_text() for log in etcd_logs() - earlier_logs)
        assert "ready to serve client requests" not in text, "etcd has returned"
        return re.search(f'"level":"fatal".*{reason}', text)

    print(wait_for("etcd exits", has_exited)[0])


def restart_everything():
    """As at a boot in which the kubelet comes first, so that etcd finds its ports free."""
    node.kill_kubelet_and_pods()
    operator.type("systemctl stop conuredb")
    logs = etcd_logs()
    node.start_kubelet()
    if MANIFEST.exists():
        await_etcd_exit(logs, "not a directory")
    # etcd holds its ports for a moment at each attempt. systemd would start the node again.
    operator.type("until systemctl start conuredb && conure-launch ready --wait --config $CONFIG; do sleep 1; done")
    await_pods()


def etcd_pods():
    return get("pods", "--all-namespaces", "--selector=component=etcd")["items"]


def remove_etcd_pod():
    wait_for("etcd's pod is listed", etcd_pods)
    operator.follow("If etcd's pod returns")
    wait_for("etcd's pod is deleted", lambda: not etcd_pods())


def create_cluster():
    node.create(sys.argv[2])
    kubectl("create", "deployment", "web", "--image=localhost/pause:test")


def undo_failed_move():
    operator.follow("Prepare")
    move, = (command for command, _ in operator.sections["Migrate"] if "--start" in command)
    operator.type("set -o pipefail; " + move.replace("--now conuredb", "--now misspelt"), code=4)
    operator.follow("If the migration fails")


def move():
    before = await_pods()
    operator.follow("Migrate")
    operator.type("ps -o user= -p $(cat /var/lib/conuredb/run/raftd.lock)", "conuredb")
    wait_for("etcd's pod is deleted", lambda: not etcd_pods())
    equal(await_pods(), before)


def upgrade_command(kubeadm="kubeadm"):
    return f"{kubeadm} upgrade apply --yes {ONLY_WARN} {call(kubeadm, 'version', '--output=short')}"


def put_manifest_back():
    """With the commands for a failed move, which also try to put the data back."""
    for command, _ in operator.sections["If the migration fails"]:
        if " mv " in command:
            operator.type(command)
    assert MANIFEST.exists()
    restart_everything()


def upgrade_with_local_etcd():
    operator.type(upgrade_command(STAGED / "newer/kubeadm"), "...the list of etcd endpoints...", code=1)
    assert not MANIFEST.exists()


def create_manifest_again():
    logs = etcd_logs()
    operator.type(f"kubeadm init phase etcd local --config {node.NODE}/etc/kubeadm.yaml")
    await_etcd_exit(logs, "address already in use")
    wait_for("etcd's pod is listed", etcd_pods)
    operator.type(upgrade_command(), "...SUCCESS...")  # kubeadm takes ConureDB's responses for those of the pod
    assert MANIFEST.exists()
    restart_everything()


def has_all_endpoints():
    return ENDPOINT_FLAG in node.ready_pods()["kube-apiserver"]["spec"]["containers"][0]["command"]


def tell_kubernetes():
    operator.follow("Tell Kubernetes")
    wait_for("the API server has all endpoints", has_all_endpoints)


def pause_controllers():
    """With the commands of undo.md, whose own test has no static pods."""
    def is_running():
        return "kube-controller" in call("ps", "-eo", "comm")

    stop, start = re.findall(r"`(mv .*?)`", (STAGED / "deploy/docs/undo.md").read_text())
    assert is_running()
    operator.type(stop)
    wait_for("the controller manager has stopped", lambda: not is_running())
    operator.type(start)
    wait_for("the controller manager runs", is_running)


def etcd_certificates():
    return [(PKI / name).read_text() for name in ("etcd/server.crt", "apiserver-etcd-client.crt")]


def expiring():
    """The node's metrics that would raise an alert about a certificate."""
    metrics = operator.type("curl -s --cacert $ETCDCTL_CACERT --cert $PKI/etcd/peer.crt --key $PKI/etcd/peer.key "
                            "--oauth2-bearer $(cat admin.token) https://127.0.0.1:8081/metrics | grep ^conure.*expires")
    ends = re.findall(r"^conure_(\w+)_expires_timestamp_seconds.* (\d+)$", metrics, re.MULTILINE)
    return {name for name, end in ends if int(end) < time.time() + 14 * 86400}


def reconnect():
    operator.type("systemctl restart conuredb")
    await_pods()


def renew_certificates():
    """They first get ten days, so that the node's metrics show which ones are in use."""
    operator.type(f"sed s/8760h/240h/ {node.NODE}/etc/kubeadm.yaml > short.yaml && for name in etcd-server "
                  "apiserver-etcd-client; do kubeadm certs renew $name --config short.yaml; done && "
                  "cp $PKI/etcd/server.* /etc/conuredb/tls")
    reconnect()
    before = etcd_certificates()
    operator.type("kubeadm certs renew all")
    equal(etcd_certificates(), before)
    assert "etcd" not in operator.type("kubeadm certs check-expiration")
    equal(expiring(), {"certificate", "client_certificate"})
    operator.follow("Renew the certificates")
    equal(ssl.get_server_certificate((node.ADDRESS, 2379)), etcd_certificates()[0])
    reconnect()
    equal(expiring(), set())


def upgrade():
    before = etcd_certificates()
    os.environ["PATH"] = f"{STAGED}/newer:{os.environ['PATH']}"
    version = call("kubeadm", "version", "--output=short")
    operator.type(f"kubeadm upgrade plan {ONLY_WARN} {version}")
    operator.type(upgrade_command(), "...SUCCESS...")
    operator.type("kubeadm upgrade node")
    assert not MANIFEST.exists()
    equal(etcd_certificates(), before)
    restart_everything()
    wait_for("the kubelet is upgraded", lambda: get("node", "node")["status"]["nodeInfo"]["kubeletVersion"] == version)
    assert version in kubectl("get", "--raw=/version")
    wait_for("the API server has all endpoints", has_all_endpoints)


def move_back():
    operator.follow("Migrate back")
    wait_for("etcd's pod is ready", lambda: node.ready_pods()["etcd"])
    operator.type("kubeadm certs check-expiration", "...etcd-server...")


STEPS = (create_cluster, undo_failed_move, move, put_manifest_back, remove_etcd_pod, upgrade_with_local_etcd,
         create_manifest_again, remove_etcd_pod, tell_kubernetes, pause_controllers, renew_certificates,
         restart_everything, upgrade, move_back)


def set_up():
    """systemctl, ssh and scp are those of the manual's other procedures."""
    shutil.copytree(STAGED / "tests/system/docs/stand_ins", "/run/test/stand_ins")
    pathlib.Path(f"/run/test/{node.ADDRESS}.pid").write_text(str(os.getpid()))
    shutil.copy(sys.argv[1], pathlib.Path.home())
    os.environ.update(PATH=f"/run/test/stand_ins:/usr/local/bin:{os.environ['PATH']}",
                      KUBECONFIG="/etc/kubernetes/admin.conf")


def main():
    set_up()
    for step in STEPS:
        began = time.monotonic()
        step()
        check_objects(step.__name__)
        print(f"passed: {step.__name__} ({time.monotonic() - began:.0f} s)", flush=True)
    equal(operator.followed, set(operator.sections))


if __name__ == "__main__":
    main()

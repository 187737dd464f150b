"""What an operator does with the chart, while a client writes. helm_pods.py runs this on the node of cluster.sh.

usage: helm_steps.py STEP...

Each step yields its results. It may use `shared()`, a release of three pods, and leaves that with three pods.
"""
import contextlib
import json
import pathlib
import re
import subprocess
import sys
import time
import traceback

import control_plane
from control_plane import CHART, NAMESPACE, call, create, get, kubectl, secret
from helm_release import Client, Release, cut_off, wait
from support.lib.http_client import figures

SOURCE = CHART.parents[1]
SHELL = "conure-repl", "--data-dir", "/var/lib/conuredb"
BACKUP = "backup.enabled=true", "backup.existingClaim=backups"
RELEASES = {}
STEPS = {}


def step(function):
    STEPS[function.__name__] = function
    return function


def install(name, *values, **options):
    RELEASES[name] = Release(name, *values, **options)
    return RELEASES[name]


def uninstall_all():
    while RELEASES:
        RELEASES.popitem()[1].uninstall()


def shared():
    if "conure" not in RELEASES:
        install("conure", "networkPolicy.enabled=true").check(3)
    RELEASES["conure"].begin_count()
    return RELEASES["conure"]


def refusal(function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        return str(error)
    raise AssertionError(f"{arguments} has succeeded")


def change():
    return f"podAnnotations.changed=at-{time.time_ns()}"


# ---- a healthy release

@step
def first_use():
    db = shared()
    db.follow_notes()
    for host in "conure", f"conure.{NAMESPACE}", f"conure.{NAMESPACE}.svc.cluster.local":
        assert Client(host, db.token, db.ca).request(db.service, "GET", "/kv/hello").strip() == "world"
    assert Client("conure", None, db.ca).refusal(db.service).startswith("401")
    assert "sandbox_incomplete" not in db.log(0)
    yield "the notes work, and all names of the Service; a client without the token is refused"
    assert "Succeeded" in call("helm", "test", db.name)
    yield f"helm test passes: {db.check(3, may_fail=False)}"


@step
def doctor():
    for command in "doctor", "self-test":
        shared().execute(0, "conure-launch", command)
        yield f"{command} passes in a pod"


@step
def upgrade():
    db = shared()
    old = db.uids()
    db.upgrade("settings.history=128MiB", *BACKUP, change())
    yield db.check(3, may_fail=False)
    assert not old & db.uids()


@step
def upgrade_with_pod_down():
    db = shared()
    old, address = db.uids(), db.address(0)
    with cut_off(address):
        db.await_no_traffic(address)
        db.await_more_writes()
        db.begin_count()
        db.upgrade(change())
        wait("pod 2 waits", lambda: "deletionTimestamp" in db.pod(2)["metadata"] and "pre-stop:" in db.log(2))
        assert "conure-test failed" in refusal(call, "helm", "test", db.name)
        db.await_more_writes(300)  # this takes longer than a hook that gives up
        assert db.uids() == old
    yield f"the upgrade waits for pod 0, and helm test fails meanwhile: {db.check(3, may_fail=False)}"
    assert not old & db.uids()


@step
def eviction():
    def evict(name):
        body = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})
        kubectl("create", "--raw", f"/api/v1/namespaces/{NAMESPACE}/pods/{name}/eviction", "--filename=-", input=body)
    db = shared()
    wait("one pod may be evicted", lambda: get("pdb", "conure")["status"]["disruptionsAllowed"] == 1)
    evict("conure-0")
    assert "disruption budget" in refusal(evict, "conure-1")
    yield f"one pod is evicted, a second is not: {db.check(3, may_fail=False)}"


@step
def scale():
    db = shared()
    for count in 5, 3, 5:
        yield f"{count} pods: {db.scale(count)}"
        assert db.execute(0, *SHELL, "wait", str(count)) == f"healthy: {count} voters"
    db.lose_volumes(0)
    yield f"pod 0 has lost its volume: {db.check(5)}"
    yield f"3 pods: {db.scale(3)}"
    db.upgrade("members=1")
    assert db.execute(0, *SHELL, "wait", "1", "--timeout", "10m") == "healthy: 1 voter"
    wait("one member", lambda: db.has_members(1))
    yield f"1 pod, in two steps: {db.scale(1)}"
    yield f"3 pods: {db.scale(3)}"


@step
def restart():
    db = shared()
    logs = [subprocess.Popen(["kubectl", "logs", "--follow", f"conure-{i}"], stdout=subprocess.PIPE, text=True)
            for i in range(3)]
    assert all(log.stdout.readline() for log in logs)
    kubectl("delete", "pods", db.selector, "--wait=false")
    assert all("event=stopped" in log.communicate(timeout=300)[0] for log in logs)
    yield f"all pods stop cleanly and return: {db.check(3)}"
    for pod in db.pods():
        container = pod["status"]["containerStatuses"][0]["containerID"].split("//")[1]
        call("ctr", "--namespace=k8s.io", "tasks", "kill", "--signal=SIGKILL", container)
    kubectl("delete", "pods", db.selector)
    yield f"all pods are killed and return: {db.check(3)}"


# ---- beyond the fault tolerance

def lose_majority(db, count, reason):
    """The first pods lose their volumes while the others are unreachable. Pod 0 must give this reason to wait."""
    lost, survivors = range(count // 2 + 1), range(count // 2 + 1, count)
    db.stop_writes()
    db.await_copy(count - 1)
    addresses = [db.address(i) for i in survivors]
    with cut_off(*addresses):
        for address in addresses:
            db.await_no_traffic(address)
        db.lose_volumes(*lost)
        wait("pod 0 decides", lambda: re.search(f"{reason}|cluster_created", db.log(0)))
        assert "cluster_created" not in db.log(0)
        db.client.refusal(db.service)
    wait("pod 0 finds the survivors", lambda: "did not add this node" in db.log(0))
    assert not any("cluster_created" in db.log(i) for i in lost)
    assert not any("child_killed" in db.log(i) for i in survivors), "a daemon hangs without DNS"
    db.client.refusal(db.service)
    return f"{len(lost)} empty pods of {count} create no cluster, and the Service is down"


def recover(db, count):
    """As in deploy/docs/helm.md, from the last pod."""
    db.upgrade("maintenance=true")
    kubectl("delete", "pods", db.selector)
    wait("a pod without a node", lambda: "sleep" in db.execute(count - 1, "cat", "/proc/1/cmdline"))
    assert "Nothing was changed" in refusal(db.execute, count - 1, "conure-launch", "recover")
    assert "Done." in db.execute(count - 1, "conure-launch", "recover", "--yes")
    db.delete_claims(*set(range(5)) - {count - 1})
    db.upgrade("maintenance=false")
    kubectl("delete", "pods", db.selector)
    db.cluster_id = None
    return f"recovered with all {len(db.acknowledged)} writes: {db.check(count)}"


@step
def quorum_loss():
    shared().upgrade(*BACKUP)
    shared().check(3)
    yield lose_majority(shared(), 3, "a continuous backup exists")
    yield recover(shared(), 3)


@step
def quorum_loss_of_five():
    db = shared()
    db.upgrade("backup.enabled=false")
    db.check(3)
    db.scale(5)
    yield lose_majority(db, 5, "no answer from https://conure-3")  # the first silent seed
    yield recover(db, 5)
    db.scale(3)


def scrape(name):
    """As the ServiceMonitor tells Prometheus."""
    def value(reference):
        return secret(reference["name"])[reference["key"]]
    spec = get("servicemonitor", name)["spec"]
    service, = get("services", "--selector", ",".join(map("=".join, spec["selector"]["matchLabels"].items())))["items"]
    endpoint, = spec["endpoints"]
    tls = endpoint["tlsConfig"]
    assert endpoint["scheme"] == "https"
    assert [port["port"] for port in service["spec"]["ports"] if port["name"] == endpoint["port"]] == [8081]
    client = Client(tls["serverName"], value(endpoint["authorization"]["credentials"]), value(tls["ca"]["secret"]),
                    {"tls.crt": value(tls["cert"]["secret"]), "tls.key": value(tls["keySecret"])})
    return [figures(client.request(each["ip"], "GET", "/metrics", host=each["ip"]))
            for each in get("endpoints", service["metadata"]["name"])["subsets"][0]["addresses"]]


@step
def restore():
    old = shared()
    old.upgrade(*BACKUP)
    old.check(3)
    old.stop_writes()
    old.await_copy(0)
    folder = re.findall(r"event=backup_opened folder=\S*/(\S+)", old.log(0))[-1]
    kubectl("scale", "statefulset", old.name, "--replicas=0")
    wait("no pods", lambda: not old.pods())
    db = install("conure2", "existingSecret=conure-auth", "tls.clientAuth=true", "etcd.enabled=true",
                 "backup.enabled=true", "restore.existingClaim=backups", f"restore.path={folder}",
                 "serviceMonitor.enabled=true", "serviceMonitor.tokenSecret=conure-metrics",
                 acknowledged=old.acknowledged)
    yield f"{len(old.acknowledged)} writes are restored from the continuous backup, with mTLS: {db.check(3)}"
    db.lose_volumes(0)
    yield f"pod 0 has lost its volume, and is not restored again: {db.check(3)}"
    assert "Nothing was restored" in db.log(0, "restore")
    db.follow_notes()
    yield f"the notes work, and end the restore: {db.check(3, may_fail=False)}"
    assert "initContainers" not in db.pod(0)["spec"]
    assert Client("conure2", db.token, db.ca).refusal(db.service).startswith("403")
    token = db.execute(0, *SHELL, "token", "create", "prometheus", "--read", "prometheus/")
    kubectl("create", "secret", "generic", "conure-metrics", f"--from-literal=token={token}")
    assert [each["conure_raft_has_leader"] for each in scrape(db.name)] == [1, 1, 1]
    assert "Succeeded" in call("helm", "test", db.name)
    with open("/etc/hosts", "a") as hosts:  # of the node
        print(db.service, db.name, file=hosts)
    assert call("etcdctl", "--endpoints=https://conure2:2379", "--cacert=ca.crt", "--cert=tls.crt", "--key=tls.key",
                f"--user=admin:{db.token[-43:]}", "--dial-timeout=30s", "--command-timeout=30s",
                "get", "hello") == "hello\nworld"
    wait("a backup of each pod", lambda: all(
        db.execute(i, "sh", "-c", f"ls /var/backups/conuredb/conure2-{i}-*/*") for i in range(3)))
    yield "the ServiceMonitor, helm test, etcdctl and the backup work; a client without a certificate is refused"
    uninstall_all()


# ---- other installations

@step
def from_one_pod():
    """Kubernetes does not apply fsGroup to a hostPath volume, so an init container gives it to the node's user."""
    pathlib.Path("of-root").mkdir()
    create({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "of-root"}, "spec": {
        "storageClassName": "local", "capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"],
        "hostPath": {"path": str(pathlib.Path("of-root").resolve())},
        "claimRef": {"namespace": NAMESPACE, "name": "data-conure3-0"}}})
    comment, = re.findall(r"#   extraInitContainers:\n(?:#   .*\n)+", (SOURCE / "deploy/helm/values.yaml").read_text())
    example = comment.replace("#   ", "")
    pathlib.Path("values.yaml").write_text(re.sub(r"image: \S+", "image: localhost/conuredb:test", example) + """
extraEnv: [{name: COLOR, value: blue}]
extraVolumes: [{name: scratch, emptyDir: {}}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
""")
    with pod_security("baseline"):
        db = install("conure3", "tls.enabled=false", "replicas=1", "--values=values.yaml")
        yield f"one pod without TLS, on a volume of root: {db.check(1)}"
        db.follow_notes()
        assert db.execute(0, "sh", "-ec", "touch /scratch/file; echo $COLOR") == "blue"
        assert "Succeeded" in call("helm", "test", db.name)
        yield f"3 pods: {db.scale(3)}"
        db.lose_volumes(0)
        yield f"pod 0, once the only seed, has lost its volume: {db.check(3)}"
        RELEASES.pop(db.name).uninstall()


@step
def two_pods():
    yield install("conure4", "replicas=2").check(2)
    RELEASES.pop("conure4").uninstall()


@step
def previous_release():
    chart = SOURCE / "previous-chart"
    if not chart.exists():
        print("skipped: the sources of the previous release are missing", flush=True)
        return
    db = install("conure5", "image.tag=previous", chart=chart)
    db.check(3)
    if "\nversion: 0.4." in (chart / "Chart.yaml").read_text():
        with cut_off(db.address(0)):
            wait("pod 0 is down", lambda: get("statefulset", db.name)["status"]["readyReplicas"] == 2)
            assert "only 2 of 3 pods are ready" in refusal(db.upgrade, "image.tag=test")
        db.check(3)
        yield "the upgrade is refused while a pod is down"
    db.upgrade("image.tag=test")
    yield f"upgraded: {db.check(3)}"
    db.execute(0, *SHELL, "finish-upgrade")
    yield f"finished: {db.check(3, may_fail=False)}"
    RELEASES.pop(db.name).uninstall()


@step
def lone_container():
    """The example of deploy/docs/install.md, with kubectl in place of podman."""
    lines = re.search(r"```sh\npodman build.*?\n(.*?)```", (SOURCE / "deploy/docs/install.md").read_text(), re.S)[1]
    first, run, rest = lines.replace("\\\n", "").split("\n", 2)

    def container(name, line):
        return {"name": name, "image": "localhost/conuredb:test", "args": line.rpartition(" conuredb")[2].split(),
                "env": [{"name": key, "value": value} for key, value in re.findall(r" -e (\w+)=(\S+)", line)],
                "volumeMounts": [{"name": "token", "mountPath": re.search(r" -v conuredb-token:([^: ]+)", line)[1]}]}
    create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "conuredb", "namespace": "default"}, "spec": {
        "initContainers": [container("token", first)], "containers": [container("conuredb", run)],
        "volumes": [{"name": "token", "emptyDir": {}}]}})
    address = wait("an address", lambda: get("--namespace=default", "pod", "conuredb")["status"]["podIP"])
    wait("the container", lambda: get("--namespace=default", "pod", "conuredb")["status"]["phase"] == "Running")
    rest = rest.replace("podman exec conuredb", "kubectl --namespace=default exec conuredb --")
    assert call("sh", "-ec", rest.replace("127.0.0.1:8081", f"-H Host:127.0.0.1:8081 {address}:8081")) == "ready\nOK"
    assert Client(address, None).refusal(address).startswith("401")
    kubectl("--namespace=default", "delete", "pod", "conuredb")
    yield "the example works, and a client without the token is refused"


# ---- running the steps

@contextlib.contextmanager
def pod_security(level):
    label = "label", "--overwrite", "namespace", NAMESPACE
    kubectl(*label, f"pod-security.kubernetes.io/enforce={level}")
    try:
        yield
    finally:
        kubectl(*label, "pod-security.kubernetes.io/enforce=restricted")


def prepare():
    kubectl("create", "namespace", NAMESPACE)
    kubectl("config", "set-context", "--current", f"--namespace={NAMESPACE}")
    create(control_plane.MONITORS)
    create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
            "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}})


def passes(name):
    """After a failure, the next step begins with a new release."""
    try:
        control_plane.report(f"{name}: {result}" for result in STEPS[name]())
        return True
    except Exception:
        print(f"{name} has failed at {time.strftime('%T')}: {traceback.format_exc()}", flush=True)
    subprocess.run("kubectl get pods,pvc --output=wide; kubectl events --types=Warning | tail -n 20; "
                   "for pod in $(kubectl get pods --output=name); do "
                   "kubectl logs --all-containers --prefix --tail=30 $pod; done", shell=True)
    uninstall_all()
    return False


def main():
    prepare()
    with pod_security("restricted"):
        failed = [name for name in sys.argv[1:] if not passes(name)]
    sys.exit(f"failed: {' '.join(failed)}" if failed else None)


if __name__ == "__main__":
    main()

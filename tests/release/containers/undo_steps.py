"""Runs the commands of undo.md, and causes or checks its events. It runs on the node of cluster.sh."""
import json
import os
import pathlib
import re
import subprocess
import time

import control_plane
from control_plane import call, kubectl
from etcd_compat.programs import harness
from etcd_compat.programs.harness import equal
from support.lib import timing
from support.lib.timing import wait_for
from system.docs import examples

timing.PATIENCE_S = harness.TIMEOUT_S = 900
timing.POLL_S = 1
PAGE = pathlib.Path(__file__).resolve().parents[3] / "deploy/docs/undo.md"
CLUSTER = pathlib.Path(__file__).with_name("cluster.sh")
STORE = "https://10.77.0.11"
ETCDCTL = (*harness.etcdctl(f"{STORE}:2379"), "--cacert=pki/kube/ca.pem", "--cert=pki/kube/cert.pem",
           "--key=pki/kube/key.pem")
KINDS = "deployments,services,secrets,configmaps,serviceaccounts,persistentvolumeclaims,widgets"
DEFINITION = "widgets.example.com"
NOT_ATOMIC = "not atomic: this takes"
LABELS = {"app": "web"}
POD = {"terminationGracePeriodSeconds": 1,
       "volumes": [{"name": "secret", "secret": {"secretName": "s0"}},
                   {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
       "containers": [{"name": "web", "image": "localhost/pause:test",
                       "volumeMounts": [{"name": name, "mountPath": f"/{name}"} for name in ("secret", "data")]}]}


def manifest(version, kind, name, owners=(), **content):
    metadata = {"name": name, "namespace": "shop", "ownerReferences": owners}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **content}


def create(*items):
    control_plane.create({"apiVersion": "v1", "kind": "List", "items": items})


def get(*arguments):
    return control_plane.get("--namespace=shop", *arguments)


def add_objects(numbers):
    """For each number a Secret, a custom resource, and a ConfigMap that the latter owns."""
    create(*(manifest("v1", "Secret", f"s{i}", stringData={"password": f"{i:1000}"}) for i in numbers),
           *(manifest("example.com/v1", "Widget", f"w{i}", spec={"size": i}) for i in numbers))
    uids = {item["metadata"]["name"]: item["metadata"]["uid"] for item in get("widgets")["items"]}
    create(*(manifest("v1", "ConfigMap", f"w{i}", [
        {"apiVersion": "example.com/v1", "kind": "Widget", "name": f"w{i}", "uid": uids[f"w{i}"]}]) for i in numbers))


def set_up():
    os.environ.update(CONURE_SERVER=f"{STORE}:8081", CONURE_CACERT="pki/kube/ca.pem",
                      CONURE_CLIENT_CERT="pki/kube/cert.pem", CONURE_CLIENT_KEY="pki/kube/key.pem",
                      CONURE_TOKEN=pathlib.Path("pki/token").read_text().strip())
    create(manifest("v1", "Namespace", "shop"), manifest("v1", "Namespace", "shop-2"),
           manifest("apiextensions.k8s.io/v1", "CustomResourceDefinition", DEFINITION, spec={
               **control_plane.MONITORS["spec"], "group": "example.com",
               "names": {"plural": "widgets", "kind": "Widget"}}))
    wait_for("widgets are served", lambda: get("widgets"))
    add_objects(range(2))
    create(manifest("v1", "PersistentVolumeClaim", "data", spec={
               "accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}),
           manifest("v1", "Service", "web", spec={"type": "NodePort", "selector": LABELS, "ports": [{"port": 80}]}),
           manifest("apps/v1", "Deployment", "web", spec={"replicas": 2, "selector": {"matchLabels": LABELS},
                                                          "template": {"metadata": {"labels": LABELS}, "spec": POD}}))
    wait_for("the pods run", pods_run)


def objects(kinds):
    items = *get(kinds)["items"], get("namespace", "shop"), get("crd", DEFINITION)
    return {(item["kind"], item["metadata"]["name"]):
            (item["metadata"]["uid"], item["metadata"].get("deletionTimestamp"), item.get("spec"), item.get("data"))
            for item in items}


def pods_run():
    """A restored pod claims to run before it does, so this asks containerd."""
    tasks = call("ctr", "--namespace=k8s.io", "tasks", "list")
    pods = [pod["status"] for pod in get("pods")["items"]]
    containers = [pod["containerStatuses"][0]["containerID"].split("/")[-1] for pod in pods]
    addresses = {each["addresses"][0] for item in get("endpointslices")["items"] for each in item["endpoints"] or []
                 if each["conditions"]["ready"]}
    return (len(pods) == 2 and all(re.search(rf"{each} .*RUNNING", tasks) for each in containers)
            and addresses == {pod["podIP"] for pod in pods})


class Incident:
    def __init__(self, kind, name, key, stops_controllers=False):
        self.stops_controllers = stops_controllers
        self.kinds = KINDS + (",replicasets,pods" if stops_controllers else "")  # see step 3 of the page
        self.objects = objects(self.kinds)
        self.neighbour = f"later-{time.time_ns()}"
        kubectl("--namespace=shop-2", "create", "serviceaccount", self.neighbour)
        version = get(kind, name)["metadata"]["resourceVersion"]
        kubectl("delete", kind, name)
        # Once the definition is gone, the garbage collector cannot look up the owners that it has forgotten.
        wait_for("owned objects are deleted", lambda: len(get("configmaps")["items"]) <= 950)
        kubectl("--namespace=shop-2", "delete", "serviceaccount", self.neighbour)
        kubectl("--namespace=shop-2", "create", "configmap", self.neighbour)
        revision = json.loads(call(*ETCDCTL, "get", "any", "--write-out=json"))["header"]["revision"]
        call(*ETCDCTL, "compaction", str(revision))  # as the API server does; --physical would erase the history
        self.moment = int(call("conure-repl", "log", key, "--glob", "--since", version).splitlines()[-1].split()[0]) - 1
        if stops_controllers:
            call(CLUSTER, "kill", "controllers")

    def check_undone(self):
        if self.stops_controllers:
            call(CLUSTER, "start", "controllers")
        began = time.monotonic()
        wait_for("the pods run", pods_run)
        print(f"the pods run after {time.monotonic() - began:.0f} s")
        wait_for("the volume is bound", lambda: get(
            "pv", get("pvc", "data")["spec"]["volumeName"])["status"]["phase"] == "Bound")
        wait_for("the address is allocated", lambda: get("ipaddress", get("service", "web")["spec"]["clusterIP"]))
        wait_for("widgets are served", lambda: get("widgets"))
        add_objects([-1])
        kubectl("--namespace=shop", "delete", "widget/w-1", "secret/s-1")
        wait_for("the garbage collector has caught up", lambda: not kubectl(
            "--namespace=shop", "get", "configmap", "w-1", "--ignore-not-found"))
        now = objects(self.kinds)
        equal([name for name in self.objects | now if self.objects.get(name) != now.get(name)], [])
        equal(kubectl("--namespace=shop-2", "get", "configmap,serviceaccount", self.neighbour, "--ignore-not-found",
                      "--output=name"), f"configmap/{self.neighbour}")
        print(f"{len(now)} objects have their UIDs and contents", flush=True)


def delete_namespace(stops_controllers=False):
    return Incident("namespace", "shop", "/registry/namespaces/shop", stops_controllers)


def delete_large_namespace():
    add_objects(range(2, 1000))
    return delete_namespace(stops_controllers=True)


def type_command(command, expected):
    """Returns what the command has printed."""
    began = time.monotonic()
    done = subprocess.run(["bash", "-c", command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    print(f"$ {command}\n{done.stdout[-4000:]}({time.monotonic() - began:.1f} s)", flush=True)
    equal((done.returncode, examples.matches_varying(expected, done.stdout)), (0, True))
    return done.stdout


def follow_page(delete):
    """Returns what the last command, the revert, has printed."""
    for prompt, command, lines in examples.split(PAGE, "undo-kubernetes"):
        if command == "the namespace is deleted":
            incident = delete()
        elif prompt:
            printed = type_command(re.sub(r"--at \d+", f"--at {incident.moment}", command), "".join(lines))
        elif command:
            equal(command, "the objects are back")
            incident.check_undone()
    return printed


def undo_definition():
    """The page describes these keys without a command."""
    key = f"/registry/apiextensions.k8s.io/customresourcedefinitions/{DEFINITION}"
    incident = Incident("crd", DEFINITION, key, stops_controllers=True)
    type_command(f"conure-repl revert --deleted --at {incident.moment} {key} /registry/example.com/widgets/ "
                 "/registry/configmaps/shop/ > plan.txt", f"...{NOT_ATOMIC}...")
    incident.check_undone()


def main():
    set_up()
    assert NOT_ATOMIC not in follow_page(delete_namespace)  # so the controllers may keep running
    assert NOT_ATOMIC in follow_page(delete_large_namespace)
    undo_definition()


if __name__ == "__main__":
    main()

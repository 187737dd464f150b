"""Clients of the API server of cluster.sh that work through a move, and the signs that Kubernetes has noticed one."""
import base64
import collections
import contextlib
import http.client
import itertools
import json
import pathlib
import re
import ssl
import threading
import time
import urllib.parse

from control_plane import call, get, kubectl
from support.lib.http_client import connect
from support.lib.timing import wait_for

API = "10.77.0.1:6443"
CORE = "/api/v1/namespaces/default"
COMPONENTS = "apiserver", "controllers", "scheduler", "kubelet", "proxy", "containerd"
LEADERS = "kube-controller-manager", "kube-scheduler"
WRITE_PAUSE_S = 0.05
FAILURES = OSError, http.client.HTTPException


def admin_context():
    user = json.loads(kubectl("config", "view", "--raw", "--output=json"))["users"][0]["user"]
    path = pathlib.Path("pki/admin.pem")
    path.write_bytes(b"".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
    context = ssl.create_default_context(cafile="pki/ca.crt")
    context.load_cert_chain(path)
    return context


TLS = admin_context()


class Client:
    """It has one connection, and never retries."""

    def __init__(self):
        self.connection = connect(API, TLS)

    def open(self, method, target, body=None):
        """Raises OSError unless the request succeeds."""
        try:
            self.connection.request(method, target, body and json.dumps(body), {"Content-Type": "application/json"})
            response = self.connection.getresponse()
            if response.status >= 300:
                raise OSError(f"{method} {target}: {response.status} {response.read().decode()}")
            return response
        except FAILURES:
            self.connection.close()
            raise

    def request(self, method, target, body=None):
        return json.load(self.open(method, target, body))


class Worker:
    """Repeats its step in the background."""

    def __init__(self):
        self.lock = threading.Lock()  # held during a step
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        for number in itertools.count():
            with self.lock:
                self.step(number)
            time.sleep(WRITE_PAUSE_S)


class Writer(Worker):
    """Creates objects of one resource, and updates each once. So the store keeps the revision of every write, as the
    create_revision or the mod_revision of a key. One watch, which is never opened again, follows the resource."""

    def __init__(self, resource, **fields):
        self.resource, self.fields, self.client = resource, fields, Client()
        self.path, self.prefix = f"{CORE}/{resource}", f"/registry/{resource}/default/"
        self.revisions = {}  # for each name, those of its writes; None if the update has an unknown outcome
        self.times, self.errors, self.watched = [], collections.Counter(), []
        version = self.client.request("GET", f"{self.path}?limit=1")["metadata"]["resourceVersion"]
        watcher = Client()
        events = watcher.open("GET", f"{self.path}?watch=1&timeoutSeconds=86400&resourceVersion={version}")
        watcher.connection.sock.settimeout(None)
        threading.Thread(target=self.watch, args=[events], daemon=True).start()
        super().__init__()

    def watch(self, events):
        for event in map(json.loads, events):
            self.watched.append(int(event["object"]["metadata"].get("resourceVersion", 0)))  # 0 for an error
        self.watched.append(0)

    def write(self, method, target, metadata, text):
        """Returns the revision, or None."""
        try:
            body = {"metadata": {**metadata, "annotations": {"text": text}}, **self.fields}
            revision = int(self.client.request(method, target, body)["metadata"]["resourceVersion"])
        except FAILURES as error:
            self.errors[re.sub(r"\bw-\d+", "NAME", str(error))] += 1
            return None
        self.times.append(time.time())
        return revision

    def step(self, number):
        name = f"w-{number}"
        if created := self.write("POST", self.path, {"name": name}, f"{name} created"):
            metadata = {"name": name, "resourceVersion": str(created)}
            self.revisions[name] = created, self.write("PUT", f"{self.path}/{name}", metadata, f"{name} updated")

    def pause_since(self, began):
        """Waits for further writes, and returns the times of the two writes with the longest gap."""
        count = len(self.times)
        wait_for(f"further writes of {self.resource}", lambda: len(self.times) > count + 20)
        pairs = (pair for pair in itertools.pairwise(self.times[:]) if pair[1] > began)
        return max(pairs, key=lambda pair: pair[1] - pair[0])

    def check_store(self, etcdctl):
        """Reads from the store, not from the API server's cache. Returns the number of acknowledged writes."""
        written = self.revisions.copy()
        kvs = json.loads(call(*etcdctl, "get", "--prefix", f"{self.prefix}w-", "--write-out=json"))["kvs"]
        stored = {base64.b64decode(kv["key"]).decode().removeprefix(self.prefix): kv for kv in kvs}
        for name, (created, updated) in written.items():
            kv = stored.get(name, {})
            assert kv.get("create_revision") == created, f"{self.prefix}{name} was created at {created}: {kv}"
            is_updated = kv["mod_revision"] == updated and f"{name} updated".encode() in base64.b64decode(kv["value"])
            assert is_updated or not updated, f"{self.prefix}{name} was updated at {updated}: {kv}"
            assert ("lease" in kv) == (self.resource == "events"), f"only events have a lease: {kv}"
        return sum(1 + bool(updated) for _, updated in written.values())

    def check_watch(self):
        written = {revision for pair in self.revisions.copy().values() for revision in pair if revision}
        wait_for(f"the watch of {self.resource} has all", lambda: 0 in self.watched or written <= set(self.watched))
        watched = self.watched[:]
        assert watched == sorted(set(watched)), f"the watch of {self.resource} has ended, or repeats a revision"


class Rollouts(Worker):
    """Replaces the pods of a Deployment again and again, which needs every component."""

    def __init__(self):
        self.finished = 0
        super().__init__()

    def step(self, number):
        labels = {"app": "web"}
        pod = {"automountServiceAccountToken": False, "containers": [{"name": "web", "image": "localhost/pause:test"}]}
        template = {"metadata": {"labels": labels, "annotations": {"number": str(number)}}, "spec": pod}
        with contextlib.suppress(OSError):
            kubectl("apply", "--server-side", "--validate=false", "--filename=-", input=json.dumps({
                "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
                "spec": {"replicas": 2, "selector": {"matchLabels": labels}, "template": template}}))
            kubectl("rollout", "status", "deployment/web", "--timeout=2m")
            self.finished += 1

    def wait(self, meanwhile=lambda: None):
        """Until a rollout has begun and finished."""
        count = self.finished
        wait_for("a rollout", lambda: meanwhile() or self.finished >= count + 2)


def pid_of(component):
    return int(pathlib.Path("pids", component).read_text())


def ended_components(names=COMPONENTS):
    """Nothing starts a component again by itself."""
    return [name for name in names if not pathlib.Path(f"/proc/{pid_of(name)}/exe").exists()]


def leases():
    return {name: get("lease", "--namespace=kube-system", name)["spec"] for name in LEADERS}


def metrics():
    return Client().open("GET", "/metrics").read().decode()


def cache_metric(name):
    """The value for each resource with a watch cache."""
    samples = re.findall(rf"(?m)^apiserver_watch_cache_{name}(\S*) (.*)", metrics())
    return {labels: float(value) for labels, value in samples}


class Witness:
    """Compares Kubernetes with its state at the construction."""

    def __init__(self):
        self.leases, self.initializations = leases(), cache_metric("initializations_total")
        self.audit = open("log/audit.log")
        self.audit.read()

    def changed_leaders(self):
        """Waits until both leases were renewed."""
        first = leases()
        wait_for("renewals", lambda: all(now["renewTime"] > first[name]["renewTime"] for name, now in leases().items()))
        ignored = {"renewTime": None}
        return [name for name, now in leases().items() if now | ignored != self.leases[name] | ignored]

    def rebuilt_caches(self):
        """The resources that the API server has listed from the store again."""
        return [labels for labels, count in cache_metric("initializations_total").items()
                if count != self.initializations.get(labels)]

    def relists(self):
        """Since the last call. An informer lists with a resourceVersion, or with a watch that sends all objects."""
        found = []
        for event in (json.loads(line) for line in self.audit if line.startswith("{") and line.endswith("\n")):
            query = urllib.parse.parse_qs(urllib.parse.urlsplit(event["requestURI"]).query)
            is_list = event["verb"] == "list" and "resourceVersion" in query or "sendInitialEvents" in query
            if is_list and event["user"]["username"] != "kubernetes-super-admin":  # kubectl rollout status
                found.append(f"{event['user']['username']} {event['requestURI']}")
        return found

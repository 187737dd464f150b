"""Stands in for the scheduler, the kubelets, the storage driver and DNS, and runs the pods of a control plane in
sandbox.py. Commands, environment, mounts, user and probes come from each pod's specification.

A pod gets a new address. Its name resolves while the Endpoints of its Service list it. A changed ConfigMap or Secret
reaches each pod after a random delay. A container that exits by itself or fails its liveness probe fails the test.
"""
import base64
import contextlib
import http.client
import itertools
import os
import random
import shutil
import signal
import ssl
import stat
import threading
import time
import traceback

import sandbox
from control_plane import CORE, NAMESPACE
from programs import apiserver

PERIOD_S = 0.25
DELAY_S = 1, 12
UNVERIFIED = ssl._create_unverified_context()


def give_to_group(volume, group, policy):
    """What fsGroup does to a writable volume."""
    status = volume.stat()
    if policy == "OnRootMismatch" and status.st_gid == group and status.st_mode & 0o2770 == 0o2770:
        return
    for path in volume, *volume.rglob("*"):
        if not path.is_symlink():
            os.chown(path, -1, group)
            path.chmod(stat.S_IMODE(path.stat().st_mode) | (0o2770 if path.is_dir() else 0o660))


class Projection:
    """A ConfigMap or Secret as a volume: NAME -> ..data/NAME, and ..data -> the current version."""

    def __init__(self, api, folder, volume, group):
        self.api, self.folder, self.group = api, folder, group
        self.source, self.is_secret = volume.get("secret") or volume["configMap"], "secret" in volume
        self.versions, self.files, self.due = itertools.count(), None, None
        folder.mkdir(parents=True)
        os.chown(folder, 0, group)
        folder.chmod(0o3777 if self.is_secret else 0o2777)
        self.write(self.read())

    def read(self):
        path = f"secrets/{self.source['secretName']}" if self.is_secret else f"configmaps/{self.source['name']}"
        decode = base64.b64decode if self.is_secret else str.encode
        return {name: decode(value) for name, value in self.api.request("GET", f"{CORE}/{path}")["data"].items()}

    def write(self, files):
        link, version = self.folder / "..data", self.folder / f"..{next(self.versions)}"
        old = self.files and link.resolve()
        version.mkdir()
        version.chmod(0o2755)
        for name, content in files.items():
            (version / name).write_bytes(content)
            (version / name).chmod(self.source["defaultMode"] | 0o440)
            with contextlib.suppress(FileExistsError):
                (self.folder / name).symlink_to(f"..data/{name}")
        (self.folder / "..data_tmp").symlink_to(version.name)
        (self.folder / "..data_tmp").rename(link)
        if old:
            shutil.rmtree(old)
        self.files, self.due = files, None

    def refresh(self):
        self.due = self.due or time.monotonic() + random.uniform(*DELAY_S)
        if time.monotonic() >= self.due:
            self.due = None
            if (files := self.read()) != self.files:
                self.write(files)


class Probe:
    """Like a kubelet's, it has no client certificate, verifies nothing, and sends the pod's address as Host."""

    def __init__(self, probe, ports, address):
        self.probe, self.address, self.due, self.failures = probe, address, 0, 0
        self.port = {port["name"]: port["containerPort"] for port in ports}[probe["httpGet"]["port"]]
        self.has_passed = False

    def passes(self):
        request, timeout = self.probe["httpGet"], self.probe["timeoutSeconds"]
        connection = http.client.HTTPConnection(self.address, self.port, timeout) if request["scheme"] == "HTTP" else \
            http.client.HTTPSConnection(self.address, self.port, timeout=timeout, context=UNVERIFIED)
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", request["path"])
            return 200 <= connection.getresponse().status < 400

    def has_failed(self):
        if time.monotonic() >= self.due:
            self.due = time.monotonic() + self.probe["periodSeconds"]
            self.failures = 0 if self.passes() else self.failures + 1
            self.has_passed |= not self.failures
        return self.failures >= self.probe["failureThreshold"]


class Pod:
    def __init__(self, kubelet, manifest):
        self.kubelet, self.api, self.spec = kubelet, kubelet.api, manifest["spec"]
        self.name, self.uid = manifest["metadata"]["name"], manifest["metadata"]["uid"]
        self.path, self.security = f"{CORE}/pods/{self.name}", self.spec["securityContext"]
        self.deleted, self.containers, self.projections = threading.Event(), {}, []
        self.stop_signal = signal.SIGTERM

    def prepare(self, volume):
        if source := volume.get("persistentVolumeClaim"):
            folder = self.kubelet.volume(source["claimName"])
            if not source.get("readOnly"):
                give_to_group(folder, self.security["fsGroup"], self.security.get("fsGroupChangePolicy"))
            return folder
        folder = self.kubelet.network.folder / self.uid / volume["name"]
        self.projections.append(Projection(self.api, folder, volume, self.security["fsGroup"]))
        return folder

    def value(self, variable):
        if "valueFrom" not in variable:
            return variable["value"]
        source = variable["valueFrom"]["configMapKeyRef"]
        return self.api.request("GET", f"{CORE}/configmaps/{source['name']}")["data"][source["key"]]

    def start(self, container, volumes):
        mounts = [sandbox.Mount(volumes[each["name"]], each["mountPath"], each.get("readOnly", False))
                  for each in container["volumeMounts"]]
        self.containers[container["name"]] = sandbox.Container(
            self.host, container["command"] + container.get("args", []),
            {each["name"]: self.value(each) for each in container["env"]}, mounts,
            (self.security["runAsUser"], self.security["runAsGroup"]), [self.security["fsGroup"]],
            container["securityContext"]["readOnlyRootFilesystem"])
        return self.containers[container["name"]]

    def report(self, phase, is_ready=False):
        metadata = self.api.request("GET", self.path)["metadata"] | {"resourceVersion": ""}
        self.api.request("PUT", f"{self.path}/status", {"metadata": metadata, "status": {
            "phase": phase, "podIP": self.host.address, "conditions": [{"type": "Ready", "status": str(is_ready)}]}})

    def supervise(self, container, process):
        readiness, liveness = (Probe(container[kind], container["ports"], self.host.address)
                               for kind in ("readinessProbe", "livenessProbe"))
        reported = None
        while not self.deleted.wait(PERIOD_S):
            assert process.process.poll() is None, "the container has exited"
            assert not liveness.has_failed(), "the liveness probe has failed"
            is_ready = not readiness.has_failed() and readiness.has_passed
            if is_ready != reported:
                self.report("Running", reported := is_ready)
            for projection in self.projections:
                projection.refresh()

    def run(self):
        self.api.request("POST", f"{self.path}/binding", {"metadata": {"name": self.name},
                                                          "target": {"name": "machine"}})
        volumes = {volume["name"]: self.prepare(volume) for volume in self.spec["volumes"]}
        with self.kubelet.lock:
            self.host = sandbox.Host(self.kubelet.network, self.spec["hostname"])
        self.report("Pending")
        for container in self.spec.get("initContainers", []):
            assert self.start(container, volumes).wait(300) == 0, "an init container has failed"
        container, = self.spec["containers"]
        process = self.start(container, volumes)
        self.supervise(container, process)
        code = process.stop(self.stop_signal, self.spec["terminationGracePeriodSeconds"])
        assert code == 0 or self.stop_signal == signal.SIGKILL, f"exit code {code} after SIGTERM"
        with self.kubelet.lock:
            self.host.remove()
        self.api.request("DELETE", self.path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})


class Kubelet:
    def __init__(self, api, network):
        self.api, self.network, self.lock = api, network, threading.Lock()
        self.pods = {}  # the latest of each name
        self.endpoints, self.failures = {}, []  # the ready addresses of each Service
        self.spawn("kubelet", self.run)

    def spawn(self, name, function):
        def guarded():
            try:
                function()
            except Exception:
                self.failures.append(f"{name}: {traceback.format_exc()}")
        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def claim(self, name):
        """Its uid, or None if it is missing or being deleted."""
        with contextlib.suppress(apiserver.Refused):
            metadata = self.api.request("GET", f"{CORE}/persistentvolumeclaims/{name}")["metadata"]
            return None if "deletionTimestamp" in metadata else metadata["uid"]

    def volume(self, claim):
        """A new one looks like an empty ext4 file system."""
        folder = self.network.folder / self.claim(claim)
        (folder / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
        return folder

    def sync_pod(self, manifest):
        metadata = manifest["metadata"]
        pod = self.pods.get(metadata["name"])
        claims = filter(None, (each.get("persistentVolumeClaim") for each in manifest["spec"]["volumes"]))
        if pod and pod.uid == metadata["uid"]:
            if "deletionTimestamp" in metadata:
                pod.deleted.set()
        elif all(self.claim(each["claimName"]) for each in claims):
            pod = self.pods[metadata["name"]] = Pod(self, manifest)
            self.spawn(pod.name, pod.run)

    def sync_names(self):
        self.endpoints = {each["metadata"]["name"]: [address for subset in each.get("subsets", [])
                                                     for address in subset.get("addresses", [])]
                          for each in self.api.request("GET", f"{CORE}/endpoints")["items"]}
        names = {f"{address['hostname']}.{service}.{NAMESPACE}.svc.cluster.local": address["ip"]
                 for service, addresses in self.endpoints.items() for address in addresses if "hostname" in address}
        with self.lock:
            if (names := dict.fromkeys(self.network.names) | names) != self.network.names:
                self.network.publish(names)

    def run(self):
        while True:
            for manifest in self.api.request("GET", f"{CORE}/pods")["items"]:
                self.sync_pod(manifest)
            self.sync_names()
            time.sleep(PERIOD_S)

    def print_logs(self):
        for pod in self.pods.values():
            for name, container in pod.containers.items():
                print(f"---- {name} of {pod.name}:", *container.log().splitlines()[-30:], sep="\n", flush=True)

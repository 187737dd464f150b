"""Moves the store of a working Kubernetes from etcd to ConureDB, and back. It runs on the node of cluster.sh.

usage: move_steps.py REPORTS, the number of objects with which kubernetes_move.py has filled etcd
"""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import time

import control_plane
from control_plane import call, create
from support.lib import timing
from support.lib.timing import wait_for
from move_clients import Rollouts, Witness, Writer, cache_metric, ended_components, metrics, pid_of
from etcd_compat.programs import harness
from etcd_compat.programs.harness import equal

timing.PATIENCE_S = harness.TIMEOUT_S = 900  # gigabytes on a busy machine
PAUSE_TARGET_S = 2
CLUSTER = str(pathlib.Path(__file__).with_name("cluster.sh"))
MEMBERS = {f"store{i}": f"https://10.77.0.1{i}:2379" for i in (1, 2, 3)}
CREDENTIALS = "--cacert=pki/kube/ca.pem", "--cert=pki/kube/cert.pem", "--key=pki/kube/key.pem"
DEFINITION = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
              "metadata": {"name": "reports.example.com"},
              "spec": {"group": "example.com", "scope": "Cluster", "names": {"plural": "reports", "kind": "Report"},
                       "versions": control_plane.MONITORS["spec"]["versions"]}}


def etcdctl(url):
    return *harness.etcdctl(url), *CREDENTIALS


def ask(url, *arguments):
    return json.loads(call(*etcdctl(url), "--write-out=json", *arguments))


def launch(name, *arguments):
    return "conure-launch", *arguments, f"--config=etc/{name}.yaml"


def load():
    return f"load {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores"


def start_clients():
    """Until the cache of the reports is filled, the API server refuses the controllers' watch, and they retry."""
    create(DEFINITION)
    wait_for("the API server has cached the reports", lambda: time.sleep(2) or any(
        '"reports"' in labels for labels in cache_metric("initializations_total")))
    wait_for("the controllers watch them", lambda: time.sleep(2) or re.search(
        r'(?m)^apiserver_longrunning_requests.*resource="reports".*verb="WATCH".* [1-9]', metrics()))
    rollouts = Rollouts()
    rollouts.wait()
    events = Writer("events", involvedObject={"namespace": "default"})  # they have leases, and no watch cache
    return rollouts, [Writer("configmaps"), Writer("secrets"), events]


def convert():
    """The members share a machine, so each needs a data directory of its own."""
    call("conure-launch", "new-key", "pki/cluster.key")
    for name in MEMBERS:
        text = call("conure-launch", "from-etcd", f"--pid={pid_of(f'etcd-{name}')}")
        for key, path in ("data_dir", name), ("cluster_key_file", "pki/cluster.key"):
            text = re.sub(rf"(?m)^{key}: .*", f"{key}: {os.path.abspath(path)}", text)
        pathlib.Path(f"etc/{name}.yaml").write_text(text + "\n")


def take_over():
    """Acts as the operator. Returns the time of the word, and the command's last line."""
    command = launch("store1", "restore", f"--follow={','.join(MEMBERS.values())}", *CREDENTIALS,
                     "--standby=conure-launch standby --config=etc/{name}.yaml",
                     f"--stop={CLUSTER} kill etcd-{{name}}", f"--start={CLUSTER} start {{name}}")
    lines, word = [], None
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as child:
        for line in child.stdout:
            lines.append((time.time(), line.rstrip()))
            if line.startswith("Ready:") and not word:
                word = time.time()
                print("move", file=child.stdin, flush=True)
    for moment, line in lines:
        if not line.startswith("At revision"):
            print(f"{moment - (word or lines[0][0]):+14.3f} s  {line}")
    equal(child.returncode, 0)
    return word, lines[-1][1]


def pause(writers, began):
    """The longest of any writer."""
    gaps = [writer.pause_since(began) for writer in writers]
    for writer, (first, last) in zip(writers, gaps):
        print(f"{first - began:+14.3f} s  no write of {writer.resource} until {last - began:+.3f} s")
        for error, count in writer.errors.copy().items():
            print(f"{count:14} x  {error.strip()}")
        writer.errors.clear()
    return max(last - first for first, last in gaps)


def wait_for_caches():
    """Each watch cache gets a revision of the new store, so each watch has been resumed or replaced."""
    revision = ask(MEMBERS["store1"], "get", "any")["header"]["revision"]
    wait_for("all watch caches follow the store",
             lambda: time.sleep(1) or min(cache_metric("resource_version").values()) >= revision)


def check_members(writers, reports):
    clusters = set()
    for url in MEMBERS.values():
        count = sum(writer.check_store(etcdctl(url)) for writer in writers)
        equal(ask(url, "get", "--prefix", "/registry/example.com/reports/", "--limit=1")["count"], reports)
        listed = ask(url, "member", "list")
        equal(sorted((each["name"], "isLearner" in each) for each in listed["members"]),
              [(name, False) for name in MEMBERS])
        clusters.add(listed["header"]["cluster_id"])
    equal(len(clusters), 1)
    return f"each of the three members has the {reports} reports, and all {count} writes with their revisions"


def move_back():
    for name in MEMBERS:
        call(*launch(name, "stop", "etcdd"))
    output = call(*launch("store1", "to-etcd", "back.db", "--etcd-data-dir=etcd/{name}"))
    for name in MEMBERS:
        os.kill(pid_of(name), signal.SIGTERM)
    wait_for("ConureDB has stopped", lambda: ended_components(MEMBERS) == list(MEMBERS))
    for name in MEMBERS:
        call("sh", "-c", re.search(rf"(?m)^# {name}\n(.*)", output)[1])
    for name in MEMBERS:
        call(CLUSTER, "start", f"etcd-{name}")


def start_ended_components():
    """As the kubelet would. A leader ends if it cannot renew its lease for 10 seconds."""
    for name in ended_components():
        call(CLUSTER, "start", name)
        wait_for(f"{name} runs", lambda: name not in ended_components())


def steps(reports):
    rollouts, writers = start_clients()
    witness = Witness()
    size = ask(MEMBERS["store1"], "endpoint", "status")[0]["Status"]
    yield f"Kubernetes works on etcd {size['version']} with {size['dbSize'] / 1e6:.0f} MB; {load()}"

    convert()
    word, summary = take_over()
    yield f"{summary} ({load()})"
    seconds = pause(writers, word)
    yield f"clients have paused for {seconds:.2f} s"
    wait_for_caches()
    rollouts.wait()
    equal(ended_components(), [])
    equal(witness.changed_leaders(), [])
    equal(witness.rebuilt_caches(), [])
    equal(witness.relists(), [])
    for writer in writers:
        writer.check_watch()
    yield "no component has ended, lost its lease or relisted, and the watches have every write"
    yield check_members(writers, reports)

    shutil.rmtree("etcd")
    began = time.time()
    move_back()
    yield f"back on etcd, clients have paused for {pause(writers, began):.1f} s; {load()}"
    yield check_members(writers, reports)

    # The checks can fail: the snapshot has no history, and a new scheduler lists and takes the lease.
    wait_for_caches()
    caches = witness.rebuilt_caches()
    assert caches, "the API server has rebuilt no cache"
    if "scheduler" not in ended_components():
        call(CLUSTER, "kill", "scheduler")
    wait_for("the scheduler has ended", lambda: "scheduler" in ended_components())
    rollouts.wait(meanwhile=start_ended_components)
    assert "kube-scheduler" in witness.changed_leaders()
    relists = witness.relists()
    assert any(each.startswith("system:kube-scheduler") for each in relists), relists
    yield f"pods are replaced again; the same checks now find {len(caches)} rebuilt caches and {len(relists)} relists"
    assert not timing.exceeds(seconds, PAUSE_TARGET_S), f"the move has paused the clients for {seconds:.2f} s"


control_plane.report(steps(int(sys.argv[1])))

#!/usr/bin/env python3
"""One ailment of one node. run.py starts this as process 1 of new namespaces, so its end cleans up everything.

usage: case.py BUILD PARENT/ROW.ROLE.PROGRAM

That folder gets the logs and result.json. PARENT has the Go client.
"""
import json
import pathlib
import re
import shutil
import subprocess
import sys
import time

from ailments import ROWS
from clients import Go, Http, Shell, ask, in_background
from scene import Scene
from support.lib.limit_check import check_limits
from support.lib.node import output_of
from support.lib.process import OPEN
from support.lib.timing import wait_for
from system.robustness.network import make_hosts

BOUND_S = 30  # a client that is disturbed after this has not recovered
LEAST_S = 14  # for which an ailment lasts; the launcher's watchdog acts after 10 seconds
CLEAN_S = 6  # without a disturbance, after which a client has recovered; longer than a slow fsync


def collect_codes(node, codes):
    while True:
        for address, target in (node.http, "/readyz?verbose&codes"), (node.etcd, "/readyz"):
            codes.update(re.findall(r'(?:\[-\] \w+ |"code":")(\w+)', ask(address, f"GET {target}")[1]))
        time.sleep(0.2)


def observe(scene, clients):
    """For each client, the seconds until its last disturbance, or None."""
    def has_recovered(client):
        return client.is_well(scene.begun, CLEAN_S)

    while (age := time.monotonic() - scene.begun) < BOUND_S + CLEAN_S:
        if age > LEAST_S and all(map(has_recovered, clients)):
            break
        time.sleep(0.1)
    return {client.name: client.disturbed_until(scene.begun) - scene.begun if has_recovered(client) else None
            for client in clients}


def wait_until_cured(scene):
    node = scene.patient
    scene.cluster.wait_until_healthy()
    node.wait_until("a write over HTTP", lambda: node.put("cured", "1"))
    node.wait_until("a write over gRPC", lambda: subprocess.run(
        ["etcdctl", f"--endpoints={node.etcd}", "put", "cured", "2"], capture_output=True).returncode == 0)


def losses_of(scene, clients):
    for client in clients:
        client.stop_writing()
    deadline = time.monotonic() + BOUND_S  # for the last events
    while True:
        losses = wait_for("the keys", lambda: {client.name: client.losses(scene.healthy) for client in clients})
        if not any("wrong events" in found for found in losses.values()) or time.monotonic() > deadline:
            return losses
        time.sleep(0.2)


def treat(scene, clients, row, result):
    node, codes = scene.patient, set()
    if not scene.is_etcd:
        node.wait_until("it has all watches", lambda: node.figures()["conure_http_watches"] == len(clients))
    for client in clients:
        client.start()
    started = time.monotonic()  # in its first seconds, a node gives up sooner, and etcd refuses to remove a member
    wait_for("a calm start", lambda: all(client.is_well(started, CLEAN_S) for client in clients))
    assert node.is_leader() == (scene.role == "leader"), "the leader has changed before the ailment"
    ailment = row.ailment(scene, *row.arguments)
    scene.begin()
    next(ailment)
    in_background(collect_codes, node, codes)
    result["seconds"], result["codes"] = observe(scene, clients), sorted(codes)
    result["failed"] = {client.name: sum(end >= scene.begun and not text.startswith("ok ")
                                         for end, _, text in client.disturbances) for client in clients}
    if not scene.is_etcd:
        next(ailment, None)
        wait_until_cured(scene)
    result["losses"] = losses_of(scene, clients)
    code = row.leader_code if row.leader_code and scene.role == "leader" else row.code
    assert scene.is_etcd or code in ("", *result["codes"]), f"the node did not show {code}"


def print_disturbances(scene, clients):
    begun = scene.begun or time.monotonic()
    wall = time.time() - time.monotonic() + begun
    print(f"the ailment of {scene.patient.name} began at {time.strftime('%T', time.gmtime(wall))}.{int(wall % 1 * 10)}")
    for end, *rest in sorted((end, client.name, *rest) for client in clients for end, *rest in client.disturbances):
        print(f"{end - begun:6.1f} s:", *rest, flush=True)


def main(build, folder):
    name, role, program = folder.name.split(".")
    hosts, result = make_hosts(3, False), {}
    (folder / "memory").mkdir()
    output_of("mount", "-t", "tmpfs", "memory", folder / "memory")  # so that a busy disk slows no node down
    scene = Scene(build, program == "etcd", role, hosts, folder / "memory")
    Go.program = folder.parent / "client"
    clients = [kind(scene.nodes) for kind in ([Go] if scene.is_etcd else [Go, Shell, Http])]
    try:
        treat(scene, clients, ROWS[name], result)
        check_limits()
    except Exception as error:
        result["error"] = str(error)
        raise
    finally:
        (folder / "result.json").write_text(json.dumps(result))
        print_disturbances(scene, clients)
        for log in scene.cluster.folder.glob("*.log"):
            shutil.copy(log, folder)
        OPEN.clear()  # they end with this process, and their logs need not be printed


if __name__ == "__main__":
    main(sys.argv[1], pathlib.Path(sys.argv[2]))

#!/usr/bin/env python3
"""Runs the services of deploy/compose.yaml, as `docker-compose config` renders them, in namespaces.

usage: compose.py BUILD
"""
import json
import os
import re
import subprocess
import sys

from support.lib.http_client import request
from support.lib.timing import wait_for
from etcd_compat.programs import install
from sandbox import INSIDE, SOURCE, Container, Host, Mount, Network

# A setting that is missing here would not be tested.
APPLIED = {"command", "depends_on", "entrypoint", "environment", "healthcheck", "hostname", "ports", "read_only",
           "volumes"}
WITHOUT_EFFECT = {"build", "cap_drop", "image", "network_mode", "networks", "pull_policy", "restart", "security_opt",
                  "stop_grace_period"}


class Service:
    def __init__(self, network, name, settings):
        assert set(settings) <= APPLIED | WITHOUT_EFFECT, set(settings) - APPLIED - WITHOUT_EFFECT
        self.settings, self.host = settings, Host(network, settings.get("hostname", "0123456789ab"), [name])
        mounts = [self.mount(network, volume) for volume in settings["volumes"]]
        command = (settings.get("entrypoint") or network.image.entrypoint) + (settings.get("command") or [])
        self.container = Container(self.host, command, settings.get("environment"), mounts,
                                   read_only=settings.get("read_only", False))
        for port in settings.get("ports", []):
            assert port["host_ip"] == "127.0.0.1", port
            self.address = f"{self.host.address}:{port['target']}"  # an engine forwards from the bridge, too

    @staticmethod
    def mount(network, volume):
        """A volume gets the owner and the mode of the image's folder while it is empty."""
        folder = network.folder / f"volume-{volume['source']}"
        folder.mkdir(exist_ok=True)
        if volume["target"] == network.image.volume and not any(folder.iterdir()):
            os.chown(folder, *network.image.user)
            folder.chmod(0o700)
        return Mount(folder, volume["target"], volume.get("read_only", False))

    def is_healthy(self):
        assert self.container.process.poll() is None, self.container.log()
        kind, *command = self.settings["healthcheck"]["test"]
        assert (kind, command) == ("CMD", self.host.network.image.health_check)
        return self.container.execute(command).returncode == 0

    def remove(self):
        assert self.container.stop() == 0, self.container.log()
        self.host.remove()


def up(network, services, order):
    for name in {name for each in order for name in services[each]["depends_on"]}:
        job = Service(network, name, services[name])
        assert job.container.wait() == 0, job.container.log()
        job.remove()
    first = Service(network, order[0], services[order[0]])
    wait_for("the first node runs", lambda: request(first.address, "GET /livez")[0] == 200)
    assert not first.is_healthy(), "healthy without a cluster"
    nodes = {order[0]: first} | {name: Service(network, name, services[name]) for name in order[1:]}
    wait_for("all are healthy", lambda: all(node.is_healthy() for node in nodes.values()))
    return nodes


def read_token(nodes):
    """With the command in the manual."""
    name, command = re.search(r"exec -T (\w+) (.*?)\)", (SOURCE / "deploy/docs/install.md").read_text()).groups()
    return nodes[name].container.execute(command.split()).stdout.strip()


def main():
    build = sys.argv[1]
    if INSIDE not in os.environ:
        install.provide(build, [install.conda("docker-compose", "docker-compose")])
    network = Network(build)
    render = ["docker-compose", "-f", SOURCE / "deploy/compose.yaml", "config", "--format", "json"]
    services = json.loads(subprocess.run(render, stdout=subprocess.PIPE, check=True).stdout)["services"]
    names = sorted(name for name in services if "ports" in services[name])
    assert len(names) == 3
    token = None
    for turn, order in enumerate([names, names[::-1]]):  # after `down`, the addresses differ
        nodes = up(network, services, order)
        token = token or read_token(nodes)
        for name, node in nodes.items():
            assert request(node.address, "GET /kv/node1")[0] == 401
            if turn:
                assert request(node.address, f"GET /kv/{name}", token)[1].strip() == b"0"
            assert request(node.address, f"PUT /kv/{name}", token, str(turn))[0] == 200
            status = json.loads(request(node.address, "GET /status", token)[1])
            assert (status["node_id"], status["members"]) == (name, 3), status
        doctor = node.container.execute(["conure-launch", "doctor"])
        assert "/run/conuredb/key has 1 key" in doctor.stdout, doctor
        for node in nodes.values():
            node.remove()
            assert token[-43:] not in node.container.log()
    print("three nodes kept their data and their token through down and up")


main()

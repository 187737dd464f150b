#!/usr/bin/python3
"""Three instances of the manual's service for aiohttp, through a failover of the cluster and SIGTERM.

usage: aiohttp_service.py BUILD
"""
import json
import os
import signal
import sys
import tempfile
import unittest

from support.lib.cluster import Cluster
from support.lib.http_client import request
from support.lib.ports import free_address, port_of
from support.lib.process import Process
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for
from system.libraries import languages


class Instance(Process):
    def __init__(self, name, command, servers):
        self.address = free_address()
        super().__init__(name, *command, name, str(port_of(self.address)), environment={"CONURE_SERVERS": servers})

    def is_ready(self):
        return request(self.address, "GET /leader")[0] == 200

    def wait_for_leader(self, name):
        self.wait_until(f"{name} leads", lambda: json.loads(request(self.address, "GET /leader")[1]) == name)

    def terminate(self):
        self.child.send_signal(signal.SIGTERM)
        assert self.child.wait(PATIENCE_S) == 0 and "Traceback" not in self.output(), self.output()


class Service(unittest.TestCase):
    def test_standby_takes_over(self):
        def holders():
            state = json.loads(cluster.nodes[cluster.leader()].admin_get("/locks/shop/election"))
            return [each["client"] for each in (state["owner"], *state["waiting"]) if each]

        def start(name):
            instance = self.enterContext(Instance(name, command, servers))
            wait_for(f"{name} has asked for the lock", lambda: name in holders())
            return instance

        command = languages.python(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-")))("web_service")
        cluster = self.enterContext(Cluster(os.path.abspath(sys.argv[1]), has_etcd=False))
        leader, urls = cluster.leader(), [node.url for node in cluster.nodes]
        servers = ",".join(urls[leader:] + urls[:leader])
        owner, waiter, standby = map(start, ["web1", "web2", "web3"])
        standby.wait_for_leader("web1")
        self.assertEqual(request(owner.address, "POST /orders")[:2], (200, b"1"))

        cluster.kill(leader)
        wait_for("the lock has survived the failover", lambda: holders() == ["web1", "web2", "web3"])
        waiter.terminate()
        wait_for("it has left the queue", lambda: holders() == ["web1", "web3"])
        owner.terminate()
        self.assertEqual(holders(), ["web3"])
        standby.wait_for_leader("web3")
        self.assertEqual(request(standby.address, "POST /orders")[:2], (200, b"2"))
        standby.terminate()
        self.assertEqual(holders(), [])


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1])

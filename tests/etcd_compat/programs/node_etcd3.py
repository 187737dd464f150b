#!/usr/bin/python3
"""etcd3 for Node.js: keys, transactions, leases, locks, elections and watches. node_etcd3.mjs has the checks."""
import pathlib

from etcd_compat.programs import harness, install


def test(store, folder):
    command = "node", pathlib.Path(__file__).with_suffix(".mjs"), ",".join(store.urls)
    for step in ("keys", "transactions", "leases", "locks", "elections"):
        harness.call(*command, step)
        yield step
    with harness.Program("node", *command, "watch") as watch:
        watch.wait_for("watching\n")
        harness.put(store, {"watched": "1"})
        watch.wait_for("none to 1\n")
        store.restart_all()
        harness.put(store, {"watched": "2"})
        watch.wait_for("watching\nnone to 1\n1 to 2\n")
    yield "a watch across a restart of each node"


harness.main(test, install.debian, install.npm("etcd3@1.1.2"))

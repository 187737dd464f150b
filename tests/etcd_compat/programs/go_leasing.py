#!/usr/bin/python3
"""etcd's Go package `leasing`, a linearizable client cache that needs range compares. go_leasing.go has the checks."""
import os
import pathlib

from etcd_compat.programs import harness, install

SOURCES = pathlib.Path("/usr/share/gocode/src")


def test(store, folder):
    source = pathlib.Path(__file__).with_suffix(".go").read_text()
    if not (SOURCES / "go.etcd.io/etcd/client/v3/leasing").exists():  # etcd 3.4
        source = source.replace("etcd/client/v3", "etcd/clientv3")
    pathlib.Path(folder, "main.go").write_text(source)
    harness.call("go", "build", "-o", "leasing", "main.go", cwd=folder,
                 env={**os.environ, "GOPATH": str(SOURCES.parent), "GO111MODULE": "off"})
    yield "build"
    for step in ("invalidation", "delete", "transaction", "counter"):
        harness.call(f"{folder}/leasing", step, *store.addresses)
        yield step


harness.main(test, install.debian)

#!/usr/bin/env python3
"""Checks that /metrics, which is the reference of the metrics, describes all of them.

usage: metrics.py BUILD

- A leader with all optional features has a description, a type and a sample for each metric that the sources name.
- A node with the default settings lacks exactly the metrics in OPTIONAL, as deploy/docs/monitoring.md says.
"""

import pathlib
import re
import sys
import tempfile

from support.lib.cluster import Cluster, one_host
from support.lib.http_client import request
from support.lib.node import STABLE_LEADER
from support.lib.pki import Pki
from support.lib.timing import wait_for

ROOT = pathlib.Path(__file__).resolve().parents[3]
OPTIONAL = "conure_(backup|certificate|client_certificate|store_(quota_used|compacted|history_limit|history_dropped))_"


def parse(text):
    """The names of the metrics that have a description, a type and a sample."""
    heads = re.findall(r"^# HELP (\w+) .+\n# TYPE \1 (\w+)$", text, re.M)
    return {name for name, kind in heads if re.search(rf"^{name}{'_count' * (kind == 'histogram')}[ {{]", text, re.M)}


def names_in_sources():
    sources = (path.read_text() for path in ROOT.glob("httpd/**/*.c"))
    text = "".join(source for source in sources if "httpd/http/prometheus.h" in source)
    return {*re.findall(r'"(?:# HELP )?((?:conure|etcd|grpc|process)_\w+)[" {]', text)}


def scrape_with_all_features(build, folder):
    """The metrics of the HTTP port, and those of the etcd port."""
    pki = Pki(tempfile.mkdtemp(dir=folder), ["127.0.0.1"])
    pki.cert, pki.key = pki.issue("expiring", *pki.leaf, "extendedKeyUsage=clientAuth", "-days", "5")
    cluster = Cluster(build, *STABLE_LEADER, hosts=one_host(2), pki=pki, quota="1GiB")
    for each in cluster.nodes:
        each.settings["backup_dir"] = tempfile.mkdtemp(dir=folder)
    with cluster:
        node, missing = cluster.nodes[cluster.leader()], names_in_sources()

        def scrape():
            node.v3("kv/range", key=b"a")
            etcd = parse(request(node.etcd, "GET /metrics", context=node.context)[1].decode())
            own = parse(node.admin_get("/metrics"))
            missing.difference_update(own, etcd)
            return names_in_sources() <= {*own, *etcd} and (own, etcd)

        try:
            return wait_for("a sample of each metric", scrape)
        finally:
            if missing:
                print(f"Give the node in {__file__} what it needs to report:", *sorted(missing))


def check_optional(build, own):
    with Cluster(build, *STABLE_LEADER, hosts=one_host(2), has_etcd=False) as cluster:
        expected = {name for name in own if not re.match(OPTIONAL, name)}
        node = cluster.nodes[1 - cluster.leader()]
        wrong = expected ^ wait_for("the metrics of all daemons", lambda: scrape_if_up(node))
    assert not wrong, f"OPTIONAL in {__file__} is wrong for {sorted(wrong)}"


def scrape_if_up(node):
    text = node.admin_get("/metrics")
    return not re.search(r"^conure_daemon_up\S* 0$", text, re.M) and parse(text)


def main():
    build = pathlib.Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory(prefix="conure-") as folder:
        own, etcd = scrape_with_all_features(build, folder)
    unseen = {*own, *etcd} - names_in_sources()
    assert not unseen, f"names_in_sources does not find {sorted(unseen)}"
    check_optional(build, own)
    print(f"{len(own)} metrics on the HTTP port, {len(etcd)} on the etcd port")


if __name__ == "__main__":
    main()

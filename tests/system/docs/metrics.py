#!/usr/bin/env python3
"""Generates deploy/docs/metrics.md from what a leader with all optional features reports on both of its ports.

usage: metrics.py BUILD           fails if the page differs
       metrics.py BUILD --write   writes the page

Both fail if the sources name a metric of which that node has no sample, or if NEEDS does not list exactly the metrics
that a node with the default settings lacks.
"""

import collections
import difflib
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
PAGE = ROOT / "deploy/docs/metrics.md"
COMMAND = "PYTHONPATH=tests tests/system/docs/metrics.py build --write"
# The setting without which the metrics of a pattern are absent.
NEEDS = {
    "conure_backup_": "backup_dir",
    "conure_certificate_": "tls_cert",
    "conure_client_certificate_": "tls_client_ca",
    "conure_store_quota_used_": "quota",
    "conure_store_(compacted|history_limit|history_dropped)_": "etcd_addr",
}
# The metrics of the HTTP port are in the first section whose pattern matches.
SECTIONS = {
    "Requests and connections": "conure_(client_requests|client_writes|http|limit)_",
    "Store and backup": "conure_(store|backup|disk|scrub|repairs)",
    "Raft": "conure_raft_(?!peer_)",
    "Peers": "conure_raft_peer_",
    "Node, daemons and certificates": "",
}
TEXT = """\
# Metrics

<!-- This page is generated. To update it, run: {command} -->

Each node serves `/metrics` in the text format of Prometheus: ConureDB's own metrics on `http_addr`, and
[metrics with etcd's names](#etcd-port) on `etcd_addr`. [Monitoring](monitoring.md) shows how to scrape them.

Many metrics come from two of the node's [daemons](concepts.md#node), raftd (replication) and storaged (the store).
While such a daemon is down, its metrics are absent, so alert on `conure_daemon_up` too. An *entry* is an entry of the
Raft log. If a description names one entry, such as the last, the value is that entry's index. A histogram consists of
the usual series with the suffixes `_bucket`, `_sum` and `_count`.

## HTTP port

The request metrics with the label `daemon` also count requests to the etcd port, as `daemon="etcdd"`. The series for
the HTTP API lack that label. The [limits page](limits.md) explains the values of the label `limit`. The labels `name`
and `address`, which identify a client with an expiring certificate, are shown only if the scraper's token may read all
keys.

{own}
## etcd port

These metrics let you keep [etcd's alerts and dashboard](monitoring.md#monitoring-with-etcds-tools).

{etcd}"""

Metric = collections.namedtuple("Metric", "type labels help")


def parse(text):
    """The metrics that have a sample, by name."""
    metrics = {}
    for name, description, kind in re.findall(r"^# HELP (\w+) (.*)\n# TYPE \1 (\w+)$", text, re.M):
        samples = re.findall(rf"^{name}{'_count' * (kind == 'histogram')}[ {{].*", text, re.M)
        if samples:
            metrics[name] = Metric(kind, sorted({*re.findall(r'(\w+)="[^"]*"', "".join(samples))}), description)
    return metrics


def names_in_sources():
    sources = (path.read_text() for path in ROOT.glob("httpd/**/*.c"))
    text = "".join(source for source in sources if "httpd/http/prometheus.h" in source)
    return {*re.findall(r'"(?:# HELP )?((?:conure|etcd|grpc|process)_\w+)[" {]', text)}


def needed_setting(name):
    return next((setting for pattern, setting in NEEDS.items() if re.match(pattern, name)), None)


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


def check_needs(build, own):
    with Cluster(build, *STABLE_LEADER, hosts=one_host(2), has_etcd=False) as cluster:
        expected = {name for name in own if not needed_setting(name)}
        node = cluster.nodes[1 - cluster.leader()]
        wrong = expected ^ wait_for("the metrics of all daemons", lambda: scrape_if_up(node)).keys()
    assert not wrong, f"NEEDS in {__file__} is wrong for {sorted(wrong)}"


def scrape_if_up(node):
    text = node.admin_get("/metrics")
    return not re.search(r"^conure_daemon_up\S* 0$", text, re.M) and parse(text)


def table(head, rows):
    return "".join(f"| {' | '.join(row)} |\n" for row in [head, ["---"] * len(head), *sorted(rows)])


def table_of_metrics(metrics):
    def row(name, metric):
        note = f" Present only with `{needed_setting(name)}`." if needed_setting(name) else ""
        return f"`{name}`", metric.type, ", ".join(f"`{label}`" for label in metric.labels), metric.help + note
    return table(["metric", "type", "labels", "description"], [row(*item) for item in metrics.items()])


def render(own, etcd):
    sections = {title: {} for title in SECTIONS}
    for name in own:
        sections[next(title for title, pattern in SECTIONS.items() if re.match(pattern, name))][name] = own[name]
    return TEXT.format(
        command=COMMAND, etcd=table_of_metrics(etcd),
        own="\n".join(f"### {title}\n\n{table_of_metrics(metrics)}" for title, metrics in sections.items()))


def main():
    build = pathlib.Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory(prefix="conure-") as folder:
        own, etcd = scrape_with_all_features(build, folder)
    unseen = {*own, *etcd} - names_in_sources()
    assert not unseen, f"names_in_sources does not find {sorted(unseen)}"
    check_needs(build, own)
    text = render(own, etcd)
    if "--write" in sys.argv:
        PAGE.write_text(text)
    if PAGE.read_text() != text:
        sys.stdout.writelines(difflib.unified_diff(PAGE.read_text().splitlines(True), text.splitlines(True), n=0))
        sys.exit(f"{PAGE.name} is out of date. Run: {COMMAND}")
    print(f"{len(own)} metrics on the HTTP port, {len(etcd)} on the etcd port")


if __name__ == "__main__":
    main()

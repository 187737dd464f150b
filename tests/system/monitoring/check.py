#!/usr/bin/env python3
"""Tests the alert rules and the dashboard in deploy/monitoring.

usage: check.py SOURCE_ROOT BUILD

Every metric that they use must be in /metrics of a real node, and every alert must name a runbook. If
promtool is on the PATH, it also checks that page, parses the queries of the dashboard, and evaluates the rules on invented
series. situations.py does that with real faults.
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile

from prometheus import dashboard_queries
from support.lib.http_client import request
from support.lib.node import Node
from support.lib.pki import self_signed

INTERVAL_S = 15
NOW = 68  # the sample at which the rules are evaluated; the longest `for` is shorter


def since(seconds, before, after):
    """A gauge that has changed so long ago."""
    return f"{before}x{NOW - seconds // INTERVAL_S - 1} {after}x{NOW}"


def burst(seconds):
    """A counter that has jumped so long ago."""
    return since(seconds, 0, 9000)


GONE = "1x9 stale"
GROWS = f"0+9x{NOW}"
VOTERS = {'raft_members{1,suffrage="voter"}': 3, "up{1}": 1, "up{2}": 1, "up{3}": 1}
SERVED, FAILED, SENT_AWAY = ('client_requests_total{1,api="etcd",outcome="%s"}' % outcome
                             for outcome in ("served", "failed", "sent_away"))
SERVED_WRITES, FAILED_WRITES = (name.replace("requests", "writes") for name in (SERVED, FAILED))


def slow(name, labels=""):
    return {f'{name}_duration_seconds_bucket{{1,{labels}le="{bound}"}}': values
            for bound, values in (("0.1", 0), ("2.5", GROWS), ("+Inf", GROWS))}


# The alerts that fire, and the series, without the prefix conure_. The digit stands for the labels of a node.
CASES = [
    ("", {"up{1}": 1}),
    ("", {"up{1}": 1, "up{2}": since(45, 1, 0)}),
    ("NodeDown", {"up{1}": 1, "up{2}": since(75, 1, 0)}),
    ("", {"up{1}": since(15, 1, 0)}),
    ("ClusterDown", {"up{1}": since(45, 1, 0), 'up{job="conuredb-other"}': 1}),
    ("ClusterDown", {"up{1}": GONE, 'up{job="conuredb-other"}': 1}),
    ("ClusterDown DaemonDown", {'daemon_up{1,daemon="etcdd"}': 0}),
    ("DaemonDown", {'daemon_up{1,daemon="raftd"}': 0, 'daemon_up{2,daemon="raftd"}': 1,
                    'node_condition{1,condition="raftd_down"}': 1}),
    ("TargetsMissing", {'up{job="misnamed"}': 1}),
    ("TargetsMissing", VOTERS | {"up{3}": GONE}),
    ("NoLeader", {"raft_has_leader{1}": 0}),
    ("", {"raft_has_leader{1}": since(15, 1, 0)}),
    ("NodeDegraded", {"raft_has_leader{1}": 0, "raft_has_leader{2}": 1, 'node_condition{1,condition="no_leader"}': 1}),
    ("NodeDegraded", {'node_condition{1,condition="lagging"}': "0 1 " * NOW,
                      'node_condition{1,condition="diverting"}': "1 0 " * NOW}),
    ("", {"store_healthy{1}": 0, "store_healthy{2}": 0, "store_healthy{3}": 1, "raft_is_voter{3}": 1}),
    ("DiskFull", {"store_healthy{1}": 0, "store_healthy{2}": 1, "raft_is_voter{2}": 0}),
    ("DiskAlmostFull", {"disk_free_bytes{1}": 10 ** 9}),
    ("RequestsFail", {FAILED: GROWS, SERVED: GROWS, SERVED.replace("etcd", "http"): f"0+9000x{NOW}"}),
    ("", {SENT_AWAY: GROWS, SERVED: GROWS, FAILED: 0}),
    ("RequestsFail", {SENT_AWAY: GROWS, SERVED: 0, FAILED: 0}),
    *[("", {FAILED: burst(seconds), SERVED: GROWS}) for seconds in (60, 105, 195)],
    ("RequestsFail", {FAILED: GROWS, SERVED: f"0+9000x{NOW}", FAILED_WRITES: GROWS, SERVED_WRITES: GROWS}),
    ("RequestsFail", {FAILED_WRITES: "0x15 1x19 2x19 3x19", SERVED_WRITES: 7}),
    ("", {FAILED_WRITES: since(300, 0, 1), SERVED_WRITES: 7}),
    *[("", {FAILED_WRITES: burst(seconds), SERVED_WRITES: GROWS}) for seconds in (60, 105, 195)],
    ("RequestsSlow", slow("http_request", 'path="/kv/{key}",')),
    ("RequestsSlow", slow("http_request", 'path="/etcdserverpb.KV/Txn",')),
    ("", slow("http_request", 'path="/v3lockpb.Lock/Lock",')),
    ("DiskSlow", slow("raft_log_sync")),
    ("MemberUnreachable", {'raft_peer_connected{1,peer="node2"}': 0}),
    ("NodeBehind", {"raft_commit_index{1}": 20000, "raft_applied_index{1}": 5}),
    ("DaemonRestarts", {"daemon_restarts_total{1}": since(300, 0, 4), "daemon_restarts_total{2}": since(300, 0, 1)}),
    ("HistoryDropped", {"store_history_dropped_bytes_total{1}": burst(300),
                        "store_history_dropped_bytes_total{2}": burst(900)}),
    ("QuotaAlmostReached", {"store_quota_used_bytes{1}": 80, "store_quota_bytes{1}": 100}),
    ("QuotaReached", {"store_quota_used_bytes{1}": 100, "store_quota_bytes{1}": 100,
                      'node_condition{1,condition="quota_reached"}': 1}),
    ("QuotaDiffers", {"store_quota_bytes{1}": 100, "store_quota_bytes{2}": 0}),
    ("DataDiffers", {"raft_state_hash_mismatch_index{1}": 7}),
    ("Repaired", {"repairs{1}": 1}),
    ("BackupIncomplete", {"backup_timestamp_seconds{1}": 1}),
    ("CertificateExpires", {"certificate_expires_timestamp_seconds{1}": 86400}),
    ("ClientCertificateExpires", {"client_certificate_expires_timestamp_seconds{1}": 86400}),
]


def metrics_of_a_node(build):
    """The page /metrics, with TLS, etcd_addr, a quota and a continuous backup, because some metrics exist only then."""
    with tempfile.TemporaryDirectory() as folder:
        os.mkdir(f"{folder}/backup")
        with Node(build, backup_dir=f"{folder}/backup", quota="1GiB", **self_signed(folder)) as node:
            def complete_page():
                text = node.ask("GET", "/metrics")
                return all(f"conure_{part}_" in text for part in ("store", "raft", "backup")) and text
            return node.wait_until("all metrics", complete_page)


def check_writes_are_counted(build):
    with Node(build) as node:
        def send_to_both_apis():
            for address, line in ((node.http, "PUT /kv/k"), (node.http, "GET /kv/k"), (node.etcd, "POST /v3/kv/put"),
                                  (node.etcd, "POST /v3/kv/range")):
                with contextlib.suppress(ConnectionError):
                    request(address, line, body=None if "GET" in line else '{"key": "aw=="}')
        send_to_both_apis()
        subprocess.run([f"{build}/conure-launch", "stop", "raftd", f"--data-dir={node.data}"], check=True)
        send_to_both_apis()
        node.wait_until("one write for each API and outcome",
                        lambda: re.findall(r"writes_total{api.* (.*)", node.ask("GET", "/metrics")) == ["1"] * 4)


def check_names(rules, dashboard, metrics):
    findings = []
    for where, text in (("alerts.yml", rules), ("dashboard.json", dashboard)):
        for name in sorted(set(re.findall(r"\bconure_\w+", text))):
            if re.sub(r"_(bucket|sum|count)$", "", name) not in metrics:
                findings.append(f"{where} uses {name}, which is not in /metrics")
    alerts = re.findall(r"- alert: (\w+)(.*?)(?=- alert:|\Z)", rules, re.S)
    for alert, body in alerts:
        if not re.search(r"^ +runbook: deploy/docs/", body, re.M):  # docs_links checks the page
            findings.append(f"{alert} names no runbook")
        if not any(alert.removeprefix("Conure") in firing.split() for firing, _ in CASES):
            findings.append(f"{alert} is not tested")
    return findings


def invented_test(alerts, series):
    def full_name(name):
        name = re.sub(r"{(\d)", r'{job="conuredb",instance="node\1"', name)
        return name if name.startswith("up{") else f"conure_{name}"

    if not any(name.startswith("up{") for name in series):
        series = series | {"up{1}": 1}
    return {"name": f"{alerts}: {series}", "interval": f"{INTERVAL_S}s",
            "input_series": [{"series": full_name(name), "values": f"{values}x{NOW}" if isinstance(values, int) else values}
                             for name, values in series.items()],
            "promql_expr_test": [{
                "expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": f"{NOW * INTERVAL_S}s",
                "exp_samples": [{"labels": f'{{alertname="Conure{name}"}}', "value": 1} for name in alerts.split()]}]}


def joining_test():
    """A node without the cluster's tokens cannot accept that of Prometheus."""
    summary = ("node2 does not respond. If it is n2, keep it running: "
               "a new node refuses scrapes until it has its snapshot")
    return invented_test("NodeDown", {"up{1}": 1, "up{2}": 0, 'raft_snapshot_received_bytes{1,receiver="n2"}': 9}) | {
        "alert_rule_test": [{"alertname": "ConureNodeDown", "eval_time": "5m", "exp_alerts": [{
            "exp_labels": {"job": "conuredb", "instance": "node2", "severity": "warning"},
            "exp_annotations": {"summary": summary, "runbook": "deploy/docs/troubleshooting.md#unreachable-member"}}]}]}


def dashboard_test():
    return {"interval": f"{INTERVAL_S}s", "promql_expr_test": [{"expr": f"({query}) > 0", "exp_samples": []}
                                                               for query in dashboard_queries("1m")]}


def run_promtool(monitoring, tests):
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(f"{monitoring}/alerts.yml", folder)
        with open(f"{folder}/tests.yml", "w") as file:  # JSON is also YAML
            json.dump({"rule_files": ["alerts.yml"], "evaluation_interval": f"{INTERVAL_S}s", "tests": tests}, file)
        return subprocess.run(["promtool", "test", "rules", f"{folder}/tests.yml"]).returncode


def main():
    root, build = sys.argv[1:3]
    monitoring = f"{root}/deploy/monitoring"
    rules, dashboard = (open(f"{monitoring}/{name}").read() for name in ("alerts.yml", "dashboard.json"))
    check_writes_are_counted(build)
    page = metrics_of_a_node(build)
    findings = check_names(rules, dashboard, set(re.findall(r"^# HELP (\w+)", page, re.M)))
    print("\n".join(findings) or "All metrics exist.")
    if findings:
        sys.exit(1)
    if not shutil.which("promtool"):
        print("skipped: promtool is not installed: the rules are not evaluated")
        return
    subprocess.run(["promtool", "check", "metrics"], input=page, text=True, check=True)
    tests = [dashboard_test(), joining_test(), *(invented_test(*case) for case in CASES)]
    sys.exit(run_promtool(monitoring, tests))


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Tests the alert rules and the dashboard in deploy/monitoring.

usage: check.py SOURCE_ROOT BUILD

Every metric that they use must be in /metrics of a real node, and every section that an alert names in OPERATING.md. If
promtool is on the PATH, it also checks that page, the rules are evaluated on recorded.txt, and each
panel of the dashboard must show something there.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile

from support.lib.node import Node
from support.lib.pki import self_signed

INTERVAL_S = 5  # as in record.py

# How many alerts fire so many seconds after an event in recorded.txt. An ordinary change of the leader is no reason for one.
RECORDED = [
    ("all_well", 0, {}),
    ("follower_stopped", 50, {}),
    ("follower_stopped", 80, {"ConureNodeDown": 1}),
    ("follower_started", 25, {}),
    ("leader_killed", 15, {}),
    ("leader_replaced", 0, {}),
    ("storaged_killed_four_times", 5, {"ConureDaemonRestarts": 1}),
    ("disk_almost_full", 75, {"ConureDaemonRestarts": 1, "ConureDiskAlmostFull": 3}),
    ("disk_full", 85, {"ConureDaemonRestarts": 1, "ConureDiskAlmostFull": 3, "ConureDiskFull": 3, "ConureRequestsFail": 1}),
    ("end", 0, {"ConureDaemonRestarts": 1, "ConureRequestsFail": 1}),  # both look at the last minutes
]

# The other alerts, each with values that must make it fire after half an hour.
NODE = 'instance="node1",job="conuredb"'
INVENTED = {
    "ConureNoLeader": [("conure_raft_has_leader{%s}" % NODE, "0+0x400")],
    "ConureDaemonDown": [('conure_daemon_up{%s,daemon="raftd"}' % NODE, "0+0x400")],
    "ConureMemberUnreachable": [('conure_raft_peer_connected{%s,peer="node2"}' % NODE, "0+0x400"),
                                ("up{%s}" % NODE, "1+0x400")],
    "ConureNodeBehind": [("conure_raft_commit_index{%s}" % NODE, "20000+0x400"),
                         ("conure_raft_applied_index{%s}" % NODE, "5+0x400")],
    "ConureRequestsSlow": [('conure_http_request_duration_seconds_bucket{%s,path="/kv/{key}",le="%s"}' % (NODE, bound), values)
                           for bound, values in (("0.1", "0+0x400"), ("2.5", "0+9x400"), ("+Inf", "0+9x400"))],
    "ConureHistoryDropped": [("conure_store_history_dropped_bytes_total{%s}" % NODE, "0+0x300 4096+0x100"),
                             ('conure_store_history_dropped_bytes_total{instance="long-ago"}', "0 4096+0x400")],
    "ConureQuotaAlmostReached": [("conure_store_quota_used_bytes{%s}" % NODE, "80+0x400"),
                                 ("conure_store_quota_bytes{%s}" % NODE, "100+0x400")],
    "ConureQuotaReached": [("conure_store_quota_used_bytes{%s}" % NODE, "100+0x400"),
                           ("conure_store_quota_bytes{%s}" % NODE, "100+0x400")],
    "ConureQuotaDiffers": [("conure_store_quota_bytes{%s}" % NODE, "100+0x400"),
                           ('conure_store_quota_bytes{instance="node2",job="conuredb"}', "0+0x400")],
    "ConureDataDiffers": [("conure_raft_state_hash_mismatch_index{%s}" % NODE, "7+0x400")],
    "ConureRepaired": [("conure_repairs{%s}" % NODE, "1+0x400")],
    "ConureBackupIncomplete": [("conure_backup_timestamp_seconds{%s}" % NODE, "1+0x400")],
    "ConureCertificateExpires": [("conure_certificate_expires_timestamp_seconds{%s}" % NODE, "86400+0x400")],
    "ConureClientCertificateExpires": [("conure_client_certificate_expires_timestamp_seconds{%s}" % NODE, "86400+0x400")],
}


def metrics_of_a_node(build):
    """The page /metrics, with TLS, etcd_addr, a quota and a continuous backup, because some metrics exist only then."""
    with tempfile.TemporaryDirectory() as folder:
        os.mkdir(f"{folder}/backup")
        with Node(build, backup_dir=f"{folder}/backup", quota="1GiB", **self_signed(folder)) as node:
            def complete_page():
                text = node.ask("GET", "/metrics")
                return all(f"conure_{part}_" in text for part in ("store", "raft", "backup")) and text
            return node.wait_until("all metrics", complete_page)


def check_names(rules, dashboard, operating, metrics):
    findings = []
    for where, text in (("alerts.yml", rules), ("dashboard.json", dashboard)):
        for name in sorted(set(re.findall(r"\bconure_\w+", text))):
            if re.sub(r"_(bucket|sum|count)$", "", name) not in metrics:
                findings.append(f"{where} uses {name}, which is not in /metrics")
    alerts = re.findall(r"- alert: (\w+)(.*?)(?=- alert:|\Z)", rules, re.S)
    headings = re.findall(r"^#+ (.*)", operating, re.M)
    for alert, body in alerts:
        section = re.search(r"^ +section: (.*)", body, re.M)
        if not section or section[1] not in headings:
            findings.append(f"{alert} names no section of OPERATING.md")
        runbook = re.search(r"^ +runbook: deploy/(.*)", body, re.M)
        if not runbook or f"]({runbook[1]})" not in operating:
            findings.append(f"{alert} names no runbook to which OPERATING.md links")
        if alert not in INVENTED and not any(alert in firing for _, _, firing in RECORDED):
            findings.append(f"{alert} is not tested")
    return findings


def firing(eval_s, alerts):
    return {"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": f"{eval_s}s",
            "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": count} for name, count in alerts.items()]}


def recorded_test(lines, dashboard):
    events, series = {}, []
    for line in lines:
        if line.startswith("event "):
            _, name, seconds = line.split()
            events[name] = int(seconds)
        else:
            name, values = re.fullmatch(r"(\S+\{.*?\}) (\S.*)", line).groups()
            series.append({"series": name, "values": values})
    checks = [firing(events[event] + after, alerts) for event, after, alerts in RECORDED]
    for panel in json.loads(dashboard)["panels"]:
        for target in panel["targets"]:
            expr = target["expr"].replace("$job", "conuredb").replace("$__rate_interval", "1m")
            checks.append({"expr": f"count({expr}) > bool 0", "eval_time": f"{events['all_well']}s",
                           "exp_samples": [{"labels": "{}", "value": 1}]})
    return {"interval": f"{INTERVAL_S}s", "input_series": series, "promql_expr_test": checks}


def run_promtool(monitoring, tests):
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(f"{monitoring}/alerts.yml", folder)
        with open(f"{folder}/tests.yml", "w") as file:  # JSON is also YAML
            json.dump({"rule_files": ["alerts.yml"], "evaluation_interval": f"{INTERVAL_S}s", "tests": tests}, file)
        return subprocess.run(["promtool", "test", "rules", f"{folder}/tests.yml"]).returncode


def main():
    root, build = sys.argv[1:3]
    monitoring = f"{root}/deploy/monitoring"
    rules, dashboard, operating, recorded = (open(f"{root}/{path}").read() for path in (
        "deploy/monitoring/alerts.yml", "deploy/monitoring/dashboard.json", "deploy/OPERATING.md",
        "tests/system/monitoring/recorded.txt"))
    page = metrics_of_a_node(build)
    findings = check_names(rules, dashboard, operating, set(re.findall(r"^# HELP (\w+)", page, re.M)))
    print("\n".join(findings) or "All metrics and sections exist.")
    if findings:
        sys.exit(1)
    if not shutil.which("promtool"):
        print("skipped: promtool is not installed: the rules are not evaluated")
        return
    subprocess.run(["promtool", "check", "metrics"], input=page, text=True, check=True)
    tests = [recorded_test(recorded.splitlines(), dashboard)]
    tests += [{"interval": f"{INTERVAL_S}s", "input_series": [{"series": name, "values": values} for name, values in series],
               "promql_expr_test": [firing(1800, {alert: 1})]} for alert, series in INVENTED.items()]
    sys.exit(run_promtool(monitoring, tests))


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""A real Prometheus scrapes the etcd port with mTLS, and sees faults through etcd's metric names."""
import contextlib
import json
import pathlib
import urllib.parse

from support.lib.http_client import fetch
from support.lib.ports import free_ports
from support.lib.timing import wait_for
from etcd_compat.programs import harness, install
from etcd_compat.programs.harness import equal

ELECTIONS = 4
SLOW_DISK = "strace", "-Df", "--seccomp-bpf", "-o/dev/null", "-etrace=fdatasync", "-einject=fdatasync:delay_exit=600ms"
SLOW_SYNCS = "histogram_quantile(0.5, increase(etcd_disk_wal_fsync_duration_seconds_bucket[1h])) >= 0.512"
LEADERS = "etcd_server_leader_changes_seen_total"
NEW_LEADERS = f"{LEADERS} - min_over_time({LEADERS}[1h]) >= {ELECTIONS}"
POSITIVE = ("etcd_server_has_leader", "etcd_mvcc_db_total_size_in_bytes", "process_resident_memory_bytes",
            "etcd_server_quota_backend_bytes - etcd_mvcc_db_total_size_in_bytes", "process_cpu_seconds_total",
            "etcd_network_peer_sent_bytes_total", "etcd_network_peer_received_bytes_total",
            "etcd_network_peer_round_trip_time_seconds_count", "etcd_network_client_grpc_sent_bytes_total",
            LEADERS, 'grpc_server_started_total{grpc_type="unary"}')


def member_id(store, node):
    return f"{int(store.nodes[node].v3('maintenance/status')['header']['member_id']):x}"


def write(store, node):
    with contextlib.suppress(OSError):
        fetch(f"{store.urls[node]}/v3/kv/put", b'{"key": "aw=="}')


def faults(store, nodes_with):
    def expect(expression, *nodes, action=lambda: None):
        wait_for(f"{expression} on {nodes}", lambda: action() or nodes_with(expression) == {*nodes})

    for node in store.nodes:
        node.v3("maintenance/status")  # so that each has served a client
    for series in POSITIVE:
        expect(f"{series} > 0", 0, 1, 2)
    equal(nodes_with(f"{NEW_LEADERS} or {SLOW_SYNCS}"), set())
    yield "a healthy cluster"
    for _ in range(ELECTIONS):
        successor = (store.leader() + 1) % 3
        harness.control(store, "move-leader", member_id(store, successor))
        expect("etcd_server_is_leader == 1", successor)
    expect(NEW_LEADERS, 0, 1, 2)
    yield "frequent elections"
    leader = store.leader()
    first, second = {0, 1, 2} - {leader}
    lost = member_id(store, first)
    store.kill(first)
    wait_for("lost messages",
             lambda: nodes_with(f'increase(etcd_network_peer_sent_failures_total{{To="{lost}"}}[5s]) > 5'))
    yield "a member is down"
    store.kill(second)
    expect("etcd_server_has_leader < 1", leader)
    expect("etcd_server_proposals_failed_total > 0", leader, action=lambda: write(store, leader))
    expect('grpc_server_handled_total{grpc_method="Put", grpc_code=~"Unavailable|Unknown"} > 0', leader)
    yield "no leader, and failed writes"
    store.revive(second)
    expect("etcd_server_has_leader > 0", leader, second)
    store.nodes[first].prefix = SLOW_DISK
    store.revive(first)
    expect(SLOW_SYNCS, first, action=lambda: write(store, leader))
    yield "slow syncs"


def test(store, folder):
    def nodes_with(expression):
        response = json.loads(fetch(f"http://{address}/api/v1/query?query={urllib.parse.quote(expression)}"))
        return {store.addresses.index(each["metric"]["instance"]) for each in response["data"]["result"]}

    address, config = f"127.0.0.1:{free_ports(1)[0]}", pathlib.Path(folder, "prometheus.yml")
    config.write_text(json.dumps({"scrape_configs": [{
        "job_name": "etcd", "scrape_interval": "1s", "static_configs": [{"targets": store.addresses}],
        "scheme": "https",
        "tls_config": {"ca_file": store.pki.ca, "cert_file": store.pki.cert, "key_file": store.pki.key}}]}))
    with harness.Program("prometheus", "prometheus", f"--config.file={config}",
                         f"--web.listen-address={address}", f"--storage.tsdb.path={folder}/tsdb"):
        yield from faults(store, nodes_with)


harness.main(test, install.debian, mtls=True)

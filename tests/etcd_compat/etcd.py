#!/usr/bin/python3
"""Takes the flags of etcd and runs a node of ConureDB, so that tests which start etcd can test ConureDB.

This process becomes conure-launch: killing it ends the node. Before, it starts a companion, which prints the two
lines for which etcd's tests wait, as soon as the node is a member of the complete cluster. The companion keeps the
terminal open until all daemons have ended, because the tests wait for this before they delete the data.
"""
import argparse
import fcntl
import http.client
import json
import os
import pathlib
import re
import select
import shutil
import signal
import ssl
import subprocess
import tempfile
import urllib.parse

PROGRAMS = pathlib.Path(__file__).resolve().parents[2]  # the build directory: this file is copied to tests/etcd_compat/
HTTP_PORT_OFFSET = 2  # etcd's tests use the port of clients and the next one
READY_LINES = ["enabled capabilities for version", "published the address for clients"]
# Flags that describe etcd, and change nothing here. Some have a value.
IGNORED = {"--initial-cluster-token": True, "--snapshot-count": True, "--max-concurrent-streams": True,
           "--initial-advertise-peer-urls": True, "--advertise-client-urls": True, "--strict-reconfig-check": True,
           "--experimental-initial-corrupt-check": False, "--peer-auto-tls": False, "--peer-cert-file": True,
           "--peer-key-file": True, "--peer-trusted-ca-file": True, "--auth-token": True}
# With a quota, the node has a disk of its own: large enough for old values, and what is free when it is full.
DISK_BYTES, FULL_DISK_FREE_BYTES = 256 << 20, 4 << 20


# ---- flags ----

def read_flags():
    parser = argparse.ArgumentParser(prog="etcd", description=__doc__, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    for flag in ("--name", "--data-dir", "--listen-client-urls", "--listen-peer-urls", "--initial-cluster"):
        parser.add_argument(flag, required=True)
    parser.add_argument("--quota-backend-bytes", type=int, default=0)
    for flag in ("--cert-file", "--key-file", "--trusted-ca-file"):
        parser.add_argument(flag)
    for flag in ("--auto-tls", "--client-cert-auth"):
        parser.add_argument(flag, action="store_true")
    for flag, has_value in IGNORED.items():
        parser.add_argument(flag, action="store" if has_value else "store_true")
    parser.set_defaults(tls=None)
    return parser.parse_args()


def address_of(url, port_offset=0):
    """"http://localhost:20000" becomes ("localhost", 20000)."""
    parts = urllib.parse.urlsplit(url)
    return parts.hostname, parts.port + port_offset


def members_of(flags):
    """The members by name, each with the address of its peer URL."""
    pairs = (member.split("=", 1) for member in flags.initial_cluster.split(","))
    return {name: address_of(url) for name, url in pairs}


def prepare_tls(flags):
    """The nodes must trust each other, so --auto-tls takes a certificate of etcd's tests. Keys must be private."""
    if flags.auto_tls:
        flags.cert_file, flags.key_file, flags.trusted_ca_file = (
            f"../../integration/fixtures/{name}" for name in ("server.crt", "server.key.insecure", "ca.crt"))
    if not flags.cert_file:
        return []
    folder = tempfile.mkdtemp()
    cert, key, ca = (shutil.copy(path, folder) for path in (flags.cert_file, flags.key_file, flags.trusted_ca_file))
    os.chmod(key, 0o600)
    flags.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    flags.tls.load_verify_locations(ca)
    flags.tls.load_cert_chain(cert, key)
    mutual = ["--tls-client-ca", ca, "--etcd-trust-client-ca=true"] if flags.client_cert_auth else []
    return ["--tls-cert", cert, "--tls-key", key, "--tls-ca", ca, *mutual]


def command_of(flags):
    """The command that starts the node. The port for clients is the one before the port for peers."""
    members = members_of(flags)
    scheme = "https" if flags.tls else "http"
    seeds = [f"{scheme}://{host}:{port - 1 + HTTP_PORT_OFFSET}" for host, port in members.values()]
    command = [str(PROGRAMS / "conure-launch"), "--node-id", flags.name, "--data-dir", flags.data_dir,
               "--raft-addr", "%s:%d" % address_of(flags.listen_peer_urls),
               "--etcd-addr", "%s:%d" % address_of(flags.listen_client_urls),
               "--http-addr", "%s:%d" % address_of(flags.listen_client_urls, HTTP_PORT_OFFSET)]
    return command + (["--seeds", ",".join(seeds)] if len(seeds) > 1 else [])


# ---- the state of the node ----

def ask(address, path, body=None, tls=None):
    """The text of the answer, or an empty one if the node cannot answer."""
    connection = (http.client.HTTPSConnection(*address, timeout=10, context=tls) if tls
                  else http.client.HTTPConnection(*address, timeout=10))
    try:
        connection.request("POST" if body else "GET", path, body)
        answer = connection.getresponse()
        return answer.read().decode() if answer.status == 200 else ""
    except (OSError, http.client.HTTPException):
        return ""
    finally:
        connection.close()


def is_ready(flags):
    """Whether all members vote, and the node reads through the leader."""
    address = address_of(flags.listen_client_urls)
    listed = json.loads(ask(address, "/v3/cluster/member/list", "{}", flags.tls) or "{}").get("members", [])
    voters = {member["name"] for member in listed if not member.get("isLearner")}
    return voters.issuperset(members_of(flags)) and ask(address, "/health", tls=flags.tls) != ""


def has_ended(node, wait_s):
    """Whether the node's launcher ends within this time."""
    return bool(select.select([node], [], [], wait_s)[0])


def wait_for_daemons(flags):
    """Each daemon has a lock until it ends."""
    for path in pathlib.Path(flags.data_dir, "run").glob("*.lock"):
        with open(path, "rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)


# ---- the quota ----

def make_disk(path):
    pathlib.Path(path).mkdir(mode=0o700, exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"mode=0700,size={DISK_BYTES}", "tmpfs", path], check=True)


def resize_disk(path, is_full):
    usage = os.statvfs(path)
    used = (usage.f_blocks - usage.f_bfree) * usage.f_frsize
    size = used + FULL_DISK_FREE_BYTES if is_full else DISK_BYTES
    subprocess.run(["mount", "-o", f"remount,size={size}", path], check=True)


def keep_quota(flags, node):
    """Makes the disk full while etcd's would be: as soon as old values need more than the quota, until a client has
    compacted them. ConureDB would delete them before it refuses a write."""
    is_full, compactions, counted = False, 0, 0
    while not has_ended(node, 0.02):
        metrics = ask(address_of(flags.listen_client_urls, HTTP_PORT_OFFSET), "/metrics")
        found = re.search(r'^conure_http_requests_total{.*KV/Compact".*code="200"} (\d+)', metrics, re.M)
        history = re.search(r"^conure_store_history_bytes (\d+)", metrics, re.M)
        was_compacted = found and int(found[1]) > compactions
        if was_compacted:
            compactions, counted = int(found[1]), int(history[1])
        is_above = history and int(history[1]) - counted > flags.quota_backend_bytes
        if is_full and was_compacted or is_above and not is_full:
            is_full = not is_full
            resize_disk(flags.data_dir, is_full)


# ---- the processes ----

def accompany(flags, node):
    """Ends after the node, which is a pidfd."""
    signal.signal(signal.SIGHUP, signal.SIG_IGN)  # the node leads the session of the terminal
    while not has_ended(node, 0.05):
        if is_ready(flags):
            print(*READY_LINES, sep="\n", flush=True)
            break
    if flags.quota_backend_bytes:
        keep_quota(flags, node)
    has_ended(node, None)
    wait_for_daemons(flags)
    if flags.quota_backend_bytes:
        subprocess.run(["umount", flags.data_dir], check=True)


def main():
    flags = read_flags()
    peer = urllib.parse.urlsplit(flags.listen_peer_urls)
    if peer.scheme.startswith("unix"):  # the tests delete the socket
        pathlib.Path(peer.netloc).touch()
    if flags.quota_backend_bytes:
        make_disk(flags.data_dir)
    tls_flags = prepare_tls(flags)
    node = os.pidfd_open(os.getpid())
    if os.fork() == 0:
        accompany(flags, node)
        os._exit(0)
    command = command_of(flags) + tls_flags
    os.execv(command[0], command)


if __name__ == "__main__":
    main()

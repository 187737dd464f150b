"""Actions that need several connections or processes."""
import concurrent.futures
import contextlib
import json
import socket
import time

from bench.breadth.actions import Action, execute, read_until
from bench.breadth.data import to_base64
from bench.breadth.scene import Scene
from bench.kubernetes.processes import cpu_s
from support.lib.timing import PATIENCE_S, wait_for

APP = {"key": to_base64("app/"), "range_end": to_base64("app0")}
FAN_OUT_PUTS = 10
LOCK_TURNS = 5


def restart(scene: Scene) -> str:
    """The start after a crash, until the node is ready."""
    scene.node.kill()
    with scene.timed():
        scene.node.start()
    return ""


def join(scene: Scene) -> str:
    """A second member, until it has all keys. Its own CPU time is shown as the client's."""
    if scene.is_peer:  # or it would send its log instead of a snapshot
        scene.node.flags += ["--snapshot-count=10"]
        scene.node.stop()
        scene.node.start()
    last = to_base64(max(scene.pairs))
    new = scene.store.add(*["--initial-cluster-state=existing"] * scene.is_peer, host=scene.store.hosts[0])
    if scene.is_peer:
        scene.v3("cluster/member/add", peerURLs=[new.peer_url()])
    scene.gateway = new.http if scene.is_peer else new.etcd
    with scene.timed() as cost:
        new.start()
        wait_for("the last key", lambda: scene.v3("kv/range", key=last, serializable=True)["kvs"])
    cost.client_s = cpu_s(list(new.pids()))
    cost.server_s -= cost.client_s
    return ""


def pause_of_puts(scene: Scene) -> str:
    """The longest wait of one client's puts, while another client deletes all keys and for a second after that."""
    waits, body = [], json.dumps({"key": to_base64("beat"), "value": to_base64("1")})
    with concurrent.futures.ThreadPoolExecutor() as pool, scene.connection(scene.gateway) as ask:
        deletion, until = pool.submit(scene.v3, "kv/deleterange", **APP), time.monotonic() + 1
        while (begun := time.monotonic()) < until:
            wait_for("a put", lambda: ask("POST", "/v3/kv/put", body))  # a timeout is a part of the pause
            waits.append(time.monotonic() - begun)
            if not deletion.done() or waits[-1] > 0.1:
                until = time.monotonic() + 1
        deletion.result()
    scene.cost.wall_s = max(waits)
    return ""


def fan_out(scene: Scene) -> str:
    """A few puts reach as many watchers as the size says."""
    body = json.dumps({"create_request": APP})
    start = "POST /v3/watch" if scene.is_peer else "GET /watch?prefix=app/"
    rest = f"Content-Length: {len(body)}\r\n\r\n{body}" if scene.is_peer else "\r\n"
    pairs = [*scene.pairs.items()][:FAN_OUT_PUTS]
    last = to_base64(pairs[-1][0]) if scene.is_peer else pairs[-1][0]
    with contextlib.ExitStack() as stack:
        streams = []
        for _ in range(scene.size):
            link = stack.enter_context(socket.create_connection(scene.node.http.split(":"), PATIENCE_S))
            link.sendall(f"{start} HTTP/1.1\r\nHost: {scene.node.http}\r\n{rest}".encode())
            streams.append(stack.enter_context(link.makefile("rb", buffering=0)))
            read_until(streams[-1], b'"created":true' if scene.is_peer else b"\r\n\r\n")
        with scene.timed():
            for key, value in pairs:
                scene.write({key: value})
            return "".join("arrived\n" for stream in streams if last.encode() in read_until(stream, last.encode()))


def contend(scene: Scene) -> str:
    """As many clients as the size says take one lock in turns."""
    def ours(ask):
        lease = json.loads(ask("POST", "/locks/job?ttl=100s&wait=100s"))["lease"]
        ask("DELETE", f"/locks/job?lease={lease}")

    def peer(ask):
        lease = json.loads(ask("POST", "/v3/lease/grant", '{"TTL":100}'))["ID"]
        ask("POST", "/v3/lock/lock", json.dumps({"name": to_base64("job"), "lease": lease}))
        ask("POST", "/v3/lease/revoke", json.dumps({"ID": lease}))

    def client(_):
        with scene.connection(scene.node.http) as ask:
            for _ in range(LOCK_TURNS):
                (peer if scene.is_peer else ours)(ask)
        return "held\n"
    with concurrent.futures.ThreadPoolExecutor(scene.size) as pool, scene.timed():
        return "".join(pool.map(client, range(scene.size)))


def etcd_snapshot(scene: Scene) -> None:
    """A step: saves the selected keys as etcd.db, which only a real etcd writes in the way that users have it."""
    with Scene(scene.options, True, scene.size) as source:
        source.write(scene.pairs)
        execute(source, f"etcdctl snapshot save {scene.folder}/etcd.db")


def on_both(interface: str, run) -> dict[str, Action]:
    """The arguments `ours` and `peer` of a case, for a function that serves both stores."""
    return {"ours": Action(interface, run), "peer": Action("etcd", run)}

"""Scenarios in which something happens to the cluster while the applications run."""
import concurrent.futures
import contextlib

from applications import running
from clients import NO_LEADER, REQUIRE_LEADER, Grpc, Json, outcome
from options import watch_responses
from support.lib.timing import wait_for


def leader_change(store, report):
    with running(store, report):
        store.move_leader()


def leader_crash(store, report):
    with running(store, report):
        store.restart(store.leader())


def rolling_restart(store, report):
    def connect_again():
        """A refused connection tells the client that it may send the write elsewhere, and a reset does not."""
        outcome(stream.receive)
        report("connection after the end of a watch", outcome(client.call, "Put", key=b"a"))
        slow_processes.close()

    with running(store, report), contextlib.ExitStack() as slow_processes:
        for index, client in enumerate(map(Json, store.addresses)):
            slow_processes.enter_context(store.one_process_accepts(index))
            stream = client.stream("Watch", create_request={"key": b"never written"})
            stream.receive()
            store.stop_and_start(index, connect_again)


def rolling_restart_with_all_endpoints(store, report):
    with running(store, report, [store.addresses] * 3):
        for index in range(len(store.nodes)):
            store.stop_and_start(index)


def reload_of_raftd(store, report):
    with running(store, report):
        store.reload(heartbeat_interval="90ms")


def reload_of_all_daemons(store, report):
    with running(store, report):
        store.reload(heartbeat_interval="80ms", history_max_age="7d", etcd_progress_interval="600ms")


def compact(store):
    for _ in range(3):
        revision = store.do("Put", key=b"compacted").header.revision
    store.do("Compaction", revision=revision)
    store.wait_until_applied()


def compaction(store, report):
    old = store.do("Put", key=b"compacted").header.revision
    with running(store, report):
        compact(store)
    for protocol in Grpc, Json:
        for client in map(protocol, store.addresses):
            name = f"{protocol.__name__} at a compacted revision"
            report(f"{name}, watch", watch_responses(client, 2, key=b"compacted", start_revision=old))
            for serializable in False, True:
                report(f"{name}, range", outcome(client.call, "Range", key=b"a", revision=old,
                                                 serializable=serializable))


def restart_after_compaction(store, report):
    follower = store.follower()
    with running(store, report, [[store.addresses[follower]]]):
        compact(store)
        store.stop_and_start(follower)


def fourth_member(store, report):
    with running(store, report):
        store.add_member()
        store.remove_member(3).close()


def remove(store, report, index):
    with contextlib.ExitStack() as stack, running(store, report, [store.addresses] * 3):
        stack.callback(store.remove_member(index).close)


def removed_follower(store, report):
    remove(store, report, store.follower())


def removed_leader(store, report):
    remove(store, report, store.leader())


def requests_without_leader(address, lease):
    """Returns the outcome of each request by its name. They all wait at the same time."""
    def renew(client, metadata):
        with contextlib.closing(client.stream("LeaseKeepAlive", metadata, ID=lease)) as stream:
            stream.receive()

    read = {"key": b"a", "serializable": True}
    calls = {"put": ("Put", {"key": b"a"}), "range": ("Range", {"key": b"a"}), "serializable range": ("Range", read),
             "serializable txn": ("Txn", {"success": [{"request_range": read}]}), "status": ("Status", {}),
             "grant": ("LeaseGrant", {"TTL": 60}), "time to live": ("LeaseTimeToLive", {"ID": lease}),
             "member list": ("MemberList", {}), "lock": ("Lock", {"name": b"free", "lease": lease})}
    futures = {}
    with concurrent.futures.ThreadPoolExecutor(64) as pool:
        for client in Grpc(address), Json(address):
            for suffix, metadata in ("", {}), (" with hasleader", REQUIRE_LEADER):
                name = f"new {type(client).__name__} %s{suffix}"
                for call, (method, request) in calls.items():
                    futures[name % call] = pool.submit(outcome, client.call, method, metadata, **request)
                futures[name % "watch"] = pool.submit(watch_responses, client, 1, metadata, key=b"a")
                futures[name % "keep-alive"] = pool.submit(outcome, renew, client, metadata)
        for method in "Put", "Range":
            futures[f"new {method} with a deadline of 6 s"] = pool.submit(outcome, Grpc(address).call, method, {}, 6,
                                                                          key=b"a")
    return {name: future.result() for name, future in futures.items()}


def lose_quorum(store, report, survivor):
    address, others = store.addresses[survivor], {0, 1, 2} - {survivor}
    lease = store.do("LeaseGrant", TTL=600).ID
    with running(store, report, [[address]]) as applications:
        for index in others:
            store.kill(index)
        wait_for("the watch with hasleader ends", lambda: NO_LEADER in applications["hasleader watch"][0].seen)
        for number in range(store.count_processes(survivor)):  # each has its own timer
            with store.one_process_accepts(survivor, number):
                wait_for("each process has noticed", lambda: NO_LEADER == outcome(
                    Grpc(address).call, "Range", REQUIRE_LEADER, key=b"a", serializable=True))
        for name, result in requests_without_leader(address, lease).items():
            report(name, result)
        for index in others:
            store.revive(index)
        store.wait_until_healthy()


def quorum_loss_at_follower(store, report):
    lose_quorum(store, report, store.follower())


def quorum_loss_at_leader(store, report):
    lose_quorum(store, report, store.leader())

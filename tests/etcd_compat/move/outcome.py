"""What must hold after a move, or after an attempt: one store accepts writes, and has all that were acknowledged."""
import threading

import grpc

from support.lib.etcd_clients import METHODS, prefix
from support.lib.etcd_messages import TYPES
from support.lib.timing import wait_for
from etcd_compat.move.command import NODES_ARE_DOWN
from etcd_compat.move.stores import eventually
from etcd_compat.move.workload import ALL, LONG_TTL_S


def events_of(client, first, last):
    """Those of a watch that resumes at the first revision."""
    events, ended = [], threading.Event()

    def requests():
        yield TYPES["WatchRequest"](create_request={**ALL, "start_revision": first, "prev_kv": True})
        ended.wait()
    watch = client.channel.stream_stream(METHODS["Watch"][0], TYPES["WatchRequest"].SerializeToString,
                                         TYPES["WatchResponse"].FromString)(requests(), **client.options)
    try:
        while first <= last and not (events and events[-1].kv.mod_revision >= last):
            response = next(watch)
            assert not response.canceled, f"the watch cannot resume at revision {first}: {response}"
            events += response.events
    finally:
        ended.set()
        watch.cancel()
    return [event for event in events if event.kv.mod_revision <= last]


def users_of(client):
    users = [(name, sorted(client.call("AuthUserGet", name=name).roles)) for name in client.call("AuthUserList").users]
    roles = [(name, list(client.call("AuthRoleGet", role=name).perm)) for name in client.call("AuthRoleList").roles
             if name != "root"]  # etcd 3.4 does not list its permissions
    return sorted(users) + sorted(roles)


def view_of(client, first, last):
    return {"keys": list(client.call("Range", **ALL, revision=last).kvs), "events": events_of(client, first, last),
            "users and roles": users_of(client)}


def ttls_of(client, leases):
    return {lease: client.call("LeaseTimeToLive", ID=lease).grantedTTL for lease in leases}


def is_fenced(client):
    try:
        client.call("DeleteRange", key=b"any")
    except grpc.RpcError as error:
        if error.code() == grpc.StatusCode.DATA_LOSS:
            return True
        raise
    return False


def check_unmoved(stores, load):
    load.wait()
    stores.start_etcd()
    for address in stores.etcd.addresses:
        assert not eventually("a write", lambda: is_fenced(stores.client(address))), f"{address} is fenced"
    assert not any(node.child for node in stores.conure.nodes), "a node was started"
    for node in stores.conure.nodes:
        assert not {"store", "raft", "restored"} & {path.name for path in node.data.glob("*")}, f"{node.name} has data"


def check_moved(stores, load, command):
    """Ends ConureDB, and compares it with etcd as the fence has left it."""
    assert stores.target.voters() == len(stores.conure.nodes)
    wait_for("all members of etcd have ended", lambda: not any(member.is_running() for member in stores.etcd.nodes))
    stores.conure.wait_until_healthy()
    load.wait()
    load.stop()
    load.check(stores.conure)
    first = max(int(command.last(r"history begins only at revision (\d+)") or 0), load.compacted + 2)
    last = int(command.last(r"^Draining to revision (\d+)"))
    etcd_id = load.acknowledged[0][0]
    assert max(revision for cluster, revision in load.acknowledged if cluster == etcd_id) <= last
    assert min(revision for cluster, revision in load.acknowledged if cluster != etcd_id) > last

    leases = [lease for lease, exists in load.leases.items() if exists]
    assert set(stores.insist(stores.conure, lambda client: ttls_of(client, leases)).values()) <= {LONG_TTL_S}
    wait_for("short leases expire", lambda: not stores.call(stores.conure, "Range", **prefix(b"expiring/")).count)
    views = [eventually("a view", lambda: view_of(stores.client(node.etcd), first, last))
             for node in stores.conure.nodes]
    for node in stores.conure.nodes:
        node.kill()

    stores.start_etcd()
    assert stores.run("sh", "-c", command.undo_command()).finish() == NODES_ARE_DOWN
    assert stores.insist(stores.etcd, is_fenced), "etcd accepts writes if it is started again"
    assert stores.call(stores.etcd, "Range", key=b"any").header.revision == last
    for name, expected in stores.insist(stores.etcd, lambda client: view_of(client, first, last)).items():
        for view in views:
            differing = next((pair for pair in zip(view[name], expected) if pair[0] != pair[1]), None)
            assert view[name] == expected, f"{len(view[name])} {name}, and {len(expected)} in etcd: {differing}"
    return last - first + 1

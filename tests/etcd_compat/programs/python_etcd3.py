#!/usr/bin/python3
"""python-etcd3: keys, transactions, leases, locks and watches. The library has no elections."""
import concurrent.futures
import contextlib
import queue
import threading

from support.lib.timing import wait_for
from etcd_compat.programs import harness, install
from etcd_compat.programs.harness import equal


def keys(client):
    for i in range(10):
        client.put(f"key/{i}", str(9 - i))
    equal([int(value) for value, _ in client.get_range("key/2", "key/5")], [7, 6, 5])
    equal([int(value) for value, _ in client.get_prefix("key/", sort_order="ascend", sort_target="value")],
          list(range(10)))
    equal(client.put("key/7", "new", prev_kv=True).prev_kv.value, b"2")
    equal(client.get("key/7")[1].version, 2)
    equal([client.delete("key/7"), client.delete("key/7"), client.delete_prefix("key/").deleted], [True, False, 9])


def transactions(client):
    equal([client.put_if_not_exists("txn", value) for value in "12"], [True, False])
    equal([client.replace("txn", "1", value) for value in "23"], [True, False])
    txn = client.transactions
    succeeded, responses = client.transaction([txn.version("txn") > 2], [txn.delete("txn")], [txn.get("txn")])
    equal((succeeded, responses[0][0][0]), (False, b"2"))


def leases(client):
    lease = client.lease(600)
    client.put("leased", "1", lease=lease)
    equal((list(lease.keys), lease.granted_ttl, lease.refresh()[0].TTL), ([b"leased"], 600, 600))
    lease.revoke()
    equal(client.get("leased"), (None, None))
    short = client.lease(2)
    wait_for("the lease expires", lambda: short.remaining_ttl == -1)


def locks(client):
    def add(_):
        lock = client.lock("lock", ttl=600)
        # The library's own waiting does not work with Debian's version of tenacity.
        wait_for("the lock", lambda: lock.acquire(timeout=0))
        client.put("counter", str(int(client.get("counter")[0] or 0) + 1))
        assert lock.release()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(add, range(20)))
    equal(client.get("counter")[0], b"20")


def watches(client):
    responses = queue.Queue()

    def expect(watch, revisions):
        seen = []
        while len(seen) < len(revisions):
            seen += [event.mod_revision for event in responses.get(timeout=harness.TIMEOUT_S).events]
        equal(seen, revisions)
        client.cancel_watch(watch)

    live = client.add_watch_prefix_callback("watch/", responses.put)
    written = [client.put(f"watch/{i}", "1").header.revision for i in range(20)]
    expect(live, written)
    expect(client.add_watch_prefix_callback("watch/", responses.put, start_revision=written[5]), written[5:])
    client.compact(written[-1])
    client.add_watch_prefix_callback("watch/", responses.put, start_revision=written[0])
    equal(responses.get(timeout=harness.TIMEOUT_S).compacted_revision, written[-1])


def test(store, _):
    import etcd3  # it is installed by now

    def reconnected():
        with contextlib.suppress(etcd3.exceptions.ConnectionFailedError):
            return client.get("txn")

    def restart_of_its_node(_):
        store.restart(node)
        equal(wait_for("the client reconnects", reconnected)[0], b"2")

    node = store.leader()
    threads = set(threading.enumerate())
    with etcd3.client(*store.addresses[node].split(":"), timeout=harness.TIMEOUT_S) as client:
        for step in (keys, transactions, restart_of_its_node, leases, locks, watches):
            step(client)
            yield step.__name__
        # The library's watch thread ends only with an exception. If it still runs at the exit, gRPC may crash.
        threading.excepthook = lambda _: None
    wait_for("the threads of the client end", lambda: set(threading.enumerate()) <= threads)


harness.main(test, install.debian)

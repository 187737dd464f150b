"""Scenarios in which the network between the members fails. The clients still reach every member."""
import contextlib
import re
import time

from applications import running, unique
from clients import NO_LEADER, REQUIRE_LEADER, Grpc, Json
from options import watch_responses
from support.lib.process import Process
from support.lib.timing import wait_for

NEAR_S, FAR_S, DOWN = 0.02, 1.2, -1  # round trips
SPIKES, SPIKE_S = 4, 4
REQUIRING_LEADER = "hasleader watch", "JSON hasleader watch", "keep-alive"
# The errors after which etcd's Go client repeats a call or resumes a stream, and tells its application nothing.
RETRIED = {"(quiet |hasleader )?watch|keep-alive": "UNAVAILABLE", "(serializable )?list": "UNAVAILABLE.*"}


def after_retries(report, client):
    """Returns a `report` for what the applications of this client see."""
    def report_rest(name, *outcomes):
        hidden = [errors for names, errors in RETRIED.items() if re.fullmatch(names, name)]
        report(f"{client}, {name}", *(each for each in outcomes if not any(re.fullmatch(h, each) for h in hidden)))
    return report_rest


def errors_of(application):
    return application.seen.copy() - {"created", "events", "progress", "renewed"}


def etcdctl_watch(address, key):
    """Uses etcd's own library, requires a leader, and exits when the library gives the watch up."""
    return Process("etcdctl", "etcdctl", f"--endpoints={address}", "watch", key, environment={"ETCDCTL_API": "3"})


def last_error(etcdctl):
    wait_for("etcdctl exits", lambda: not etcdctl.is_running())
    return re.search("watch was canceled.*", etcdctl.output())[0]


@contextlib.contextmanager
def cut_off(store, index):
    store.shape(DOWN, [index])
    yield
    store.shape(NEAR_S)
    store.wait_until_healthy()


def partition(store, report, index):
    address, key = store.addresses[index], unique("etcdctl")
    with (running(store, after_retries(report, "one member"), [[address]]) as alone,
          running(store, after_retries(report, "all members"), [store.addresses] * 3) as with_all,
          etcdctl_watch(address, key.decode()) as etcdctl):
        wait_for("etcdctl watches", lambda: store.do("Put", key=key) and "PUT" in etcdctl.output())
        with cut_off(store, index):
            begun = time.monotonic()
            for name in REQUIRING_LEADER:
                report(f"first error of {name}", *wait_for(f"{name} ends", lambda: errors_of(alone[name][0])))
            report("etcdctl", last_error(etcdctl))
            print(f"{store.name}: etcdctl's watch ended after {time.monotonic() - begun:.1f} s\n", end="")
            with etcdctl_watch(address, key.decode()) as later:
                report("new etcdctl", last_error(later))
            for protocol in Grpc, Json:
                report(f"new {protocol.__name__} hasleader watch",
                       watch_responses(protocol(address), 1, REQUIRE_LEADER, key=key))
            for application in with_all["put"] + with_all["hasleader watch"] + with_all["keep-alive"]:
                application.is_served = False
                wait_for(f"{application.name} is served by the quorum", lambda: application.is_served)


def partition_of_follower(store, report):
    partition(store, report, store.follower())


def partition_of_leader(store, report):
    partition(store, report, store.leader())


def sudden_spikes(store, report):
    """Depending on the phase, a leader steps down. The members then need several seconds to elect the next one."""
    def report_all_but_no_leader(name, *outcomes):
        """Whether a member has no leader for three election timeouts depends on random timers."""
        report(name, *(each for each in outcomes if name not in REQUIRING_LEADER or NO_LEADER not in each))

    with running(store, report_all_but_no_leader):
        for _ in range(SPIKES):
            store.shape(FAR_S)
            time.sleep(SPIKE_S)
            store.shape(NEAR_S)
            for node in store.nodes:
                wait_for("a write", lambda: node.v3("kv/put", key=b"a"))
            store.wait_until_healthy()

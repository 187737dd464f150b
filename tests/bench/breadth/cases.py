"""All cases of the benchmark. To measure another feature, add it here."""
import dataclasses
from typing import Any, Optional

from bench.breadth import data, situations
from bench.breadth.actions import (Action, asyncio, command, etcdctl, gateway, http, npm_etcd3, python, python_etcd3,
                                   shell, typescript)
from bench.breadth.checks import (Check, accounts, each_matches, in_folder, matches, names, no_history, no_keys,
                                  restored, stored, stored_value, stored_values, values)
from bench.breadth.data import Keys
from bench.breadth.situations import etcd_snapshot, on_both
from bench.breadth.steps import (Step, administrator, by_store, expiring, file, folder, leased, mark, one_lease, put,
                                 use)


@dataclasses.dataclass(frozen=True)
class Case:
    """An action that only reads has `prints`. One that changes the store has `leaves`, and gets a store of its own."""
    feature: str
    ours: Action
    peer: Optional[Action] = None
    prints: Optional[Check] = None
    leaves: Optional[Check] = None
    is_wall: bool = False  # compares the time on the clock instead of CPU time
    known_growth: str = ""  # why the cost grows too fast; that is then reported, but does not fail the run

    @property
    def name(self) -> str:
        return f"{self.ours.interface}: {self.feature}"


@dataclasses.dataclass(frozen=True)
class Group:
    """Cases with the same usual size, whose stores are prepared by the same steps."""
    size: int
    given: list[Step]
    cases: list[Case]


DOCS, NEW_DOCS = Keys(data.document), Keys(data.document, version=1)
FLAGS, NEW_FLAGS = Keys(data.flag), Keys(data.flag, version=1)
PODS = Keys(data.large_document)
ONE = "app/team_0000/svc_0000007"
APP = {"key": "app/", "range_end": "app0"}
RESTORE = "conure-launch restore {} --node-id n0 --raft-addr {{raft}} --data-dir restored"
ETCD_RESTORE = "etcdutl snapshot restore {} --data-dir restored"
FOLDERS = matches("team_", lambda size: size // 100)
COUNTED = stored_value("hits", "{n}")
ETCD_PUTS = gateway("kv/put", key="hits", value="{n}", each=True)  # etcd has no counters, and none could cost less
ETCD_USERS = gateway("auth/user/add", name="job{i}", options={"no_password": True}, each=True)
CREATE_TOKENS = http("POST /tokens", {"id": "job{i}", "read": ["app/"], "write": ["jobs/{i}/"], "ttl": "1h"}, each=True)
ALL_TOKENS = "each change reads all tokens and sends them to the front ends, but there are at most 1,000"


def imported(name: str, text_of, keys: Keys = DOCS, options: str = "", check=stored) -> Group:
    return Group(1000, [file(name, keys, text_of)],
                 [Case(f"import {name}", shell(f"import {name} {options}"), leaves=check(keys))])


def on_gateway(feature: str, action: Action, **rest: Any) -> Case:
    return Case(feature, action, action, **rest)


GROUPS = [
    # ---- one process for each key ----
    Group(2, [put(DOCS)], [
        Case("get", shell("get {key}", each=True), etcdctl("get {key}", each=True), values(DOCS)),
        Case("status", shell("status", each=True), etcdctl("endpoint status", each=True),
             each_matches("(?m)^is_leader|^[0-9.]+:")),
        Case("lock", shell("lock job -- echo held", each=True), etcdctl("lock job echo held", each=True),
             each_matches("held")),
    ]),
    Group(2, [use(DOCS)], [
        Case("put", shell("put {key} {value}", each=True), etcdctl("put {key} {value}", each=True),
             leaves=stored(DOCS)),
    ]),

    # ---- one request for each key ----
    Group(100, [put(DOCS)], [
        Case("gets in a script", shell("", script="get {key}"), prints=values(DOCS)),
        Case("get", http("GET /kv/{key}", each=True), gateway("kv/range", key="{key}", each=True), values(DOCS)),
        on_gateway("get", gateway("kv/range", key="{key}", each=True), prints=values(DOCS)),
        Case("get", python("db.get(key)", each=True), python_etcd3("db.get(key)", each=True), values(DOCS)),
        Case("get", asyncio("db.get(key)", each=True), python_etcd3("db.get(key)", each=True), values(DOCS)),
        Case("get", typescript("db.get(key)", each=True), npm_etcd3("db.get(key).string()", each=True), values(DOCS)),
        Case("concurrent gets", asyncio("gather(db.get(key) for key in keys)"), prints=values(DOCS)),
        Case("concurrent gets", typescript("Promise.all(keys.map((key) => db.get(key)))"),
             npm_etcd3("Promise.all(keys.map((key) => db.get(key).string()))"), values(DOCS)),
        Case("delete", http("DELETE /kv/{key}", each=True), gateway("kv/deleterange", key="{key}", each=True),
             leaves=no_keys),
    ]),
    Group(50, [use(DOCS)], [
        Case("put", http("PUT /kv/{key}", "{value}", each=True),
             gateway("kv/put", key="{key}", value="{value}", each=True), leaves=stored(DOCS)),
        Case("put", python("db.put(key, value)", each=True), python_etcd3("db.put(key, value)", each=True),
             leaves=stored(DOCS)),
        Case("put", asyncio("db.put(key, value)", each=True), python_etcd3("db.put(key, value)", each=True),
             leaves=stored(DOCS)),
        Case("put", typescript("db.put(key, value)", each=True),
             npm_etcd3("db.put(key).value(value).exec()", each=True), leaves=stored(DOCS)),
        Case("transaction", http("POST /txn", {"if": [{"key": "{key}", "exists": False}],
                                               "then": [{"put": {"key": "{key}", "value": "{value}"}}]}, each=True),
             gateway("kv/txn", compare=[{"key": "{key}", "target": "CREATE", "create_revision": 0}],
                     success=[{"request_put": {"key": "{key}", "value": "{value}"}}], each=True), leaves=stored(DOCS)),
        Case("update", python("db.update(key, lambda _: value)", each=True),
             python_etcd3("db.get(key) and db.put_if_not_exists(key, value)", each=True), leaves=stored(DOCS)),
        Case("update", typescript("db.update(key, () => value)", each=True),
             npm_etcd3("db.stm().transact(async (tx) => { await tx.get(key); await tx.put(key).value(value); })",
                       each=True), leaves=stored(DOCS)),
    ]),

    # ---- counters, TTLs, leases and locks ----
    Group(50, [use(FLAGS)], [
        Case("increments in a script", shell("", script="increment hits"), leaves=COUNTED),
        Case("increment", http("POST /kv/hits?increment=1", each=True), ETCD_PUTS, leaves=COUNTED),
        Case("increment", python("db.increment('hits')", each=True), python_etcd3("db.put('hits', '{n}')", each=True),
             leaves=COUNTED),
        Case("increment", typescript("db.increment('hits')", each=True),
             npm_etcd3("db.put('hits').value('{n}').exec()", each=True), leaves=COUNTED),
        Case("put with a TTL", python("db.put(key, value, ttl=600)", each=True),
             python_etcd3("db.put(key, value, lease=db.lease(600))", each=True), leaves=stored(FLAGS)),
        Case("create a lease", http("POST /leases?ttl=600s", each=True), gateway("lease/grant", TTL=600, each=True),
             leaves=each_matches('(?i)"id"')),
    ]),
    Group(50, [use(FLAGS), expiring], [
        Case("show a TTL", http("GET /ttl/{key}", each=True), gateway("lease/timetolive", ID="{lease}", each=True),
             each_matches("3600")),
        Case("renew a TTL", http("POST /ttl/{key}", each=True), gateway("lease/keepalive", ID="{lease}", each=True),
             each_matches('"(ttl_s|TTL)":"?3600')),
        Case("renew", python("db.renew(key).ttl", each=True), prints=each_matches("3600")),
        Case("renew", typescript("(await db.renew(key)).ttlMs", each=True), prints=each_matches("3600000")),
        Case("export of keys with TTLs", shell("export app/"), prints=each_matches('"ttl"')),
        Case("copy of keys with TTLs", shell("copy app/ new/ --prefix"), leaves=stored(FLAGS.under("new/"))),
    ]),
    Group(50, [use(FLAGS), expiring, command("sh -c 'conure-repl export app/ > ttls.ndjson'")], [
        Case("import of keys with TTLs", shell("import ttls.ndjson --prefix new/"),
             leaves=stored(FLAGS.under("new/app/"))),
    ]),
    Group(50, [use(FLAGS), leased], [
        Case("lease list", shell("lease list --limit {n}"), etcdctl("lease list"), each_matches(r"(?m)^[0-9a-f]{8}")),
        Case("revoke a lease", http("DELETE /leases/{lease}", each=True),
             gateway("lease/revoke", ID="{lease}", each=True), leaves=no_keys),
    ]),
    Group(2000, [use(FLAGS), one_lease], [
        on_gateway("keys of a lease", gateway("lease/timetolive", ID="{id}", keys=True),
                   prints=each_matches(data.to_base64("app/te"))),
        Case("revoke a lease with many keys", http("DELETE /leases/{id}"), gateway("lease/revoke", ID="{id}"),
             leaves=no_keys),
    ]),
    Group(30, [use(FLAGS)], [
        Case("lock", python("inside(db.lock(key))", each=True), python_etcd3("inside(db.lock(key))", each=True),
             each_matches("held")),
        Case("lock", typescript("db.lock(key, async () => 'held')", each=True),
             npm_etcd3("db.lock(key).do(() => 'held')", each=True), each_matches("held")),
    ]),
    Group(10, [], [Case("contended lock", **on_both("HTTP", situations.contend), leaves=each_matches("held"))]),
    Group(50, [use(FLAGS), http("POST /locks/{key}?ttl=1h", each=True)], [
        Case("locks", shell("locks --limit {n}"), prints=names),
    ]),

    # ---- tokens, of which a cluster may have 1,000; their peer is a user of etcd without a password ----
    Group(90, [use(FLAGS), administrator], [
        Case("create a token", CREATE_TOKENS, ETCD_USERS, leaves=accounts, known_growth=ALL_TOKENS),
        Case("create a token", python("db.create_token(f'job{i}', read=['app/'])", each=True), leaves=accounts,
             known_growth=ALL_TOKENS),
    ]),
    Group(90, [put(FLAGS), administrator, by_store(CREATE_TOKENS, ETCD_USERS)], [
        Case("token list", shell("token list"), etcdctl("user list"), each_matches(r"job\d+")),
        Case("get with a token", http("GET /kv/{key}", each=True), gateway("kv/range", key="{key}", each=True),
             values(FLAGS)),
        Case("change a token", http("PUT /tokens/job{i}", {"read": ["other/"]}, each=True),
             leaves=each_matches("OK"), known_growth=ALL_TOKENS),
        Case("delete a token", http("DELETE /tokens/job{i}", each=True),
             gateway("auth/user/delete", name="job{i}", each=True), leaves=each_matches("OK|header"),
             known_growth=ALL_TOKENS),
    ]),

    # ---- many keys in one call ----
    Group(1000, [put(DOCS)], [
        Case("scan", shell("scan app/"), etcdctl("get --prefix app/"), values(DOCS)),
        Case("scan --json", shell("scan app/ --json"), etcdctl("get --prefix app/ -wjson"), values(DOCS)),
        Case("scan --keys", shell("scan app/ --keys"), etcdctl("get --prefix app/ --keys-only"), names),
        Case("scan --search", shell("scan app/ --search R0X0000007"), prints=matches("svc_")),
        Case("scan --delimiter", shell("scan app/ --delimiter /"), prints=FOLDERS),
        Case("export", shell("export app/"), etcdctl("get --prefix app/ -wjson"), values(DOCS)),
        Case("du", shell("du app/ --limit 1000"), prints=FOLDERS),
        Case("range", http("GET /kv?prefix=app/"), gateway("kv/range", **APP), values(DOCS)),
        Case("count", http("GET /kv?prefix=app/&count_only=true"), gateway("kv/range", **APP, count_only=True),
             matches('"count":"?{n}')),
        on_gateway("range", gateway("kv/range", **APP), prints=values(DOCS)),
        on_gateway("range by revision", gateway("kv/range", **APP, sort_target="MOD", sort_order="DESCEND"),
                   prints=values(DOCS)),
        on_gateway("range by value", gateway("kv/range", **APP, sort_target="VALUE", sort_order="ASCEND"),
                   prints=values(DOCS), known_growth="the sort copies and compares more than the CPU's caches hold"),
        Case("scan", python("db.scan('app/')"), python_etcd3("list(db.get_prefix('app/'))"), values(DOCS)),
        Case("scan", asyncio("db.scan('app/')"), python_etcd3("list(db.get_prefix('app/'))"), values(DOCS)),
        Case("scan", typescript("db.scan('app/')"), npm_etcd3("db.getAll().prefix('app/').strings()"), values(DOCS)),
        Case("cache", python("db.cache('app/').snapshot()"),
             python_etcd3("{meta.key: value for value, meta in db.get_prefix('app/')}"), values(DOCS)),
        Case("start of a watch", asyncio("first(db.watch('app/'))"),
             python_etcd3("{meta.key: value for value, meta in db.get_prefix('app/')}"), values(DOCS)),
        Case("cache", typescript("(await db.cache('app/')).snapshot()"),
             npm_etcd3("db.getAll().prefix('app/').strings()"), values(DOCS)),
        Case("delete --dry-run", shell("delete app/ --prefix --dry-run"), etcdctl("get --prefix app/ --keys-only"),
             names),
        Case("scrub", shell("scrub"), etcdctl("endpoint hashkv"), matches(r"clean|\d, \d+\n")),
        Case("backup", shell("backup backup.db"), etcdctl("snapshot save backup.db"),
             matches("{n} keys as of|Snapshot saved")),
        Case("delete --prefix", shell("delete app/ --prefix --yes"), etcdctl("del --prefix app/"), leaves=no_keys),
        Case("copy --prefix", shell("copy app/ new/ --prefix"), leaves=stored(DOCS.under("new/"))),
        Case("move --prefix", shell("move app/ new/ --prefix"), leaves=stored(DOCS.under("new/"))),
        Case("start after a crash", **on_both("node", situations.restart), leaves=stored(DOCS)),
    ]),
    Group(100, [use(DOCS)], [
        Case("puts to many watchers", **on_both("HTTP", situations.fan_out), leaves=each_matches("arrived")),
    ]),

    # ---- history ----
    Group(1000, [put(DOCS), mark, put(NEW_DOCS)], [
        Case("scan --at", shell("scan app/ --at {old}"), etcdctl("get --prefix app/ --rev {old}"), values(DOCS)),
        Case("watch --at", shell("watch app/ --at {next}", is_watch=True),
             etcdctl("watch --prefix app/ --rev {next}", is_watch=True), values(NEW_DOCS)),
        Case("du --since", shell("du app/ --since {old} --limit 1000"), prints=FOLDERS),
        Case("log", shell(f"log {ONE} --json"), prints=matches("r[01]x0000007", lambda _: 2)),
        Case("log --since", shell("log app/ --prefix --since {old}"), prints=names),
        Case("diff", shell(f"diff {ONE}"), prints=matches("r[01]x0000007", lambda _: 2)),
        Case("revert --prefix", shell("revert app/ --prefix --at {old} --yes"), leaves=stored(DOCS)),
        Case("revert --revisions", shell("revert app/ --prefix --revisions {next}-{now} --yes"), leaves=stored(DOCS)),
        Case("erase-history", shell("erase-history now --yes"), etcdctl("compaction --physical {now}"),
             leaves=no_history),
    ]),
    Group(1000, [put(DOCS), mark, gateway("kv/deleterange", **APP)], [
        Case("log --deleted", shell("log app/ --deleted --since {old}"), prints=names),
        Case("revert --deleted", shell("revert app/ --deleted --at {old} --yes"), leaves=stored(DOCS)),
    ]),
    Group(100, [use(DOCS), gateway("kv/put", key="hot", value="{value}", each=True)], [
        Case("log of many versions", shell("log hot --json --limit {n}"), prints=values(DOCS)),
    ]),
    Group(300, [mark, put(PODS)], [
        Case("watch of pods that catches up", etcdctl("watch --prefix app/ --rev {next}", is_watch=True),
             etcdctl("watch --prefix app/ --rev {next}", is_watch=True), values(PODS)),
    ]),

    # ---- files ----
    imported("a.json", data.as_json),
    imported("a.yaml", data.as_yaml),
    imported("anchors.yaml", data.as_yaml_with_anchors),
    imported("a.env", data.as_env, FLAGS, "--prefix app/", stored_values),
    imported("a.properties", data.as_properties, DOCS, "--prefix app/", stored_values),
    imported("a.csv", data.as_csv),
    imported("consul.json", data.as_consul),
    imported("etcd.json", data.as_etcd),
    Group(1000, [put(DOCS), file("same.yaml", DOCS, data.as_yaml), file("new.yaml", NEW_DOCS, data.as_yaml)], [
        Case("import without changes", shell("import same.yaml --json"), prints=matches('"unchanged":{n}')),
        Case("import --delete", shell("import new.yaml --only app/ --delete --yes"), leaves=stored(NEW_DOCS)),
    ]),
    Group(50, [put(DOCS), folder("old", DOCS), folder("new", NEW_DOCS)], [
        Case("push --dry-run --diff", shell("push new app/ --dry-run --diff"),
             command("sh -c 'diff -ru old new || true'", interface="diff -r"), values(DOCS, NEW_DOCS)),
        Case("pull", shell("pull app/ pulled"), leaves=in_folder("pulled", DOCS)),
        Case("push", shell("push new app/"), leaves=stored(NEW_DOCS)),
    ]),
    Group(200, [put(FLAGS)], [Case("env", shell("env app/ -- env"), prints=values(FLAGS))]),

    # ---- backups and members ----
    Group(1000, [put(DOCS), by_store(shell("backup saved"), etcdctl("snapshot save saved"))], [
        Case("restore", command(RESTORE.format("saved")), command(ETCD_RESTORE.format("saved")), leaves=restored(DOCS)),
        Case("import of a backup", shell("import saved --prefix new/"), leaves=stored(DOCS.under("new/app/"))),
    ]),
    Group(2000, [use(DOCS), etcd_snapshot], [
        Case("restore of etcd's snapshot", command(RESTORE.format("etcd.db")), command(ETCD_RESTORE.format("etcd.db")),
             leaves=restored(DOCS)),
    ]),
    Group(1000, [put(PODS)], [Case("new member", **on_both("node", situations.join), leaves=stored(PODS))]),

    # ---- mass changes ----
    Group(20_000, [put(DOCS)], [
        Case("pause of puts at a large delete, by the clock", **on_both("gateway", situations.pause_of_puts),
             leaves=no_keys, is_wall=True),
    ]),
    Group(50_000, [put(FLAGS), mark, put(NEW_FLAGS)], [
        Case("list before a mass change", etcdctl("get --prefix app/ --rev {old}"),
             etcdctl("get --prefix app/ --rev {old}"), values(FLAGS)),
        Case("watch of a mass change", etcdctl("watch --prefix app/ --rev {next}", is_watch=True),
             etcdctl("watch --prefix app/ --rev {next}", is_watch=True), values(NEW_FLAGS)),
        Case("log --prefix after a mass change", shell("log app/ --prefix"), prints=matches("svc_", lambda _: 40)),
    ]),
]

#!/usr/bin/python3
"""@keyv/etcd, which lists the roles to check its connection."""

from etcd_compat.programs import harness, install

SCRIPT = """
const store = new (require("@keyv/etcd").default)(process.argv[1]);
store.on("error", error => { throw error; });
(async () => {
    await store.client.getRoles();
    await store.set("a", "1");
    console.log(await store.get("a"), await store.delete("a"), await store.has("a"));
    await store.disconnect();
})();
"""


def test(store, _):
    harness.equal(harness.call("node", "-e", SCRIPT, f"etcd://{store.addresses[0]}"), "1 true false")
    yield "roles and keys"


harness.main(test, install.debian, install.npm("@keyv/etcd@2.1.1"))

#!/usr/bin/python3
"""A watch that resumes notices another cluster, and never mistakes its own cluster for one.

usage: other_cluster.py BUILD [CLASS[.TEST] ...]

The class Upgrade runs under tests/release/previous_release.sh.
"""
import http.server
import importlib.util
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable

from support.lib.cluster import Cluster
from support.lib.http_client import connect, exchange, untagged
from support.lib.node import Node
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = os.path.abspath(sys.argv[1]) if len(sys.argv) > 1 else sys.exit(__doc__)
POLL = "/watch?prefix=app/&until=now"


def poll(node: Node, last_id: str, query: str = "") -> tuple[int, str]:
    status, *_, body = exchange(node.http, "GET", POLL + query, headers={"Last-Event-ID": last_id})
    return status, body.decode()


def ids_of(text: str) -> list[str]:
    return re.findall(r"^id: (.*)", text, re.MULTILINE)


def current_id(node: Node) -> str:
    return ids_of(node.ask("GET", POLL))[-1]


def fill(node: Node, value: str, others: int = 0) -> None:
    """With `others`, the node passes the revisions of the cluster that it replaces."""
    node.put("app/db", value)
    for number in range(others):
        node.put(f"other/{number}", "x")


class Case(unittest.TestCase):
    def start(self, value: str, others: int = 0) -> Node:
        node = self.enterContext(Node(BUILD, has_etcd=False))
        fill(node, value, others)
        return node

    def ids_from(self, node: Node, query: str) -> Callable[[], str]:
        """Begins a watch. The function waits for its next id."""
        response = self.enterContext(node.open(f"/watch?prefix=app/{query}"))
        return lambda: next(line for line in response if line.startswith(b"id: "))[4:-1].decode()

    def assert_foreign(self, node: Node, last_id: str, value: str) -> None:
        status, text = poll(node, last_id)
        self.assertEqual(status, 410)
        self.assertIn("another cluster", text)
        self.assertEqual(exchange(node.http, "HEAD", "/watch", headers={"Last-Event-ID": last_id})[0], 410)
        status, text = poll(node, last_id, "&initial=true")
        self.assertRegex(text, f'(?s)^id: 0\nevent: reset\n.*"value":"{value}".*event: synced')
        self.assertNotIn("event:", poll(node, ids_of(text)[-1], "&initial=true")[1])


class Ids(Case):
    def test_every_kind_of_id_names_its_cluster(self) -> None:
        old, new = self.start("old"), self.start("new", 30)
        old.ask("POST", "/txn", '{"then":[{"put":{"key":"app/a","value":""}},{"put":{"key":"app/b","value":""}}]}')
        with old.open("/kv?prefix=app/") as response:
            of_list = response.headers["X-Conure-Event-ID"]
        ids = ids_of(old.ask("GET", POLL + "&from=1")) + ids_of(old.ask("GET", POLL + "&initial=true"))[1:]
        self.assertTrue(any("." in each for each in ids))
        without_events = [self.ids_from(old, query)() for query in ("", f"&from={int(untagged(of_list)) + 1}")]
        for last_id in *ids, of_list, *without_events:
            self.assertRegex(last_id, r"^\d{21}(\.\d+)?$")
            self.assertEqual(poll(old, last_id)[0], 200)
            self.assert_foreign(new, last_id, "new")
        self.assert_foreign(old, current_id(new), "old")

    def test_list_and_watch_fit_together(self) -> None:
        node = self.start("first")
        revision = node.put("app/db", "second")
        node.put("app/db", "third")
        with node.open(f"/kv?prefix=app/&at={revision}") as response:
            text = poll(node, response.headers["X-Conure-Event-ID"])[1]
        self.assertEqual(re.findall(r'"value":"(\w+)"', text), ["third"])

    def test_revisions_still_serve_as_ids(self) -> None:
        node = self.start("first")
        second, third = node.put("app/db", "second"), node.put("app/db", "third")
        self.assertEqual(untagged(ids_of(poll(node, str(second))[1])[0]), str(third))
        replay = node.ask("GET", f"/watch?prefix=app/&from={second}&until={third}")
        self.assertEqual(ids_of(replay), [str(second), str(third), str(third)])

    def test_restored_cluster_with_the_same_revisions_in_its_history(self) -> None:
        old, new = self.start("old"), self.start("new", 30)
        new.shell("backup", new.folder / "backup")
        last_id = current_id(old)
        old.stop()
        shutil.rmtree(old.data)
        old.restore(new.folder / "backup")
        old.start()
        self.assertEqual(poll(old, untagged(last_id))[0], 200)
        self.assert_foreign(old, last_id, "new")

    def test_failover_restart_and_new_member_keep_the_cluster(self) -> None:
        cluster = self.enterContext(Cluster(BUILD))
        leader = cluster.leader()
        last_id = current_id(cluster.nodes[leader])
        fill(cluster.nodes[leader], "value")

        def expect_change(node: Node) -> None:
            def has_change() -> bool:
                status, text = poll(node, last_id, "&initial=true")
                self.assertIn(status, (200, 503))
                self.assertNotIn("reset", text)
                return '"value":"value"' in text
            wait_for("the change", has_change)

        cluster.kill(leader)
        expect_change(cluster.nodes[leader - 1])
        cluster.revive(leader)
        cluster.restart_all()
        cluster.add().start()
        for node in cluster.nodes:
            expect_change(node)


class Proxy(http.server.BaseHTTPRequestHandler):
    """Passes each request to the node that `server.choose` returns for its target."""

    def do_GET(self) -> None:  # noqa: N802
        connection = connect(self.server.choose(self.path).http)  # type: ignore[attr-defined]
        connection.request("GET", self.path, headers=dict(self.headers))
        response = connection.getresponse()
        try:
            self.send_response(response.status)
            for name, value in response.getheaders():
                if name not in ("Transfer-Encoding", "Content-Length"):
                    self.send_header(name, value)
            self.end_headers()
            self.wfile.writelines(response)
        except (OSError, http.client.HTTPException):
            pass  # the shell has seen enough, or the test is over
        finally:
            connection.close()

    def log_message(self, *_: object) -> None:
        pass


class Shell(Case):
    def spawn(self, server: str, log: pathlib.Path, *words: str) -> subprocess.Popen[bytes]:
        with log.open("w") as file:
            process = subprocess.Popen([f"{BUILD}/conure-repl", "--server", server, *words], cwd=log.parent,
                                       stdin=subprocess.DEVNULL, stdout=file, stderr=file)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)
        return process

    def proxy(self, choose: Callable[[str], Node]) -> str:
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy))
        server.choose = choose  # type: ignore[attr-defined]
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def replaced_after_the_first_list(self, old: Node, new: Node) -> str:
        targets: list[str] = []

        def choose(target: str) -> Node:
            targets.append(target)
            return new if any(each.startswith("/watch") for each in targets) else old
        return self.proxy(choose)

    def test_watch_fails(self) -> None:
        nodes = [self.start("old"), self.start("new", 30)]
        log = nodes[1].folder / "watch.txt"
        watch = self.spawn(self.proxy(lambda _: nodes[0]), log, "watch", "app/", "--at", "1")
        wait_for("the event", lambda: "old" in log.read_text())
        nodes.pop(0).stop()
        self.assertEqual(watch.wait(PATIENCE_S), 1)
        self.assertIn("another cluster", log.read_text())

    def test_cluster_is_replaced_between_the_list_and_the_watch(self) -> None:
        old, new = self.start("old"), self.start("new", 30)
        for words, script in (["pull", "app", "out"], "cat out/db; echo"), (["env", "app"], "echo $DB; exec sleep 600"):
            log = new.folder / f"{words[0]}.txt"
            self.spawn(self.replaced_after_the_first_list(old, new), log, *words, "--watch", "--", "sh", "-c", script)
            wait_for("both values", lambda log=log: re.findall("(?m)^(old|new)$", log.read_text()) == ["old", "new"])

    def test_other_cluster_without_the_keys_empties_no_folder(self) -> None:
        old, new = self.start("old"), self.start("new", 30)
        new.ask("DELETE", "/kv/app/db")
        log = new.folder / "pull.txt"
        self.spawn(self.replaced_after_the_first_list(old, new), log, "pull", "app", "out", "--watch", "--delete",
                   "--allow-empty")
        wait_for("the warning", lambda: "the cluster was replaced" in log.read_text())
        self.assertEqual((new.folder / "out/db").read_text(), "old")


class Upgrade(Case):
    def test_watches_move_between_releases(self) -> None:
        cluster = Cluster(BUILD, has_key=True, has_etcd=False)
        for node in cluster.nodes:
            node.release = os.environ["CONURE_PREVIOUS"]
        self.enterContext(cluster)
        first = cluster.nodes[0]
        for node in cluster.nodes:
            node.stop()
            node.release = None
            node.start()
            node.shell("wait", "3")
            for source in cluster.nodes:
                self.assertEqual([poll(each, current_id(source))[0] for each in cluster.nodes], [200] * 3)
        next_id = self.ids_from(first, "")
        untagged_id = next_id()
        self.assertEqual(untagged(untagged_id), untagged_id)
        first.shell("finish-upgrade")
        last_id = wait_for("a tag", lambda: (each := next_id()) != untagged(each) and each)
        for node in cluster.nodes:
            self.assertEqual([poll(node, each)[0] for each in (untagged_id, last_id)], [200] * 2)
        self.assert_foreign(self.start("new", 60), last_id, "new")

    def test_released_python_client_reloads_its_cache(self) -> None:
        path = os.environ["CONURE_PREVIOUS"] + "/../source/deploy/clients/conuredb.py"
        released = importlib.util.module_from_spec(spec := importlib.util.spec_from_file_location("released", path))
        spec.loader.exec_module(released)
        node = self.start("old")
        client = self.enterContext(released.Client(node.url))
        cache = client.cache("app/")
        node.put("app/db", "changed")
        wait_for("the change", lambda: cache.get("app/db") == "changed")
        new = self.start("new", 30)
        new.stop()
        node.stop()
        shutil.rmtree(node.data)
        shutil.move(new.data, node.data)
        node.start()
        wait_for("the new value", lambda: cache.get("app/db") == "new")


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:])

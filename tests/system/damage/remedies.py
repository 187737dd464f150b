#!/usr/bin/env python3
"""Executes the remedies of "What needs an operator" and "Salvage" in deploy/docs/troubleshooting.md, and
"After a salvage" in security.md.

usage: remedies.py BUILD [CASE...]
"""
import http.server
import json
import os
import pathlib
import pty
import re
import resource
import shutil
import socketserver
import struct
import subprocess
import sys
import threading
import unittest

import files
from salvaged import Salvaged, fingerprint, values_in
from support.lib.cluster import Cluster
from support.lib.http_client import bearer, exchange, request
from support.lib.node import Node, new_secret, output_of
from support.lib.page_cache import evict
from support.lib.pki import Pki
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = sys.argv.pop(1)
PAGE = pathlib.Path(__file__).parents[3] / "deploy/docs/troubleshooting.md"
COMMAND = "conure-launch restore --salvage"
VALUES = {"first": "v"} | {f"k/{i:03}": f"value of {i:03}".ljust(300, ".") for i in range(300)}
KEYS_OF_A_PAGE = 13


def fill(node, values=VALUES):
    puts = [{"put": {"key": key, "value": value}} for key, value in values.items()]
    node.ask("POST", "/txn", json.dumps({"then": puts}))


def launch(node, *words):
    command = f"{BUILD}/conure-launch", *words, f"--data-dir={node.data}", f"--node-id={node.name}"
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def run_from_page(node, first_word, replacements={}, page=PAGE, **variables):
    script, = re.findall(rf"(?s)```sh\n({first_word} .*?)```", page.read_text())
    for example, actual in replacements.items():
        script = script.replace(example, actual)
    subprocess.run(["sh", "-ec", script], cwd=node.folder, env={"PATH": f"{BUILD}:{os.environ['PATH']}"} | variables,
                   check=True)


def move_aside(node):
    node.stop()
    return node.data.rename(node.data.with_suffix(".damaged"))


def salvage(node):
    return Salvaged(node, move_aside(node))


def bytes_moved():
    """Read and written by system calls of this process and of its children that have ended."""
    return [int(count) for count in re.findall(r"[rw]char: (\d+)", pathlib.Path("/proc/self/io").read_text())]


def zero(node, kind, count=1):
    for number in files.pages_by_kind(files.store_of(node).read_bytes())[kind][:count]:
        files.overwrite(files.store_of(node), number * files.PAGE, bytes(files.PAGE))


def rebuild_from_backup(node):
    """Afterwards, neither the log nor an earlier commit has another copy of a page."""
    node.shell("backup", node.folder / "backup")
    shutil.rmtree(move_aside(node))
    node.restore(node.folder / "backup")
    node.start()


class Alone(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Node(BUILD))
        fill(self.node)

    def check_refusal(self, text):
        self.assertNotEqual(self.node.spawn().child.wait(PATIENCE_S), 0)
        self.assertRegex(self.node.output(), f"{text}.*{COMMAND}")

    def check_complete(self, result):
        self.assertEqual((result.values, result.ranges), (VALUES, []))
        self.assertEqual(self.node.start().get("first"), "v")

    def test_salvage_with_default_settings_loses_nothing_while_the_log_has_every_write(self):
        node = self.node
        node.stop()
        files.overwrite(files.store_of(node), 0, bytes(20 * files.PAGE))
        self.check_refusal("meta pages")
        damaged, node.data, node.name = move_aside(node), node.folder / "data", "node1"
        subprocess.run([f"{BUILD}/conure-launch", "restore", "--salvage", damaged.name], cwd=node.folder, check=True)
        self.assertEqual(values_in(node.start().shell("export")), VALUES)

    def test_page_costs_only_its_keys_and_a_backup_has_them(self):
        node = self.node
        rebuild_from_backup(node)
        node.stop()
        self.assertTrue(files.flip_text(files.store_of(node), b"value of 100"))
        node.start().put("z", "only in the log")
        self.assertGreaterEqual(request(node.http, "POST /txn", body=json.dumps({
            "if": [{"key": "k/100", "exists": False}], "then": [{"put": {"key": "first", "value": "wrong"}}]}))[0], 500)
        wait_for("the remedy", lambda: COMMAND in node.output())
        node.stop()
        self.assertIn(COMMAND, " ".join(launch(node, "doctor").stdout.split()))
        result = salvage(node)
        lost = {key for key in VALUES if "lost" in result.labels(key)}
        self.assertTrue("k/100" in lost and len(lost) <= KEYS_OF_A_PAGE, lost)
        self.assertEqual(result.values, {key: VALUES[key] for key in VALUES.keys() - lost} | {"z": "only in the log"})
        self.assertEqual(result.ranges[1:], [("uncertain", "first", "first\0")])
        node.start().shell("delete", "k/299")
        node.put("k/100", "later")
        _, first, end = result.ranges[0]
        run_from_page(node, "conure-launch", {"monday.backup": "backup", "/var/lib/conuredb": str(node.data),
                                              '"a/17"': json.dumps(first), '"a/3"': json.dumps(end)})
        expected = VALUES | {"z": "only in the log", "k/100": "later"}
        del expected["k/299"]
        self.assertEqual(values_in(node.shell("export")), expected)

    def test_lost_counter_does_not_start_again(self):
        node = self.node
        node.put("k/100", "1234567890123")
        rebuild_from_backup(node)
        node.stop()
        self.assertTrue(files.flip_text(files.store_of(node), b"1234567890123"))
        node.start().ask("POST", "/kv/z?increment=3")
        self.assertGreaterEqual(request(node.http, "POST /kv/k/100?increment=1")[0], 500)
        result = salvage(node)
        self.assertEqual((result.values.get("k/100"), result.values["z"]), (None, "3"))

    def test_large_value_of_the_last_commit_comes_from_the_log(self):
        node, large = self.node, {"large": "this text rots".ljust(9000)}
        rebuild_from_backup(node)
        node.stop()
        node.start().put("between", "v")
        node.stop()
        fill(node.start(), large)
        node.stop()
        self.assertTrue(files.flip_text(files.store_of(node), b"this text rots"))
        result = salvage(node)
        self.assertEqual((result.values, result.ranges), (VALUES | large | {"between": "v"}, []))
        self.assertNotIn("The history was dropped", result.report)

    def test_large_value_of_the_history_costs_no_key(self):
        node = self.node
        for value in "this text stays".ljust(9000), "this text rots".ljust(9000), "v":
            node.put("first", value)
        rebuild_from_backup(node)
        node.stop()
        self.assertTrue(files.flip_text(files.store_of(node), b"this text rots"))
        self.check_complete(result := salvage(node))
        self.assertIn("The history was dropped", result.report)

    def test_large_values_are_read_and_written_once(self):
        """With a memtable, and a damaged value that both commits share."""
        node, dump, count = self.node, self.node.folder / "large.ndjson", 140
        shutil.rmtree(move_aside(node))
        with dump.open("w") as file:
            for i in range(count):
                file.write(f'{{"key":"k/{i:03}","value":"{"x" * 1_000_000}","revision":1}}\n')
            file.write(f'{{"count":{count},"revision":1}}\n')
        node.restore(dump)
        for key in "a", "k/070/small", "z":
            node.start().put(key, "v")
            node.stop()
        files.overwrite(files.store_of(node), 1 << 20, b"damage")
        size, source, before = files.store_of(node).stat().st_size, move_aside(node), bytes_moved()
        printed = node.restore(source, "--salvage")
        for earlier, later in zip(before, bytes_moved()):
            self.assertLess(later - earlier, 1.5 * size)
        self.assertEqual(re.findall("(?m)^(?:lost|uncertain):.*", printed), ['lost: key "k/001"'])
        self.assertEqual(node.start().status()["keys"], count + 2)
        self.assertEqual([node.get(key) for key in ("a", "k/070/small", "z")], ["v"] * 3)

    def test_tools_do_not_wait_for_each_page_of_a_cold_file(self):
        node, count = self.node, 200
        fill(node, {f"large/{i}": "x" * files.PAGE for i in range(count)})
        node.stop()
        for tool in "--check", "--dump":
            evict(files.store_of(node))
            before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_majflt
            output_of(f"{BUILD}/conure-storaged", tool, files.store_of(node))
            self.assertLess(resource.getrusage(resource.RUSAGE_CHILDREN).ru_majflt - before, count / 2, tool)

    def test_dump_is_complete_or_refused(self):
        node = self.node
        node.stop()
        before = files.store_of(node).read_bytes()
        node.start().put("acknowledged", "v")
        node.shell("backup", str(node.folder / "backup"))
        node.stop()
        self.assertIn("acknowledged", output_of(f"{BUILD}/conure-storaged", "--dump", files.store_of(node)))
        files.store_of(node).write_bytes(before)  # as after a crash before the checkpoint
        for path, status, text in ((files.store_of(node), 1, "Later ones may be in"),
                                   (node.folder / "backup", 2, "this is a backup, not a conure.db")):
            dump = subprocess.run([f"{BUILD}/conure-storaged", "--dump", path], capture_output=True, text=True)
            self.assertEqual((dump.returncode, dump.stdout, text in dump.stderr), (status, "", True), dump.stderr)

    def test_restart_after_the_error_has_passed(self):
        node = self.node
        node.stop()
        intact = files.store_of(node).read_bytes()
        self.assertTrue(files.flip_text(files.store_of(node), b"value of 100"))
        self.assertGreaterEqual(request(node.start().http, "PUT /kv/k/100", body="new")[0], 500)
        node.stop()
        for number in files.pages_by_kind(intact)["keys"]:
            files.write_to_disk(files.store_of(node), number, files.page_of(intact, number))
        self.assertEqual(node.start().get("k/100"), "new")

    def test_restart_before_the_salvage_undoes_no_write(self):
        node = self.node
        for i in range(100):
            exchange(node.http, "PUT", "/kv/first", "v", {"Idempotency-Key": f"{i:036}"})
        rebuild_from_backup(node)
        node.put("first", "only in the log")
        node.kill()
        # Tokens would be between the two kinds of records of idempotency keys.
        self.assertTrue(files.flip_text(files.store_of(node), b"I%036d" % 99))
        self.check_refusal("page")
        self.assertEqual(salvage(node).values["first"], "only in the log")

    def test_doctor_knows_that_the_log_has_prevented_the_start(self):
        node = self.node
        node.stop()
        log, = (path for path in (node.data / "raft").rglob("*") if b"value of 100" in path.read_bytes())
        intact = log.read_bytes()
        self.assertTrue(files.flip_text(log, b"value of 100"))
        self.check_refusal("troubleshooting.md")
        done = launch(node, "doctor")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stdout, r"(?s)Raft log is not checked.*raft/ are damaged.*#what-needs-an-operator")
        self.assertNotIn("does not run: start it", done.stdout)
        log.write_bytes(intact)
        node.start().stop()
        self.assertIn("does not run: start it", launch(node, "doctor").stdout)

    def test_doctor_finds_the_node_of_a_deleted_directory(self):
        node = self.node
        wait_for("the deletion", lambda: shutil.rmtree(node.data, ignore_errors=True) or not node.data.exists())
        for _ in "missing", "empty":
            done = launch(node, "doctor", f"--http-addr={node.http}")
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stdout, rf"still runs \(pid {node.child.pid}\).*deleted.*export.*backup")
            self.assertNotRegex(done.stdout, "another port|never started")
            node.data.mkdir(exist_ok=True)
        self.assertEqual(values_in(output_of(f"{BUILD}/conure-repl", f"--server=http://{node.http}", "export")), VALUES)

    def test_advice_fits_a_single_node_with_a_damaged_page(self):
        node = self.node
        rebuild_from_backup(node)
        node.stop()
        self.assertTrue(files.flip_text(files.store_of(node), b"value of 100"))
        self.assertGreaterEqual(request(node.start().http, "GET /kv/k/100")[0], 500)
        wait_for("the link", lambda: "See deploy/docs/troubleshooting.md#what-needs" in launch(node, "doctor").stdout)
        printed = launch(node, "restore", "--salvage", move_aside(node)).stdout
        self.assertRegex(printed, "(?s)Lost keys are missing.*If there were other members")
        self.assertNotIn("Uncertain", printed)

    def test_doctor_does_not_take_a_slow_or_full_disk_for_damage(self):
        class Readiness(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.wfile.write(b"HTTP/1.0 503 \r\n\r\n"
                                 b"[-] a disk_slow: x\n[-] b lagging: x\n[-] c store_unhealthy: x\n")
            do_PUT = do_DELETE = do_GET

        path = self.node.data / "run/admin.sock"
        path.unlink()
        server = self.enterContext(socketserver.UnixStreamServer(str(path), Readiness))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        self.assertEqual(re.findall(r"(?s) [abc]: x.*?md#(\S+)", launch(self.node, "doctor").stdout)[:3],
                         ["slow-disk", "degraded-nodes", "the-log"])

    def test_branch_costs_no_key(self):
        rebuild_from_backup(self.node)
        self.node.stop()
        zero(self.node, "branch")
        self.check_refusal("is damaged")
        self.check_complete(salvage(self.node))

    def test_branch_and_free_map_and_leaf_cost_only_that_leaf(self):
        node, capitals = self.node, {key.upper(): value for key, value in VALUES.items()}
        fill(node, capitals)
        rebuild_from_backup(node)
        node.stop()
        pages = files.pages_by_kind(files.store_of(node).read_bytes())
        for number in pages["branch"] + pages["keys"][:1] + pages.get("free map", []):
            files.overwrite(files.store_of(node), number * files.PAGE, bytes(files.PAGE))
        values = salvage(node).values
        self.assertLess(values.items(), (VALUES | capitals).items())
        self.assertGreaterEqual(len(values), 2 * len(VALUES) - KEYS_OF_A_PAGE - 1)

    def test_end_of_the_log_is_uncertain_without_any_evidence(self):
        self.node.kill()
        shutil.rmtree(self.node.data / "run")
        result = salvage(self.node)
        self.assertEqual((result.values, result.labels("any")), (VALUES, {"uncertain"}))
        self.assertEqual(request(self.node.start().http, "GET /kv/first")[0], 401)

    def crash_after_a_write(self):
        """Returns its revision. The store is put back, in case it has had a checkpoint meanwhile."""
        node = self.node
        node.stop()
        store = files.store_of(node).read_bytes()
        revision = node.start().put("last", "v")
        node.kill()
        files.store_of(node).write_bytes(store)
        return revision

    def test_lost_last_write_is_refused_and_uncertain(self):
        self.crash_after_a_write()
        files.lose_last_record(files.segments_of(self.node)[-1])
        self.check_refusal("has lost a write")
        done = launch(self.node, "recover", "--yes")
        self.assertEqual((done.returncode, "has lost a write" in done.stdout), (125, True), done)
        result = salvage(self.node)
        self.assertEqual((result.values, result.labels("last")), (VALUES, {"uncertain"}))

    def test_entry_of_an_earlier_term_than_the_applied_one_is_uncertain(self):
        revision = self.crash_after_a_write()
        applied = self.node.data / "run/applied"
        index, term = struct.unpack_from("2Q", applied.read_bytes())
        self.assertEqual(index, revision)
        files.overwrite(applied, 0, struct.pack("2Q", index, term + 1))
        self.assertEqual(salvage(self.node).labels("any"), {"uncertain"})

    def test_file_without_its_log(self):
        source = move_aside(self.node)
        copy = shutil.copy(source / "store/conure.db", self.node.folder)
        self.assertIn("uncertain: all keys", self.node.restore(copy, "--salvage"))
        self.assertEqual(self.node.start().get("first"), "v")

    def test_history_costs_no_key(self):
        rebuild_from_backup(self.node)
        self.node.stop()
        zero(self.node, "history", None)
        self.check_complete(result := salvage(self.node))
        self.assertIn("The history was dropped", result.report)

    def test_log_and_hard_state_cost_nothing_after_a_clean_stop(self):
        node = self.node
        revision = node.put("first", "earlier")
        node.put("first", "v")
        node.stop()
        log, = files.segments_of(node)
        files.overwrite(log, files.offsets_of_records(log.read_bytes())[-2], bytes(40))
        self.check_refusal("already durable")
        files.overwrite(node.data / "raft/hard_state", 0, b"damage")
        self.check_refusal("hard_state is damaged")
        self.check_complete(salvage(node))
        self.assertEqual(node.ask("GET", f"/kv/first?at={revision}"), "earlier")

    def test_checkpoint_that_is_older_than_the_log(self):
        node = self.node
        node.stop()
        older = files.store_of(node).read_bytes()
        node.start().put("between", "v")
        rebuild_from_backup(node)
        node.put("later", "v")
        node.stop()
        files.store_of(node).write_bytes(older)
        self.check_refusal("conure.db was removed or replaced")
        result = salvage(node)
        self.assertEqual((result.values, result.labels("between")), (VALUES | {"later": "v"}, {"uncertain"}))

    def test_page_of_leases_costs_only_those(self):
        node = self.node
        lease = node.grant()
        puts = [{"put": {"key": f"{name}/{i:03}", "value": "v", name: value}}
                for name, value in (("lease", lease), ("ttl", 5000)) for i in range(400)]
        node.ask("POST", "/txn", json.dumps({"then": puts}))
        rebuild_from_backup(node)
        node.stop()
        texts = b"Alease/200", b"Attl/100", lease.to_bytes(8, "big") + b"lease/200", b"\1\0\0\0ttl/300"
        for text in texts:
            self.assertTrue(files.flip_text(files.store_of(node), text))
            result = salvage(node)
            shutil.rmtree(node.data.with_suffix(".damaged"))
            listed = map(json.loads, node.start().ask("GET", "/kv?start=lease&end=&leases=true").splitlines()[:-1])
            unleased = [each["key"] for each in listed if "lease" not in each]
            self.assertEqual((re.findall('without lease: key "(.*)"', result.report), result.ranges), (unleased, []))
            self.assertIn(len(unleased), range(1, 100) if text == texts[-1] else [0])
            rebuild_from_backup(node)
            node.stop()
        node.start().ask("DELETE", f"/leases/{lease}")
        self.assertEqual(values_in(node.shell("export", "lease/")), {})

    def test_mistakes_create_no_data(self):
        node, target = self.node, Node(BUILD, name="target", folder=self.node.folder)
        node.shell("backup", node.folder / "backup")
        for words, text in (([node.data], "stop it first"), ([node.folder / "backup"], "without --salvage"),
                            ([node.folder], "not the data directory"), ([node.data, "--at=5"], "cannot be used")):
            done = launch(target, "restore", "--salvage", *words)
            self.assertTrue(done.returncode and text in done.stdout and not files.store_of(target).exists(), done)
        self.assertNotEqual(target.spawn().child.wait(PATIENCE_S), 0)
        node.stop()
        before = fingerprint(node.data)
        for inside in node, Node(BUILD, name="new", folder=node.data / "raft"):
            self.assertIn("Move the directory away", launch(inside, "restore", "--salvage", node.data).stdout)
        self.assertEqual(fingerprint(node.data), before)
        self.assertIn("No key is lost", launch(target, "restore", "--salvage", files.store_of(node)).stdout)


class LostCredentials(unittest.TestCase):
    """The token `salvage` must keep the store closed until something else does, or the operator insists."""

    def start(self, has_etcd=True):
        self.node = self.enterContext(Node(BUILD, has_etcd=has_etcd))
        fill(self.node)

    def enable_auth(self, token=None):
        self.node.v3("auth/user/add", bearer(token), name="root", password="secret")
        self.node.v3("auth/user/grant", bearer(token), user="root", role="root")
        self.node.v3("auth/enable", bearer(token))

    def lose(self, text):
        rebuild_from_backup(self.node)
        self.node.stop()
        self.assertTrue(files.flip_text(files.store_of(self.node), text))
        result = salvage(self.node)
        self.assertEqual((result.values, result.ranges), (VALUES, []))
        self.assertRegex(result.report, "(?s)Authentication may have been on.*etcdctl auth enable")
        self.assertEqual(self.node.start().shell("token", "list").splitlines()[-1], "salvage")
        self.assertEqual(self.status_of(None), 401)
        if self.node.etcd:
            self.assertNotEqual(request(self.node.etcd, "POST /v3/kv/range", body='{"key":"YQ=="}')[0], 200)

    def lose_only_users(self):
        """Returns a token that remains. Its rights push the users to another page."""
        self.start()
        for name in "ab":
            token = self.node.shell("token", "create", name, "--all", *(f"--read={c * 900}" for c in "xy"))
        for i in range(60):
            self.node.v3("auth/role/add", bearer(token), name=f"{i}".ljust(200, "."))
        self.enable_auth(token)
        self.lose(b"Uroot")
        self.assertEqual(self.status_of(token), 200)
        return token

    def trust_certificates(self):
        """The certificate of the test is that of alice."""
        self.node.stop()
        pki = Pki(self.node.folder, ["127.0.0.1"])
        self.etcdctl = {"ETCDCTL_CACERT": pki.ca, "ETCDCTL_CERT": pki.cert, "ETCDCTL_KEY": pki.key}
        pki.cert, pki.key = pki.issue_client("alice")
        self.node = self.enterContext(Node(BUILD, folder=self.node.folder, pki=pki))
        self.assertRaises(OSError, self.node.v3, "kv/range", key=b"first")

    def status_of(self, token, target="GET /kv/first"):
        return request(self.node.http, target, token, context=self.node.context)[0]

    def deletion(self):
        return [f"{BUILD}/conure-repl", f"--data-dir={self.node.data}", "token", "delete", "salvage"]

    def check_refusal(self, text):
        done = subprocess.run(self.deletion(), capture_output=True, text=True)
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stderr, f"{text}.*auth enable.*--yes")
        self.assertIn("salvage", self.node.shell("token", "list"))

    def delete_on_terminal(self, answer):
        """Returns the exit code."""
        child, terminal = pty.fork()
        if not child:
            os.execv(self.deletion()[0], self.deletion())
        shown = b""
        while b"[y/N]" not in shown:
            shown += os.read(terminal, 1000)
        self.assertIn(b"opens the store", shown)
        os.write(terminal, answer)
        _, status = os.waitpid(child, 0)
        os.close(terminal)
        return os.waitstatus_to_exitcode(status)

    def test_last_token_is_deleted_only_with_consent(self):
        self.start(has_etcd=False)
        self.node.shell("token", "create", "forgotten", "--all")
        self.lose(b"forgotten")
        for path, status in (("salvage", 409), ("salvage?force=false", 409), ("salvag%65", 404),
                             ("salvage?force=maybe", 400)):
            self.assertEqual(request(self.node.admin_socket, f"DELETE /tokens/{path}")[0], status)
        self.assertEqual((self.delete_on_terminal(b"\n"), self.status_of(None)), (1, 401))
        self.check_refusal("clients without a token")
        done = subprocess.run([*self.deletion(), "--yes"], capture_output=True, text=True, check=True)
        self.assertEqual((done.stdout, self.status_of(None)), ("OK\n", 200))
        self.assertIn("opens the store", done.stderr)

    def test_users_without_auth_need_a_yes(self):
        self.start()
        self.enable_auth()
        self.lose(b"Uroot")
        token = self.node.shell("token", "create", "repair", "--all")
        self.node.v3("auth/user/add", bearer(token), name="root", password="secret")
        self.node.shell("token", "delete", "repair")
        self.check_refusal("clients without a token")
        self.assertEqual((self.delete_on_terminal(b"y\n"), self.status_of(None)), (0, 200))

    def test_new_token_replaces_it(self):
        self.start()
        self.node.shell("token", "create", "forgotten", "--all")
        self.lose(b"forgotten")
        token = self.node.shell("token", "create", "new", "--all")
        self.node.shell("token", "delete", "salvage")
        self.assertEqual([self.status_of(None), self.status_of(token)], [401, 200])

    def test_initial_token_replaces_it(self):
        self.start()
        self.enable_auth()
        self.lose(b"Uroot")
        self.node.stop()
        file = self.node.settings["initial_token_file"] = new_secret(BUILD, "token", self.node.folder / "initial")
        self.node.start().shell("token", "delete", "salvage")
        wait_for("the initial token", lambda: self.status_of(file.read_text().strip()) == 200)
        self.assertEqual(self.status_of(None), 401)

    def test_remaining_token_does_not_keep_out_certificates(self):
        token = self.lose_only_users()
        self.node.v3("auth/user/add", bearer(token), name="root", password="secret")
        self.trust_certificates()
        self.check_refusal("etcd_trust_client_ca")
        self.assertEqual(self.status_of(token, "DELETE /tokens/salvage"), 409)  # as the console does
        self.node.v3("auth/disable", bearer(token))
        self.assertRaises(OSError, self.node.v3, "auth/user/delete", bearer(token), name="salvage")
        self.assertRaises(OSError, self.node.v3, "kv/range", key=b"first")
        self.node.shell("token", "delete", "salvage", "--yes")
        self.node.wait_until("the certificate is trusted", lambda: self.node.v3("kv/range", key=b"first"))

    @unittest.skipUnless(shutil.which("etcdctl"), "etcdctl is not on the PATH")
    def test_commands_of_the_page_limit_a_certificate_again(self):
        self.start()
        self.enable_auth()
        self.lose(b"Uroot")
        self.trust_certificates()
        node = self.node
        patient = f"etcdctl --endpoints={node.etcd_url} --dial-timeout={PATIENCE_S}s --command-timeout={PATIENCE_S}s"
        run_from_page(node, "export", {"/var/lib/conuredb": str(node.data), "etcdctl": patient},
                      PAGE.with_name("security.md"), **self.etcdctl)
        self.assertEqual(node.shell("token", "list"), "")
        node.wait_until("alice may read her keys", lambda: node.v3("kv/range", key=b"app/1"))
        self.assertRaisesRegex(OSError, "403", node.v3, "kv/range", key=b"first")

    def test_token_of_an_operator_may_have_that_name(self):
        self.start()
        self.node.shell("token", "create", "salvage", "--all")
        self.node.shell("token", "delete", "salvage")
        self.assertEqual(self.status_of(None), 200)


class Three(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(BUILD, follower_mode="forward")
        self.nodes = self.cluster.nodes
        self.addCleanup(self.cluster.close)
        fill(self.nodes[0].start())
        rebuild_from_backup(self.nodes[0])
        self.add(*self.nodes[1:])
        for node in reversed(self.nodes):
            node.stop()

    def add(self, *nodes):
        for node in nodes:
            shutil.rmtree(node.data, ignore_errors=True)
            node.start()
        self.cluster.wait_until_healthy()
        for node in self.nodes:
            self.assertEqual(values_in(node.shell("export")), VALUES)

    def test_different_bad_pages(self):
        for i, node in enumerate(self.nodes):
            self.assertTrue(files.flip_text(files.store_of(node), b"value of %d50" % i))
        first, other = self.nodes[0], Node(BUILD)
        self.assertEqual(salvage(first).labels("k/050"), {"lost"})
        self.assertIn("only the data of one member", other.restore(self.nodes[1].data, "--salvage"))
        with other:
            (first.folder / "keys").write_text(other.shell("export", "k/0"))
        first.start().shell("import", "--if-absent", first.folder / "keys")
        self.add(*self.nodes[1:])

    def test_recover_the_intact_node(self):
        for node in self.nodes[1:]:
            files.overwrite(files.segments_of(node)[-1], 20, b"damage")
        done = launch(self.nodes[0], "recover", "--yes", f"--raft-addr={self.nodes[0].raft}")
        self.assertEqual(done.returncode, 0, done.stdout)
        self.nodes[0].start()
        self.add(*self.nodes[1:])

    def test_replace_the_data_without_a_hard_state(self):
        files.overwrite(self.nodes[2].data / "raft/hard_state", 20, b"damage")
        for node in self.nodes:
            node.spawn()
        self.assertNotEqual(self.nodes[2].child.wait(PATIENCE_S), 0)
        self.add(self.nodes[2])

    def test_keep_and_replace_the_data_that_the_others_have_lost(self):
        *others, node = self.nodes
        for each in others:
            output_of("cp", "-a", each.data, each.data.with_suffix(".copy"))
        for each in self.nodes:
            each.spawn()
        self.cluster.wait_until_healthy()
        node.shell("put", "only here", "v")
        self.assertEqual(node.get("only here"), "v")
        node.stop()
        for each in others:
            move_aside(each)
            each.data.with_suffix(".copy").rename(each.data)
        for _ in range(3):  # so that their entries have later terms
            for each in others:
                each.stop()
                each.spawn()
            others[0].wait_until_ready()
        for _ in range(10):
            others[0].shell("put", "first", "v")
        node.spawn().wait_until("the loss", lambda: "data_lost" in json.dumps(node.status()))
        self.assertRegex(node.output(), "event=data_lost .*save its data")
        doctor = f"{BUILD}/conure-launch", "doctor", *node.command()[1:]
        advice = subprocess.run(doctor, capture_output=True, text=True)
        self.assertRegex(" ".join(advice.stdout.split()), r"save its data\W+It may have the only copy")
        paths = {"/var/lib/conuredb": str(node.data)}
        run_from_page(node, "conure-repl --data-dir", paths)
        self.assertIn("only here", (node.folder / "kept.ndjson").read_text())

        for _ in range(130):  # so that the leader's log no longer reaches the node
            others[0].ask("PUT", "/kv/large", "v" * 1024 * 1024)
        node.wait_until("a snapshot has replaced the data", lambda: node.ask("GET", "/kv/large?stale=true"))
        self.assertIn("event=lost_data_kept", node.output())
        run_from_page(node, "cp", paths)
        self.assertIn("only here", (node.folder / "kept.ndjson").read_text())
        self.assertIn("conure.db.lost-", subprocess.run(doctor, capture_output=True, text=True).stdout)
        others[0].shell("delete", "large")
        move_aside(node)
        self.add(node)


if __name__ == "__main__":
    run_tests()

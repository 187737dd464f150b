#!/usr/bin/env python3
"""The doctor in each state of a new node: it gives the expected advice, and following that makes the node healthy.

usage: new_node.py BUILD [NewNode.test_STATE...]
"""
import contextlib
import os
import re
import shutil
import socket
import subprocess
import sys
import threading
import time
import unittest

from support.lib.cluster import Cluster
from support.lib.node import new_secret, output_of
from support.lib.pki import issue, policy_without
from support.lib.ports import free_port, port_of
from support.lib.process import Process
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S

BUILD = os.path.abspath(sys.argv.pop(1))
USER = 4242
PROBLEM = r"\[-\] (?!disk +(only|a durable)|memory)"  # the others depend on the machine


class Scene(Cluster):
    """Nodes with a cluster key. The doctor examines `patient`; `report` is what it has said about the state."""

    def __init__(self, release_of):
        super().__init__(BUILD, hosts=[], has_key=True, has_etcd=False, source="file", http_processes=1,
                         election_timeout="500ms")
        self.patient = self.report = self.socket = None
        self.release_of = release_of
        self.doctor_flags = None  # None: those of the node
        self.doctor_prefix, self.has_waited = [], threading.Event()

    def node(self, **settings):
        """Its seed is the first node, unless the settings say otherwise."""
        self.patient = self.add(**{"seeds": seeds_of(self.nodes[0]) if self.nodes else None} | settings)
        self.patient.release = self.release_of(len(self.nodes) - 1)
        return self.patient

    def founders(self, count, **settings):
        """New nodes that have each other as seeds. The first is the patient."""
        nodes = [self.node(**settings) for _ in range(count)]
        for node in nodes:
            node.settings["seeds"] = seeds_of(*nodes)
        self.patient = nodes[0]
        return nodes

    def tls(self, name="IP:127.0.0.1"):
        folder = self.folder / "tls"
        if not folder.exists():
            folder.mkdir()
            issue(folder, "ca", "-days", "90")
        cert, key = issue(folder, f"node{len(os.listdir(folder))}", "-CA", folder / "ca.pem", "-CAkey",
                          folder / "ca.key", "-days", "90", "-addext", f"subjectAltName={name}")
        return {"tls_cert": cert, "tls_key": key, "tls_ca": folder / "ca.pem"}

    def as_user(self, **settings):
        """A node whose user owns all files, and is not that of the doctor."""
        if os.geteuid():
            raise unittest.SkipTest("only root can change the owner of a file")
        node = self.node(prefix=["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups"], **settings)
        node.release = self.folder / "bin"  # the user may have no access to the build
        for folder in node.release, node.data:
            folder.mkdir()
        for name in "launch", "admin", "storaged", "raftd", "httpd":
            shutil.copy(f"{BUILD}/conure-{name}", node.release)
        output_of("chown", "-R", str(USER), self.folder)
        return node

    def examine(self):
        launch, *flags = self.patient.command()
        done = subprocess.run([*self.doctor_prefix, launch, "doctor", *(self.doctor_flags or flags)], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == ("[-]" in done.stdout), done
        return done.stdout

    def await_report(self, is_expected):
        until = time.monotonic() + PATIENCE_S
        while not is_expected(report := self.examine()):
            assert time.monotonic() < until and self.patient.is_running(), report
            time.sleep(0.25)
        return report

    def close(self):
        if self.socket:
            self.socket.close()
        super().close()


def seeds_of(*nodes):
    return "[" + ", ".join(node.url for node in nodes) + "]"


def spawn(*nodes):
    for node in nodes:
        node.spawn()


def restart(node, **settings):
    node.stop()
    node.settings |= settings
    node.spawn()


def wipe(node, **settings):
    node.stop()
    shutil.rmtree(node.data)
    restart(node, **settings)


def launch(node, *words):
    output_of(f"{BUILD}/conure-launch", *words, *node.command()[1:])


# ---- states ----

def with_directory(scene):
    scene.node().data.mkdir()


def stopped(scene, **options):
    scene.node(**options).start().stop()


def by_directory(state, source):
    """The doctor is given only the data directory."""
    def prepare(scene):
        state(scene, source=source, **scene.tls())
        scene.doctor_flags = ["--data-dir", scene.patient.data]
    return prepare


def running(scene, **options):
    scene.node(**options).start()


def secrets(scene):
    return scene.tls() | {"initial_token_file": new_secret(BUILD, "token", scene.folder / "a token")}


def with_mode(key):
    return lambda scene: os.chmod(scene.node(**secrets(scene)).settings[key], 0o644)


def of_root(key):
    def prepare(scene):
        path = scene.as_user(**secrets(scene)).settings[key]
        os.chown(path, 0, 0)
        os.chmod(path, 0o600)
    return prepare


def missing(key):
    return lambda scene: os.unlink(scene.node(**secrets(scene)).settings[key])


def configuration_of_root(scene):
    node = scene.as_user()
    node.command()  # writes the file
    os.chown(node.config, 0, 0)
    os.chmod(node.config, 0o600)


def without_backup_dir(is_started):
    def prepare(scene):
        node = scene.node(backup_dir=scene.folder / "backups")
        spawn(*[node] * is_started)
    return prepare


def backup_dir_of_root(is_started):
    def prepare(scene):
        node = scene.as_user(backup_dir=scene.folder / "backups")
        node.settings["backup_dir"].mkdir(0o755)
        spawn(*[node] * is_started)
    return prepare


def certificate_of_another(scene):
    spawn(*scene.founders(2, **scene.tls()))
    scene.wait_until_healthy()
    restart(scene.patient, **scene.tls("IP:127.0.0.2"))


def address_of_another(scene):
    """Only raftd fails, and the launcher keeps restarting it."""
    scene.node(raft_addr="192.0.2.77:7001").spawn()


def closed_folder(scene):
    scene.as_user(**scene.tls())
    os.chown(scene.folder / "tls", 0, 0)
    os.chmod(scene.folder / "tls", 0o700)


def directory_of_root(scene):
    node = scene.as_user()
    os.chown(node.data, 0, 0)
    scene.doctor_prefix = node.prefix


def port_in_use(attribute):
    def prepare(scene):
        host, port = getattr(scene.node(), attribute).split(":")
        scene.socket = socket.create_server((host, int(port)))
    return prepare


def silent_first_seed(scene):
    scene.patient = scene.founders(2)[1].spawn()


def other_list(scene):
    first, second = scene.founders(2)
    second.settings["seeds"] = seeds_of(second, first)
    spawn(first, second)


def wrong_key(scene, **settings):
    scene.node(**settings).start()
    scene.node(**settings, cluster_key_file=new_secret(BUILD, "key", scene.folder / "other.key")).spawn()


def other_curve(scene):
    scene.node(environment=policy_without(scene.folder, "group = GROUP-X25519")).start()
    scene.node(environment=policy_without(scene.folder, "group = GROUP-SECP256R1")).spawn()


def lift_policy(scene):
    scene.patient.environment = {}
    restart(scene.patient)


def wrong_ca(scene):
    scene.node(**scene.tls()).start()
    scene.node(**scene.tls() | {"tls_ca": issue(scene.folder / "tls", "other")[0]}).spawn()


def wrong_name(scene):
    scene.node(**scene.tls("DNS:elsewhere.invalid")).start()
    scene.node(**scene.tls()).spawn()


def wrong_scheme(uses_tls, is_started=True):
    def prepare(scene):
        for node in scene.founders(2, **scene.tls() if uses_tls else {}):
            node.settings["seeds"] = re.sub("https?:", "http:" if uses_tls else "https:", node.settings["seeds"])
        spawn(*scene.nodes if is_started else [])
    return prepare


def no_bootstrap(scene):
    scene.node().start()
    scene.node(seeds=None, bootstrap="false").spawn()


def listing(scene, *names):
    path = scene.folder / "list/members"
    path.parent.mkdir(exist_ok=True)
    path.with_suffix(".new").write_text("\n".join(names) + "\n")
    return path.with_suffix(".new").rename(path)


def unlisted(scene):
    path = listing(scene, "n0")
    scene.node(members_file=path).start()
    scene.node(members_file=path).spawn()


def learner(scene):
    """The way to it carries only a part of the data, until the remedy."""
    def carry(source, target):
        with contextlib.suppress(OSError), source:
            carried = 0
            while data := source.recv(1 << 16):
                if (carried := carried + len(data)) > 2 << 20:
                    scene.has_waited.wait()
                target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)

    def accept():
        while scene.socket.fileno() >= 0:
            with contextlib.suppress(OSError):
                ends = scene.socket.accept()[0], socket.create_connection(node.raft.split(":"))
                for pair in ends, ends[::-1]:
                    threading.Thread(target=carry, args=pair, daemon=True).start()

    first = scene.node().start()
    for key in "abcdef":
        first.put(key, "x" * 500000)
    scene.socket = socket.create_server(("127.0.0.1", port := free_port()))
    node = scene.node(raft_advertise_addr=f"127.0.0.1:{port}").spawn()
    threading.Thread(target=accept, daemon=True).start()


def unreachable(scene):
    scene.node().start()
    scene.node(raft_advertise_addr=f"127.0.0.1:{free_port()}").spawn()


def members(scene, count):
    """With data, so that an empty node can tell. The last is the patient."""
    spawn(*scene.founders(count, bootstrap_quorum="all"))
    scene.wait_until_healthy()
    scene.nodes[0].shell("put", "a", "1")
    scene.patient = scene.nodes[-1]


def removed(scene, **settings):
    members(scene, 2)
    scene.nodes[0].shell("remove", "n1")
    scene.patient.wait_until("removed", lambda: scene.patient.status()["membership"] == "removed")
    restart(scene.patient, **settings)


def displaced(scene):
    """The node has lost its disk, and was started without seeds and written to while the others were down."""
    members(scene, 3)
    for node in scene.nodes:
        node.stop()
    wipe(scene.patient, seeds=None, bootstrap_quorum=None)
    scene.patient.wait_until_ready().put("own", "1")
    spawn(*scene.nodes[:2])


def beside_survivor(patient):
    def prepare(scene):
        members(scene, 2)
        wipe(scene.nodes[1])
        scene.patient = scene.nodes[patient]
    return prepare


def beside_silent_survivor(scene):
    members(scene, 2)
    scene.nodes[0].stop()
    wipe(scene.patient)


def init(scene, *words):
    output_of(f"{BUILD}/conure-launch", "init", scene.folder / "cluster", *words)


def place_of(node):
    return f"{node.name}={node.http}:{port_of(node.raft)}"


def from_init(scene, *flags):
    """A node that has only the settings in its folder."""
    folder = scene.folder / "cluster/n0"
    node = scene.node(source="flags", tls_cert=folder / "tls/node.pem")
    node.configuration, node.flags, node.data = dict, ["--config", folder / "conuredb.yaml"], folder / "data"
    init(scene, place_of(node), *flags)
    return node


def copied_without_modes(scene):
    from_init(scene)
    output_of("chmod", "-R", "a+rX", scene.folder / "cluster/n0")


def moved_by_hand(scene):
    node = from_init(scene)
    node.http, node.raft = (address.replace("127.0.0.1", "127.0.0.2") for address in (node.http, node.raft))
    node.flags[1].write_text(node.flags[1].read_text().replace("127.0.0.1", "127.0.0.2"))
    node.spawn()


# ---- remedies ----

def start(scene):
    spawn(*(node for node in scene.nodes if not node.is_running()))


def run_commands(scene):
    """Those that the doctor has printed. "A member" is the first node."""
    commands = re.findall(r"^ +Run( as root| on a member)?: (.*)", scene.report, re.M)
    assert commands
    for where, command in commands:
        flags = f" --data-dir {scene.nodes[0].data}" * ("member" in where)
        subprocess.run(command.replace("conure-repl", "conure-repl" + flags), shell=True, check=True,
                       stdout=subprocess.DEVNULL, env=os.environ | {"PATH": f"{BUILD}:{os.environ['PATH']}"})
    start(scene)


def create_backup_dir(scene):
    run_commands(scene)
    scene.await_report(lambda report: "backups is being written" in report)
    restart(scene.patient)  # a new node has waited for a backup that might be there


def give_backup_dir(scene):
    os.chown(scene.patient.settings["backup_dir"], USER, USER)
    scene.await_report(lambda report: "backups is being written" in report)


def free_the_port(scene):
    scene.socket.close()
    start(scene)


def correct_seeds(scene):
    for node in scene.nodes:
        restart(node, seeds=seeds_of(*scene.nodes))


def copy_key(scene):
    shutil.copy(scene.nodes[0].settings["cluster_key_file"], scene.patient.settings["cluster_key_file"])
    restart(scene.patient)


def new_certificate(scene):
    for key, path in scene.tls().items():
        os.replace(path, scene.nodes[0].settings[key])


def replace_with_init(scene):
    scene.patient.stop()
    init(scene, "--replace", place_of(scene.patient))
    start(scene)


def recover(scene):
    for node in scene.nodes:
        node.stop()
    launch(scene.nodes[0], "recover", "--yes")
    start(scene)
    scene.wait_until_healthy()
    assert scene.nodes[1].shell("get", "a") == "1"


NEVER_STARTED = "it was never started here: start it"
RECOVER = "stop all nodes, run conure-launch recover on the one with the newest data"
SEE_SEEDS = "The lines about the seeds"

# The state, how it arises, what the doctor must say in this order, and what a user does on reading it.
STATES = {
    "without_directory": (Scene.node, [NEVER_STARTED], start),
    "without_directory_by_flags": (lambda scene: scene.node(source="flags"), [NEVER_STARTED], start),
    "with_directory": (with_directory, [NEVER_STARTED], start),
    "directory_of_root": (directory_of_root, ["cannot write to data_dir"], run_commands),
    "stopped": (stopped, ["it does not run: start it"], start),
    **{f"stopped_with_{source}": (by_directory(stopped, source), ["last start", "has 1 key", "is valid", "start it"],
                                  start) for source in ("flags", "environment", "file")},
    **{f"running_with_{source}": (by_directory(running, source), ["last start", "has 1 key", "is valid", "it serves"],
                                  start) for source in ("flags", "environment")},
    **{f"mode_of_{key}": (with_mode(key), [key, "other users may access it"], run_commands)
       for key in ("cluster_key_file", "initial_token_file", "tls_key")},
    **{f"owner_of_{key}": (of_root(key), [key, "the user of the node cannot read it"], run_commands)
       for key in ("cluster_key_file", "initial_token_file", "tls_key", "tls_cert", "tls_ca")},
    **{f"missing_{key}": (missing(key), [key, "does not exist"], run_commands)
       for key in ("cluster_key_file", "initial_token_file")},
    "owner_of_configuration": (configuration_of_root, ["--config", "the user of the node cannot read it"],
                               run_commands),
    "backup_dir_is_missing": (without_backup_dir(True), ["no backup is written", "Mount its volume"],
                              create_backup_dir),
    "backup_dir_is_missing_at_first": (without_backup_dir(False), ["no backup is written"], run_commands),
    "backup_dir_of_root": (backup_dir_of_root(True), ["no backup is written", "Permission denied"], give_backup_dir),
    "backup_dir_of_root_at_first": (backup_dir_of_root(False), ["no backup is written"], run_commands),
    "certificate_of_another": (certificate_of_another, ["does not name 127.0.0.1"], new_certificate),
    "address_of_another": (address_of_another, ["used by the running node", "not an address of this machine"],
                           lambda scene: restart(scene.patient, raft_addr=scene.patient.raft)),
    "closed_folder": (closed_folder, ["cannot enter"], run_commands),
    **{f"{port}_port_in_use": (port_in_use(port), [f"another program uses {port}_addr", "Stop that program"],
                               free_the_port) for port in ("http", "raft")},
    "no_token": (running, ["refused until a token exists"], run_commands),
    "initial_token_waits": (lambda scene: scene.founders(2, **secrets(scene))[0].spawn(),
                            [SEE_SEEDS, "Start that node"], start),
    "silent_first_seed": (silent_first_seed, [SEE_SEEDS, "Start that node"], start),
    "one_of_all_seeds_is_silent": (lambda scene: spawn(*scene.founders(3, bootstrap_quorum="all")[:2]),
                                   [SEE_SEEDS, "Start that node"], start),
    "other_list": (other_list, ["Give all new nodes the same seeds"], correct_seeds),
    "wrong_key": (wrong_key, ["Copy the cluster_key_file of a member"], copy_key),
    "wrong_key_with_tokens": (lambda scene: wrong_key(scene, **secrets(scene)),
                              ["Copy the cluster_key_file of a member"], copy_key),
    "other_curve": (other_curve, ["TLS negotiation failed", "Let both allow", "#peer-encryption"], lift_policy),
    "wrong_ca": (wrong_ca, [SEE_SEEDS, "Set tls_ca to"], lambda scene: restart(scene.patient, **scene.tls())),
    "wrong_name": (wrong_name, [SEE_SEEDS, "Give that node a certificate for this name"], new_certificate),
    "http_seeds": (wrong_scheme(True), [SEE_SEEDS, "use https://", "Correct seeds"], correct_seeds),
    "http_seeds_before_the_start": (wrong_scheme(True, False), ["use https://", "Correct seeds"], correct_seeds),
    "https_seeds": (wrong_scheme(False), [SEE_SEEDS, "use http://", "Correct seeds"], correct_seeds),
    "no_bootstrap": (no_bootstrap, ["bootstrap is false"], run_commands),
    "no_bootstrap_on_the_first_seed": (lambda scene: spawn(*scene.founders(2, bootstrap="false")),
                                       ["For a new cluster, set bootstrap to true"],
                                       lambda scene: restart(scene.patient, bootstrap="true")),
    "unlisted": (unlisted, ["Add the node_id of this node to members_file"], lambda scene: listing(scene, "n0", "n1")),
    "learner": (learner, ["was added to", "Wait."], lambda scene: scene.has_waited.set()),
    "unreachable": (unreachable, ["correct raft_addr and raft_advertise_addr"],
                    lambda scene: restart(scene.patient, raft_advertise_addr=None)),
    "removed": (removed, ["move its data directory aside", "move its data directory away, and start it."],
                lambda scene: wipe(scene.patient)),
    "removed_without_seeds": (lambda scene: removed(scene, seeds=None, bootstrap_quorum=None),
                              ["start it with the URL of a member in seeds"],
                              lambda scene: wipe(scene.patient, seeds=seeds_of(scene.nodes[0]))),
    "displaced": (displaced, ["membership:", "stop the node, move its data directory aside and start it"],
                  lambda scene: wipe(scene.patient)),
    "empty_beside_survivor": (beside_survivor(1), ["Run the doctor on a member that has its data"], recover),
    "empty_beside_silent_survivor": (beside_silent_survivor, ["one may exist", "run conure-launch recover there"],
                                     recover),
    "survivor_beside_empty": (beside_survivor(0), ["there is no leader", "n1 runs, but without its data", RECOVER],
                              recover),
    "init_not_started": (from_init, [NEVER_STARTED], start),
    "init_copied_without_modes": (copied_without_modes, ["other users may access it"], run_commands),
    "init_moved_by_hand": (moved_by_hand, [SEE_SEEDS, "init DIR --replace NAME=HOST"], replace_with_init),
    "init_certificate_expires": (lambda scene: from_init(scene, "--days", "3").start(), ["init DIR --renew"],
                                 lambda scene: init(scene, "--renew")),
}
# Advice that the doctor once gave in one of these states, and that is wrong in all of them.
WRONG = "until the node has stopped|Often the cluster_key_file differs|HTTP/0.9|wrong version number"


class Check(unittest.TestCase):
    flags = re.S  # for comparing the report

    def release_of(self, index):
        """The folder with the programs of a node, if they are not those of the build."""
        return None

    def new_scene(self):
        scene = Scene(self.release_of)
        self.addCleanup(scene.close)
        return scene

    def check(self, prepare, expected, remedy):
        scene = self.new_scene()
        prepare(scene)
        pattern = ".*".join(map(re.escape, expected))
        scene.report = scene.await_report(lambda report: re.search(pattern, report, self.flags))
        print(scene.report, flush=True)
        self.assertNotRegex(scene.report, WRONG)
        remedy(scene)
        scene.wait_until_healthy()
        scene.await_report(lambda report: "it serves clients" in report and not re.search(PROBLEM, report))


class NewNode(Check):
    def test_store_in_use(self):
        """A storaged can outlive its launcher. Its lock is no sign of damage."""
        scene = self.new_scene()
        node = scene.node().start()
        node.stop()
        with Process("storaged", f"{BUILD}/conure-storaged", *node.command()[1:]) as storaged:
            storaged.wait_until("ready", lambda: "event=ready" in storaged.output())
            self.assertRegex(scene.examine(), r"\[\+\] store +not checked")

    def test_planted_start(self):
        """The record of the last start gives no rights of root, and cannot forge a line."""
        scene = self.new_scene()
        node = scene.as_user()
        node.start().stop()
        scene.doctor_flags = ["--data-dir", node.data]
        private = scene.folder / "private"
        private.touch(mode=0o600)

        def report(name, path):
            words = ["/", "", "conure-launch", *scene.doctor_flags, "--members-file", path]
            (node.data / name).write_text("".join(f"{word}\0" for word in words))
            return scene.examine()
        self.assertNotIn(str(private), report("run/invocation", private))  # daemons can write there
        self.assertIn(f"{private}: Permission denied", report(".invocation", private))
        self.assertNotIn("forged", report(".invocation", "/x\nRun: forged"))


for state, row in STATES.items():
    setattr(NewNode, f"test_{state}", lambda self, row=row: self.check(*row))

if __name__ == "__main__":
    run_tests(verbosity=2)

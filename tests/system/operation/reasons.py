#!/usr/bin/env python3
"""Nodes and the doctor decide the same if the sentences of reasons are reworded, or if some programs are of the
previous release. The states are those of new_node.py.

usage: reasons.py BUILD Reworded
       previous_release.sh BUILD reasons.py BUILD OldRaftd OldHttpd OldAdmin OldSeed OldJoiner
"""
import os
import re
import shutil
import tempfile
from pathlib import Path

import new_node
from support.lib.testing import run_tests

PROGRAMS = ("launch", "admin", "storaged", "raftd", "httpd")
LIST = (Path(__file__).parents[3] / "proto/contracts/reasons.def").read_text()
FROZEN = "/* These travel between nodes"  # the rest of the list is part of frozen messages
STATES = ("one_of_all_seeds_is_silent", "other_list", "wrong_key", "wrong_key_with_tokens", "wrong_ca", "http_seeds",
          "no_bootstrap", "no_bootstrap_on_the_first_seed", "unlisted", "unreachable", "removed", "displaced",
          "empty_beside_survivor", "survivor_beside_empty", "init_certificate_expires")
REFUSALS = ("wrong_key", "wrong_key_with_tokens", "unlisted", "unreachable")


def sentences():
    for literals in re.findall(r'REASON\(\w+, \w+,((?:\s*"[^"]*")+)\)', LIST[:LIST.index(FROZEN)]):
        yield "".join(re.findall(r'"([^"]*)"', literals))


def reword(program):
    """Capitals keep the length of a sentence. The compiler may have copied a short one, which is then missed."""
    for sentence in sentences():
        capitals = re.sub(r"%[.*\d]*l*[a-z]|(.)", lambda found: found[1].upper() if found[1] else found[0], sentence)
        text = re.escape(sentence.encode())  # a pattern that begins with a literal is found much faster
        program = re.sub(b"%b(?<![ -~]%b)\0" % (text, text), capitals.encode() + b"\0", program)
    return program


class Programs(new_node.Check):
    old = ()  # the programs of the previous release
    states = STATES

    def __init_subclass__(cls):
        for state in cls.states:
            setattr(cls, f"test_{state}", lambda self, state=state: self.check(*new_node.STATES[state]))

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="conure-reasons-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        for name in PROGRAMS:
            source = os.environ["CONURE_PREVIOUS"] if name in cls.old else new_node.BUILD
            shutil.copy(f"{source}/conure-{name}", cls.folder)

    def release_of(self, index):
        return self.folder

    def test_guard_against_a_second_cluster(self):
        """The first seed could create a cluster, but the second has not heard from a node in its members_file."""
        scene = self.new_scene()
        first, second = scene.founders(2, bootstrap_quorum="all")
        second.settings["members_file"] = new_node.listing(scene, "n0", "n1", "n2")
        new_node.spawn(first, second)
        for node, reason in (second, "lists n2"), (first, "yet: the seed .* cannot rule out"):
            node.wait_until(reason, lambda: re.search(reason, node.status().get("unavailable_reason", ""), re.I))
        status = second.status()
        self.assertTrue(status["cluster_may_exist"])
        self.assertEqual(status.get("unavailable_code"), "listed_node_silent")
        self.assertEqual(first.status()["cluster_id"], "")
        return status


class Reworded(Programs):
    flags = re.S | re.I

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for path in cls.folder.iterdir():
            path.write_bytes(reword(path.read_bytes()))

    def test_guard_against_a_second_cluster(self):
        status = super().test_guard_against_a_second_cluster()
        self.assertIn("BUT ONE MAY EXIST: MEMBERS_FILE LISTS n2", status["unavailable_reason"])


class OldRaftd(Programs):
    old = ("raftd",)


class OldHttpd(Programs):
    old = ("httpd",)


class OldAdmin(Programs):
    old = ("launch", "admin")


class OldSeed(Programs):
    """The first node is of the previous release, and the second of this one."""
    old, states = PROGRAMS, REFUSALS

    def release_of(self, index):
        return None if index else self.folder


class OldJoiner(Programs):
    """The reverse. The seed has an old storaged, or its new cluster would require this release."""
    old, states = ("storaged",), REFUSALS

    def release_of(self, index):
        return os.environ["CONURE_PREVIOUS"] if index else self.folder


del Programs
if __name__ == "__main__":
    run_tests(verbosity=2)

#!/usr/bin/env python3
"""Runs deploy/test.sh in a small project of its own, from an unusual environment."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest
from unittest import mock

import changes
import parts
import results

ROOT = pathlib.Path(__file__).resolve().parents[3]
UNUSUAL = ("umask 077; exec env --ignore-signal=INT,QUIT --block-signal=TERM -u CI -u CONURE_TEST_SEED TZ=JST-9 "
           "XDG_CACHE_HOME=$PWD/build-cache http_proxy=x sh deploy/test.sh")
PROJECT = """project('conuredb')
add_test_setup('default', exe_wrapper: find_program('tests/support/run/clean.sh'))
test('computes', find_program('true'), suite: ['unit', 'computing'])
test('text', find_program('sh'), args: ['-c', 'test ! -e ../build-misspelled'], suite: 'text')
"""
PARTS = """
QUICK = {"quick": Part("computing", "unit")}
ALL = {"text": Part("text", is_gate=True), "always": Part("unit", packages="own"),
       "page": Part("computing", concerns="page/")}
NIGHTLY = {"long": Part("unit")}
PARTS = ALL | QUICK | NIGHTLY
"""
SKIPPING_CASE = """import unittest
from support.lib.testing import run_tests
class Case(unittest.TestCase):
    def test_a(self): pass
    def test_b(self): self.skipTest("no disk")
run_tests()
"""


def write(name, text):
    path = pathlib.Path(name)
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)


def commit():
    subprocess.run("git init -q && git add -A && git -c user.name=t -c user.email=t commit -qm t", shell=True,
                   check=True, env={"PATH": os.environ["PATH"]})
    return changes.commit_of("HEAD")


class Project(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        shutil.copytree(ROOT / "tests/support/run", "tests/support/run")
        write("tests/support/run/parts.py", pathlib.Path(parts.__file__).read_text() + PARTS)
        write("deploy/packages.sh", 'echo "installing $*"')
        write("deploy/CHANGELOG.md", "")
        shutil.copy(ROOT / "deploy/test.sh", "deploy")
        shutil.copy(ROOT / "deploy/compiler.sh", "deploy")
        shutil.copy(ROOT / ".gitignore", ".")

    def define(self, **tests):
        write("meson.build", PROJECT + "".join(
            f"test('{name}', find_program('sh'), args: ['-c', '{text}'], suite: 'unit')\n"
            for name, text in tests.items()))

    def output(self, code, options=""):
        done = subprocess.run(f"{UNUSUAL} {options}", shell=True, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout


class Run(Project):
    def test_environment_is_reset(self):
        self.define(variables='[ "$(umask) $(date +%Z) $http_proxy $CONURE_TEST_SEED" = "0022 UTC  1" ]',
                    signals="env --list-signal-handling true 2>&1 | cmp - /dev/null")
        output = self.output(0)
        self.assertTrue(output.endswith("\n3 passed, 0 failed, 0 skipped\n"), output)
        self.assertEqual(re.findall("installing .*", output), ["installing build quick"])

    def test_failures_and_skips_are_listed(self):
        write("case.py", SKIPPING_CASE)
        self.define(a="seq 100; echo the reason >&2; exit 1", b="echo skipped: no disk; exit 77",
                    c="echo skipped: no root >&2", d="exit 77", e="python3 ../case.py")
        output = self.output(1)
        self.assertRegex(output, r"a ended with:\n76\n(\d+\n){24}the reason\n")
        *lines, _, totals = output.split("\nquick: ")[-1].splitlines()[1:]
        self.assertEqual([line.strip() for line in lines], [
            "failed: a: FAIL", 'failed: d: skipped without a line "skipped: REASON"', "passed with skips: c: no root",
            "passed with skips: e: no disk", "skipped: b: no disk"])
        self.assertEqual(totals, "3 passed, 2 failed, 1 skipped")
        self.assertRegex(pathlib.Path("build/meson-logs/quick-times.txt").read_text(), r"\A.*\n.* e\n")
        self.assertRegex(output, r"most expensive tests:\n.*\n.* e\n")

    def test_failed_build_or_installation_is_a_failure(self):
        for name in "meson.build", "deploy/packages.sh":
            self.define()
            write(name, "broken(")
            self.assertIn("\n0 passed, 1 failed, 0 skipped\n", self.output(1))

    def test_warnings_are_errors_also_in_the_folder_of_run_sh(self):
        write("warns.c", "int main(void) { int unused; }")
        write("meson.build", PROJECT + "add_languages('c')\ntest('c', executable('warns', 'warns.c'), suite: 'unit')")
        subprocess.run("meson setup build && ninja -C build", shell=True, check=True, capture_output=True)
        self.assertIn("-Werror", self.output(1))

    def test_nightly_part_prints_its_new_seed(self):
        self.define(a="echo skipped: $CONURE_TEST_SEED")
        self.assertRegex(self.output(0, "--only long"),
                         r"CONURE_TEST_SEED=(?!1\n)(\d+)\n    passed with skips: a: \1\n")

    def test_repeated_option_adds_parts(self):
        self.define()
        self.assertRegex(self.output(0, "--only long --only page"), r"\nlong: 1 tests.*\npage: 1 tests")
        self.output(2, "--all --only long")

    def test_only_a_complete_pass_becomes_the_base_of_a_part(self):
        self.define(a="echo skipped: base=$CONURE_BASE.; test ! -e ../build-fails")
        head = commit()
        self.assertIn("page: not run", self.output(0, "--all --base HEAD"))
        write("build-fails", "")
        self.assertIn("page: 1 tests", self.output(1, "--all"))
        os.remove("build-fails")
        write("uncommitted", "")
        self.assertRegex(self.output(0, "--all"), r"a: base=\.\npage: not run")
        os.remove("uncommitted")
        self.assertIn("a: base=.", self.output(0, "--only always"))
        self.assertIn(f"a: base={head}.", self.output(0, "--only always"))
        self.output(2, "--all --base missing")

    def test_ci_stops_after_a_failed_check_of_text(self):
        self.define()
        write("build-misspelled", "")
        self.assertRegex(self.output(1, "--all"), r"not run, because text has failed\n.*\n0 passed, 1 failed")
        self.assertIn("\n1 passed, 1 failed", self.output(1, "--only text,always"))


class Changes(Project):
    def test_unknown_base_is_the_last_release_or_everything(self):
        self.assertIsNone(changes.find_base("page"))
        release = commit()
        self.assertIsNone(changes.find_base("page"))
        self.assertTrue(changes.touches(None, ["page/"]))
        write("deploy/CHANGELOG.md", f"## 0.1.0 (2026-01-01, {release[:8]}), messages 1\n")
        commit()
        self.assertEqual(changes.find_base("page"), release)

    def test_new_and_moved_files_count(self):
        base = commit()
        self.assertFalse(changes.touches(base, ["page/"]))
        write("page/a", "text")
        self.assertTrue(changes.touches(base, ["page/"]))
        self.assertIsNone(changes.clean_head())
        base = commit()
        os.rename("page", "other")
        commit()
        self.assertTrue(changes.touches(base, ["page/"]))


class Tables(unittest.TestCase):
    def test_ci_excuses_only_listed_skips(self):
        with mock.patch.object(results, "must_not_skip", return_value=True):
            self.assertEqual(results.outcome_of("OK", ["this kernel has no Landlock"])[0], "passed")
            for verdict in "OK", "SKIP":
                self.assertEqual(results.outcome_of(verdict, ["this kernel has no bridges", "needs etcd"])[0], "failed")

    def test_workflows_run_every_part(self):
        for name, expected in ("ci", parts.ALL), ("nightly", parts.PARTS):
            text = (ROOT / f".github/workflows/{name}.yml").read_text()
            listed = re.findall(r"(?:--only |part: \[)([\w,\s]*?)(?:\]|\n\s*\w+:)", text)
            self.assertEqual(re.findall(r"\w+", " ".join(listed)), list(expected))

    def test_concerns_exist(self):
        for prefix in " ".join(part.concerns for part in parts.PARTS.values()).split():
            self.assertTrue(any(ROOT.glob(f"{prefix}*")), prefix)

    def test_ci_runs_every_short_test_once(self):
        rounds = [each for part in parts.ALL.values() for each in part.rounds()]
        for test in json.loads(pathlib.Path(os.environ["CONURE_BIN"], "meson-info/intro-tests.json").read_text()):
            own = set(":".join(test["suite"]).split(":"))
            runs = sum(not own.isdisjoint(suites) and own.isdisjoint(without) for suites, without, _ in rounds)
            self.assertEqual(runs, 0 if own & {"nightly", "bench", "other_release"} else 1, test["name"])


if __name__ == "__main__":
    unittest.main()

#!/usr/bin/env python3
"""Runs deploy/test.sh in a small project of its own, from an unusual environment."""
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
UNUSUAL = "umask 077; exec env --ignore-signal=INT,QUIT --block-signal=TERM TZ=JST-9 http_proxy=x sh deploy/test.sh"


class Run(unittest.TestCase):
    def summary(self, code, more="", options="", **tests):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "tests/support/run", root / "tests/support/run")
        (root / "deploy").mkdir()
        (root / "deploy/packages.sh").write_text('touch "installed-$1"')
        shutil.copy(ROOT / "deploy/test.sh", root / "deploy")
        (root / "meson.build").write_text(
            "project('conuredb')\nadd_test_setup('default', exe_wrapper: find_program('tests/support/run/clean.sh'))\n"
            + "".join(f"test('{name}', find_program('sh'), args: ['-c', '{text}'], suite: 'unit')\n"
                      for name, text in tests.items()) + more)
        done = subprocess.run(f"{UNUSUAL} {options}", shell=True, cwd=root, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.output = done.stdout
        return done.stdout.split("\nquick: ")[-1].rsplit(" in ", 1)[0].splitlines()[1:]

    def test_environment_is_reset(self):
        lines = self.summary(0, variables='[ "$(umask) $(date +%Z) $http_proxy" = "0022 UTC " ]',
                             signals="env --list-signal-handling true 2>&1 | cmp - /dev/null")
        self.assertEqual(lines, ["2 passed, 0 failed, 0 skipped"])

    def test_failures_and_skips_are_listed(self):
        lines = self.summary(1, a="exit 1", b="echo skipped: no disk; exit 77", c="echo skipped: no root >&2")
        self.assertEqual(lines, ["    failed: a: FAIL", "    passed with skips: c: no root", "    skipped: b: no disk",
                                 "0 passed, 1 failed, 1 skipped, 1 passed with skips"])

    def test_output_of_a_failure_is_repeated_at_the_end(self):
        self.summary(1, a="seq 100; echo the reason >&2; exit 1", b="echo fine")
        self.assertRegex(self.output, r"---- a ended with:\n77\n(\d+\n){23}the reason\n\nquick: ")

    def test_first_part_has_the_packages_of_later_ones(self):
        lines = self.summary(0, "test('b', find_program('true'))", "--only quick,rest", a="ls ../installed-etcd")
        self.assertEqual(lines[-1], "2 passed, 0 failed, 0 skipped")

    def test_failed_build_is_a_failure(self):
        self.assertEqual(self.summary(1, "error('broken')", a="true")[-1], "0 passed, 1 failed, 0 skipped")


if __name__ == "__main__":
    unittest.main()

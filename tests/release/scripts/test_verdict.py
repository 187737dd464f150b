#!/usr/bin/env python3
"""No failure of a release's test gets past verdict.py."""
import subprocess
import sys
import unittest
from pathlib import Path

from release.scripts.verdict import Entry, failures_of, problems_of, read_entries
from support.lib.testing import run_tests

CHECK = "0%: Checks: 2, Failures: 1, Errors: 1\n../a.c:1:F:one:one:0: reload\n: exit 1\n../a.c:2:E:two:two:0: signal\n"
PAGE = "/a.md: $ get a\n--- expected\n1\n--- printed\n2\n"
CASES = """
import unittest
class Cases(unittest.TestCase):
    def test_one(self):
        with self.subTest("part"):
            self.fail("first")
        raise OSError("second")
    def test_two(self):
        self.skipTest("silently")
unittest.main()
"""


def failures(output, result="FAIL"):
    return failures_of({"stdout": output, "result": result})


class Verdict(unittest.TestCase):
    def test_each_case_is_a_failure(self):
        self.assertEqual(failures(CHECK), ["one a.c:1 reload : exit 1", "two a.c:2 signal"])
        self.assertEqual(failures(2 * PAGE + "/a.md: 9 commands, 2 failed\n"), ["get a printed: 2"] * 2)
        output = subprocess.run([sys.executable, "-c", CASES], capture_output=True, text=True).stderr
        self.assertCountEqual(failures(output), ["test_one [part] AssertionError: first", "test_one OSError: second",
                                                 "skipped: 1 without a reason"])

    def test_incomplete_output_is_not_taken_for_its_cases(self):
        for output in "", PAGE, PAGE + "/a.md: 9 commands, 1 failed\nfailed: a step", CHECK.replace(":E:", ":?:"):
            failure, = failures(output)
            self.assertRegex(failure, "^ended with")
        self.assertEqual(failures(CHECK, "TIMEOUT"), ["TIMEOUT"])

    def test_what_has_not_run_fails(self):
        for output in "skipped: no etcd", "Ran 0 tests in 0s", "100%: Checks: 0,", "/a.md: 0 commands, 0 failed":
            self.assertTrue(failures(output, "OK"), output)
        self.assertTrue(failures("", "SKIP"))
        self.assertFalse(failures("skipped: this kernel has no xfs\nOK (skipped=1)", "OK"))

    def test_an_entry_excuses_exactly_one_failure(self):
        entries = [Entry("test", "one ... 0", "")]
        for found, count in (["one exit 0"], 0), (["one exit 0"] * 2, 1), ([], 1), (["one exit 1"], 2):
            self.assertEqual(len(list(problems_of(found, entries))), count, found)

    def test_list(self):
        text = "[0000000a]\nwording: why\n  a: one\n[0000000b]\nwording: why\n  b (continue after b.py:3): two\n"
        self.assertEqual(read_entries(text, "0000000b"), [Entry("b", "two", "b.py:3")])
        for old, new in ("wording", "flaky"), ("wording: why", ""), ("one", "..."):
            self.assertRaises(ValueError, read_entries, text.replace(old, new), "0000000b")
        read_entries(Path(__file__).with_name("differences.txt").read_text(), "")


if __name__ == "__main__":
    run_tests()

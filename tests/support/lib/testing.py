"""Runs the unittest cases of a script. A failure prints the logs of all programs that are still open.

A context manager cannot do that, because unittest does not pass the exception to those of `enterContext`.
"""
import unittest

from support.lib.process import OPEN, print_logs


class Result(unittest.TextTestResult):
    def addError(self, test, error):
        print_logs(OPEN)
        super().addError(test, error)

    def addFailure(self, test, error):
        print_logs(OPEN)
        super().addFailure(test, error)

    def addSkip(self, test, reason):
        print(f"\nskipped: {reason}", flush=True)  # deploy/test.sh lists these lines
        super().addSkip(test, reason)

    def addSubTest(self, test, subtest, error):
        print_logs(OPEN if error else [])
        super().addSubTest(test, subtest, error)


class Runner(unittest.TextTestRunner):
    resultclass = Result


def run_tests(**options):
    """The options are those of unittest.main."""
    unittest.main(testRunner=Runner, **options)

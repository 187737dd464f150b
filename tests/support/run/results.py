"""Reads meson's log: the outcome of each test, the reasons of its skips, and its CPU time."""
import dataclasses
import functools
import json
import os
import re
import subprocess

FAILURE_LINES = 25  # of each failed test, repeated above the totals, because CI may keep only the end of the output
# What the kernel, the file system, the build or the browser of a CI machine may lack. Any other skip fails there.
EXCUSED = re.compile("|".join([
    "this kernel has no ",
    "cannot create a disk with (btrfs|xfs): mount: ",
    "no user namespaces",  # as in a chroot
    "cannot create a cgroup",
    "is not on a block device",
    "cannot evict pages",
    "AddressSanitizer",
    "needs Chromium's ",  # in the part `firefox`
    "not those of etcd 3.4",  # on Debian 13
    "etcd 3.4 cannot bump the revision",  # on Debian 12
]))


@dataclasses.dataclass(order=True)
class Result:
    outcome: str
    name: str
    reason: str
    seconds: float = 0
    cpu_seconds: float = 0
    ending: str = ""


@functools.cache
def must_not_skip():
    """Without the rights of root, as in most containers, many skips are inevitable. They are then only listed."""
    probe = "unshare --mount --net --pid --fork true"
    return os.environ.get("CI") == "true" and subprocess.run(probe, shell=True, capture_output=True).returncode == 0


def outcome_of(verdict, reasons):
    if verdict not in ("OK", "SKIP"):
        return "failed", verdict
    if verdict == "SKIP" and not reasons:
        return "failed", 'skipped without a line "skipped: REASON"'
    if (unexcused := [reason for reason in reasons if not EXCUSED.search(reason)]) and must_not_skip():
        return "failed", "CI must not skip this: " + "; ".join(unexcused)
    return "skipped" if verdict == "SKIP" else "passed", "; ".join(reasons)


def result_of(test):
    """A test prints "skipped: REASON" for all or some of its cases. clean.sh appends the CPU time."""
    errors, *times = re.split(r"cpu_seconds: ([\d.]+) ([\d.]+)\n?\Z", test.get("stderr", ""))[:3]
    output, errors = test["stdout"].splitlines(), errors.splitlines()
    reasons = dict.fromkeys(line.removeprefix("skipped: ") for line in output + errors if line.startswith("skipped: "))
    outcome, reason = outcome_of(test["result"], reasons)
    return Result(outcome, test["name"].split(" / ")[-1], reason, test["duration"], sum(map(float, times)),
                  "\n".join([f"---- {test['name']} ended with:", *output[-FAILURE_LINES:], *errors[-FAILURE_LINES:]]))


def read(logs):
    return [result_of(json.loads(line)) for log in logs for line in log.read_bytes().splitlines()]


def times(results, limit=None):
    """A table of the tests, the most expensive first."""
    rows = sorted(results, key=lambda result: -result.cpu_seconds)[:limit]
    return ("  CPU s  wall s  test\n"
            + "".join(f"{row.cpu_seconds:7.1f} {row.seconds:7.1f}  {row.name}\n" for row in rows))

#!/usr/bin/env python3
"""Runs the tests of a release, unchanged, against the programs in BUILD (README.md).

usage: previous_release.sh [--commit COMMIT] --tests BUILD run.py BUILD [TEST...]
"""
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from release.scripts import verdict
from support.lib import servers
from support.run.parts import CORES

# All other tests of the suite `integration` run. A word is a test, or the suite of a split program.
LEFT_OUT = {
    "they link the release's own code, or speak its internal messages":
        "etcd_replica test_older test_forged test_sandbox",
    "they need the release before it, or install the release's own build": "rolling_upgrade docs_installed",
    "today's version of the test covers all releases": "released_files",
    "they stop at the first name that the changelog removes, and today's version checks all others":
        "names docs_metrics c_library",
    "they search for lost writes under random faults or load":
        "robustness robustness_shaped robustness_security random_damage test_chaos test_kill test_load "
        "test_snapshot_join",
    "they measure copies, page faults or memory": "test_copies cold_store parallel_lists",
}
LONG_PAGES = {"docs_move", "docs_upgrade"}  # of the suite `nightly`
# One test of each interface, so that a release with other suites or names cannot pass with few tests.
REQUIRED = {"test_corpus", "test_etcd", "test_repl", "test_doctor", "docs_readme", *LONG_PAGES}
OLDER_STORAGED = "tests/system/integration_older_storaged"  # today's storaged with a lower version number
PATIENCE = "5"  # the multiplier of timeouts


def introspect(build, subject):
    return json.loads((build / f"meson-info/intro-{subject}.json").read_text())


def suites_of(test):
    return {suite.split(":")[-1] for suite in test["suite"]}


def select(tests):
    left_out = set(" ".join(LEFT_OUT.values()).split())
    return {test["name"]: test for test in tests if test["name"] in LONG_PAGES
            or ("integration" in suites_of(test) and not left_out & {test["name"], *suites_of(test)})}


def prepare(old, build, tests):
    """Builds the tests, and puts today's programs and clients where they expect those of their release, which are
    never built. Returns the modification time of each copy."""
    needed = {target for test in tests for target in test["depends"]}
    originals, targets = {}, []
    for target in introspect(old, "targets"):
        path = Path(target["filename"][0])
        if target["type"] == "executable" and path.parent == old:
            originals[path] = build / path.name
        elif path.name == Path(OLDER_STORAGED).name:
            originals[path] = build / OLDER_STORAGED
        elif target["id"] in needed:
            targets.append(path.relative_to(old))
    if targets:
        subprocess.run(["ninja", "--quiet", "-C", old, *targets], check=True)
    for client in Path(__file__).resolve().parents[3].glob("deploy/clients/conuredb.*"):
        if (released := old.parent / "source/deploy/docs/examples" / client.name).exists():
            originals[released] = client
    originals = {copy: original for copy, original in originals.items() if original.exists()}  # a program may be gone
    for copy, original in originals.items():
        copy.unlink(missing_ok=True)
        shutil.copy(original, copy)
    return {copy: copy.stat().st_mtime_ns for copy in originals}


def run(old, tests, log_name):
    """Returns meson's record for each name. The seed is fixed, so that the same cases fail in each run."""
    environment = os.environ | {"CONURE_TEST_SEED": "1", "CK_TIMEOUT_MULTIPLIER": PATIENCE}
    environment["PATH"] += "".join(f":{servers.FOLDER / folder}" for folder in ("usr/bin", "usr/sbin", "sbin"))
    del environment["CONURE_PREVIOUS"]
    records = []
    for kind, processes in ("waiting", 3 * CORES), ("heavy", CORES):
        log = old / f"meson-logs/{log_name}-{kind}-nightly.json"
        if names := [test["name"] for test in tests if ("heavy" in suites_of(test)) == (kind == "heavy")]:
            # A unit test may have the same name.
            subprocess.run(["meson", "test", "-C", old, "--no-rebuild", "--setup=nightly", "--no-suite=unit",
                            f"--logbase={log_name}-{kind}", f"--timeout-multiplier={PATIENCE}",
                            f"--num-processes={processes}", *names], env=environment)
            records += map(json.loads, log.read_bytes().splitlines())
    return {record["name"].split()[-1].split(":")[-1]: record for record in records}


@contextlib.contextmanager
def disarmed(source, assertion):
    """The statement of Python at FILE:LINE still runs, but the test continues if it fails."""
    name, number = assertion.split(":")
    path, = source.glob(f"tests/**/{name}")
    original = path.read_text()
    lines, index = original.split("\n"), int(number) - 1
    indent, is_with, rest = re.match("( *)(with )?(.*)", lines[index]).groups()
    lines[index] = f"{indent}with __import__('contextlib').suppress(Exception){',' if is_with else ':'} {rest}"
    try:
        path.write_text("\n".join(lines))
        yield
    finally:
        path.write_text(original)


def find_failures(old, tests, entries):
    """The failures of each test, including those that a listed assertion hides."""
    for log in old.glob("meson-logs/*-nightly.*"):
        log.unlink()
    records = run(old, tests.values(), "unchanged")
    for name, record in records.items():
        for reason in filter(verdict.EXCUSED.search, verdict.skips_of(record)):
            print(f"skipped: {name}: {reason}")
    failures = {name: verdict.failures_of(records[name]) for name in tests}
    hiding = [entry for entry in entries if entry.assertion and entry.test in tests]
    while reached := [entry for entry in hiding if any(map(entry.matches, failures[entry.test]))]:
        hiding = [entry for entry in hiding if entry not in reached]
        again = {entry.test: tests[entry.test] for entry in reached}
        with contextlib.ExitStack() as stack:
            for assertion in {entry.assertion for entry in entries if entry.assertion and entry not in hiding}:
                stack.enter_context(disarmed(old.parent / "source", assertion))
            records = run(old, again.values(), f"continued-{len(hiding)}")
        for name in again:
            seen = [entry for entry in entries if entry.test == name and any(map(entry.matches, failures[name]))]
            failures[name] += [failure for failure in verdict.failures_of(records[name])
                               if failure not in failures[name] and not any(entry.matches(failure) for entry in seen)]
    return failures


def main():
    if len(sys.argv) < 2 or "CONURE_PREVIOUS" not in os.environ:
        return __doc__
    old, build, wanted = Path(os.environ["CONURE_PREVIOUS"]), Path(sys.argv[1]).resolve(), sys.argv[2:]
    commit, tests = old.parent.name, select(introspect(old, "tests"))
    entries = verdict.read_entries(Path(__file__).with_name("differences.txt").read_text(), commit)
    if missing := {*REQUIRED, *wanted, *(entry.test for entry in entries)} - tests.keys():
        return f"the selected tests of {commit} do not include {', '.join(sorted(missing))}"
    tests = {name: tests[name] for name in wanted or tests}
    copies = prepare(old, build, tests.values())
    failures = find_failures(old, tests, entries)
    if any(copy.stat().st_mtime_ns != time for copy, time in copies.items()):
        return f"a test has replaced today's programs in {old}"
    problems = [(name, problem) for name in tests for problem in
                verdict.problems_of(failures[name], [entry for entry in entries if entry.test == name])]
    for name, problem in problems:
        print(f"  {name}: {problem}")
    failed = {name for name, _ in problems}
    listed = {name for name in tests if failures[name]} - failed
    print(f"{commit}: {len(tests)} tests, {len(tests) - len(failed | listed)} passed, {len(listed)} with listed "
          f"differences, {len(failed)} failed; the logs are in {old}/meson-logs")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

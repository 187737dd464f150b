"""Installs what is missing, builds, and runs the quick tests. It continues after a failed test, lists what has failed
or was skipped, and ends with the totals."""
import argparse
import collections
import dataclasses
import json
import os
import pathlib
import re
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[3]
CORES = len(os.sched_getaffinity(0))
FAILURE_LINES = 25  # of each failed test, repeated above the totals, because CI may keep only the end of the output
BUILDS = {"build": [], "build-sanitize": ["-Dsanitize=true", "-Dfault_points=true"]}


@dataclasses.dataclass
class Part:
    suites: str
    without: str = ""  # suites
    build: str = "build"
    packages: str = "build quick"  # arguments of deploy/packages.sh
    processes: int = 3 * CORES  # most tests wait more than they work
    setup: str = "default"
    builds_all: bool = False  # also the benchmarks, which no test needs


def nightly(suites, **more):
    return Part(suites, packages="build quick system browser etcd debootstrap nspawn", setup="nightly", **more)


QUICK = {"quick": Part("unit quick", processes=4 * CORES)}
ALL = QUICK | {
    "rest": Part("", without="unit quick", packages="build quick system lint browser etcd", builds_all=True),
    "unit_sanitized": Part("unit", build="build-sanitize"),
    "other_release": Part("other_release"),
}
NIGHTLY = {
    "faults": nightly("faults"),
    "load": nightly("nightly", without="faults bench models mutants packages programs", processes=CORES),
    "bench": nightly("bench", processes=1),
    "models": nightly("models", processes=CORES),
    "mutants": nightly("mutants", processes=CORES),
    "sanitizers": Part("integration", build="build-sanitize", packages="build quick system etcd"),
    "programs": nightly("programs", processes=CORES),
    "packages": nightly("packages"),
}
PARTS = ALL | NIGHTLY


def run(*command):
    return subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL).returncode == 0


def install(part):
    return all(run("sh", "deploy/packages.sh", packages) for packages in part.packages.split())


def prepare(part):
    return (install(part)
            and ((ROOT / part.build / "build.ninja").exists()
                 or run("meson", "setup", part.build, "-Dwerror=true", *BUILDS[part.build]))
            and (not part.builds_all or run("ninja", "-C", part.build)))


def outcome_of(test):
    """The outcome and its reason. A test prints "skipped: REASON" for all or some of its cases."""
    output = test["stdout"] + "\n" + test.get("stderr", "")
    reasons = "; ".join(dict.fromkeys(re.findall(r"^skipped: (.+)", output, re.MULTILINE)))
    if test["result"] not in ("OK", "SKIP"):
        return "failed", test["result"]
    if test["result"] == "SKIP":
        return "skipped", reasons
    return ("passed with skips" if reasons else "passed"), reasons


def ending_of(test):
    lines = (test["stdout"] + test.get("stderr", "")).splitlines()
    return "\n".join([f"---- {test['name']} ended with:", *lines[-FAILURE_LINES:]])


def run_part(name, part, endings):
    """Returns the outcome, its reason and the name of each test. Adds the last lines of failures to `endings`."""
    logs = ROOT / part.build / "meson-logs"
    for log in logs.glob(f"{name}-*"):
        log.unlink()
    # The name of the project selects all tests, but with it, meson builds only what the suites need.
    is_ok = prepare(part) and run(
        "meson", "test", "-C", part.build, "--print-errorlogs", f"--logbase={name}", f"--setup={part.setup}",
        f"--num-processes={part.processes}",
        *(f"--suite={suite}" for suite in part.suites.split()),
        *(f"--no-suite={suite}" for suite in part.without.split()), "conuredb:")
    tests = [json.loads(line) for log in logs.glob(f"{name}-*.json") for line in log.read_bytes().splitlines()]
    results = [(*outcome_of(test), test["name"].split(" / ")[-1]) for test in tests]
    endings += [ending_of(test) for test in tests if outcome_of(test)[0] == "failed"]
    if not tests or not (is_ok or any(result[0] == "failed" for result in results)):
        results.append(("failed", "its tests could not be built or run", name))
    return results


def parts_named(text):
    for name in text.split(","):
        if name not in PARTS:
            raise argparse.ArgumentTypeError(f"unknown part {name!r} (allowed: {', '.join(PARTS)})")
    return text.split(",")


def parse():
    parser = argparse.ArgumentParser(prog="sh deploy/test.sh", description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--all", dest="parts", action="store_const", const=ALL,
                        help="add the other cluster tests, sanitizers, linters, the browser and the other Debian")
    choice.add_argument("--nightly", dest="parts", action="store_const", const=PARTS, help="also add the long tests")
    choice.add_argument("--only", dest="parts", type=parts_named, metavar="PART,PART",
                        help="run only these parts: " + ", ".join(PARTS))
    return parser.parse_args().parts or QUICK


def main():
    began, totals, lines = time.monotonic(), collections.Counter(passed=0, failed=0, skipped=0), []
    names, endings = parse(), []
    # Some tests skip cases without the packages of a later part. A part reports its own failure to install.
    for name in names:
        install(PARTS[name])
    for name in names:
        part_began = time.monotonic()
        results = run_part(name, PARTS[name], endings)
        totals.update(outcome for outcome, _, _ in results)
        lines.append(f"{name}: {len(results)} tests in {time.monotonic() - part_began:.0f} s")
        lines += [f"    {outcome}: {test}: {why}" for outcome, why, test in sorted(results) if outcome != "passed"]
    counts = ", ".join(f"{count} {outcome}" for outcome, count in totals.items())
    print("", *endings, "", *lines, f"{counts} in {time.monotonic() - began:.0f} s", sep="\n")
    return 1 if totals["failed"] else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)

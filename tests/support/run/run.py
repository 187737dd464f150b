"""Installs what is missing, builds, and runs the quick tests. It continues after a failed test, lists the most
expensive tests and what has failed or was skipped, and ends with the totals."""
import argparse
import collections
import json
import os
import pathlib
import random
import subprocess
import sys
import time

import changes
import results
from parts import ALL, BUILDS, NIGHTLY, PARTS, QUICK, WERROR

EXPENSIVE_TESTS = 20


class Stopwatch:
    """The CPU time is that of the whole machine, because nobody waits for the daemons of a killed node."""

    def __init__(self):
        self.began, self.cpu_began = time.monotonic(), self.cpu_seconds()

    @staticmethod
    def cpu_seconds():
        user, nice, system, _, _, irq, softirq = map(int, pathlib.Path("/proc/stat").read_text().split()[1:8])
        return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")

    def __str__(self):
        return f"{time.monotonic() - self.began:.0f} s, {self.cpu_seconds() - self.cpu_began:.0f} CPU s"


def run(*command):
    return subprocess.run(command, stdin=subprocess.DEVNULL).returncode == 0


def set_up(build):
    """If deploy/run.sh has created the folder, its warnings are no errors yet."""
    if not pathlib.Path(build, "build.ninja").exists():
        return run(*BUILDS[build].split(), build)
    options = json.loads(pathlib.Path(build, "meson-info/intro-buildoptions.json").read_text())
    has_werror = any(option["name"] == "werror" and option["value"] for option in options)
    return has_werror or WERROR not in BUILDS[build] or run("meson", "configure", WERROR, build)


def prepare(part):
    if not run("sh", "deploy/packages.sh", "build", *part.packages.split()):
        return False
    # Some tests configure builds of their own, so they get the compiler, too.
    os.environ["CC"] = subprocess.check_output(["sh", "deploy/compiler.sh"], text=True).strip()
    return set_up(part.build) and (not part.targets or run("ninja", "-C", part.build, *part.targets.split()))


def run_part(name, part, variables):
    broken = results.Result("failed", name, "its tests could not be built or run")
    if not prepare(part):
        return [broken]
    logs, found = pathlib.Path(part.build, "meson-logs"), []
    for log in logs.glob(f"{name}-*"):
        log.unlink()
    for number, (suites, without, processes) in enumerate(part.rounds(), 1):
        # The name of the project selects all tests, but with it, meson builds only what the suites need.
        is_ok = run("env", *variables, "meson", "test", "-C", part.build, "--print-errorlogs", f"--setup={part.setup}",
                    f"--logbase={name}-{number}", f"--num-processes={processes}",
                    *(f"--suite={suite}" for suite in suites), *(f"--no-suite={suite}" for suite in without),
                    "conuredb:")
        tests = results.read(logs.glob(f"{name}-{number}-*.json"))
        found += tests
        if not tests or not (is_ok or any(test.outcome == "failed" for test in tests)):
            return [*found, broken]
    (logs / f"{name}-times.txt").write_text(results.times(found))
    return found


def parts_named(text):
    for name in text.split(","):
        if name not in PARTS:
            raise argparse.ArgumentTypeError(f"unknown part {name!r} (allowed: {', '.join(PARTS)})")
    return text.split(",")


def commit_named(text):
    if commit := changes.commit_of(text):
        return commit
    raise argparse.ArgumentTypeError(f"this clone has no commit {text!r}")


def parse():
    parser = argparse.ArgumentParser(prog="sh deploy/test.sh", description=__doc__, allow_abbrev=False)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--all", dest="parts", action="store_const", const=ALL,
                        help=f"run what CI runs: {', '.join(ALL)}; stop if the first fails, and run the last only if "
                             "a change concerns it")
    choice.add_argument("--nightly", dest="parts", action="store_const", const=PARTS, help="run every part, for hours")
    choice.add_argument("--only", dest="parts", type=parts_named, action="extend", metavar="PART,PART",
                        help="run only these parts: " + ", ".join(PARTS))
    parser.add_argument("--base", type=commit_named, metavar="COMMIT",
                        help="the commit after which the changes begin (default: the last one on which the part has "
                             "passed on this machine, or else the last release)")
    options = parser.parse_args()
    options.parts = options.parts or QUICK
    if (seed := os.environ.get("CONURE_TEST_SEED")) and not seed.isdecimal():
        parser.error(f"CONURE_TEST_SEED: invalid value {seed!r}: use a number")
    return options


def summary_of(name, tests, note):
    yield f"{name}: {len(tests)} tests in {note}"
    for test in sorted(tests):
        if test.reason:
            yield f"    {test.outcome}{' with skips' * (test.outcome == 'passed')}: {test.name}: {test.reason}"


def main():
    os.chdir(pathlib.Path(__file__).resolve().parents[3])
    options, total, tests, lines = parse(), Stopwatch(), [], []
    if "lint" in options.parts:
        run("sh", "deploy/packages.sh", "git")  # a container may have the clone, but not the program
    head = changes.clean_head()
    new_seed = os.environ.get("CONURE_TEST_SEED") or random.randrange(1, 10**9)
    for name in options.parts:
        part, stopwatch, base = PARTS[name], Stopwatch(), options.base or changes.find_base(name)
        if options.parts is ALL and part.concerns and not changes.touches(base, part.concerns.split()):
            lines.append(f"{name}: not run, because no change since {base[:8]} concerns it")
            continue
        seed = [f"CONURE_TEST_SEED={new_seed}"] if name in NIGHTLY else []
        print("====", name, *seed, flush=True)
        found = run_part(name, part, [f"CONURE_BASE={base or ''}", *seed, *part.variables.split()])
        tests += found
        lines += summary_of(name, found, ", ".join([str(stopwatch), *seed]))
        outcomes = {test.outcome for test in found}
        if outcomes == {"passed"} and not options.base and head and head == changes.clean_head():
            changes.note_passed(name, head)
        if options.parts is ALL and part.is_gate and "failed" in outcomes:
            lines.append(f"the other parts were not run, because {name} has failed")
            break
    counts = collections.Counter(test.outcome for test in tests)
    print("", "the most expensive tests:", results.times(tests, EXPENSIVE_TESTS),
          *(test.ending for test in tests if test.outcome == "failed"), "", *lines, f"total: {total}",
          ", ".join(f"{counts[outcome]} {outcome}" for outcome in ("passed", "failed", "skipped")), sep="\n")
    return 1 if counts["failed"] else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)

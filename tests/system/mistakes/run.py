#!/usr/bin/env python3
"""Follows the procedures of the manual with one mistake each, and checks the outcome. README.md has the method."""
import argparse
import collections
import os
import re
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from support.lib import servers
from system.docs import examples, procedures
from system.mistakes.actor import Operator
from system.mistakes.cases import Case, all_cases
from system.mistakes.oracle import Harm

SKIPPED = 77
# The mistakes that no program can detect: a pattern for the names of the cases, the harm, and the reason. The
# manual lists them in production.md.
UNDETECTABLE = [
    ("(restore|recover): only partitioned", "two clusters accept writes",
     "Machines behind a partition are as silent as lost ones."),
]


def pack(build: Path, folder: Path) -> Path:
    """Each case unpacks and copies the programs a dozen times, so they lose their debug information."""
    for program in filter(Path.is_file, build.glob("conure-*")):
        subprocess.run(["strip", "--strip-debug", "-o", folder / program.name, program], check=True)
    return procedures.pack(folder, folder)


def run_inside(case: Case, build: str, archive: str) -> int:
    """The last line of the output is the outcome."""
    if "CONURE_EXAMPLES" not in os.environ:
        return examples.run_inside()
    with procedures.Site(os.environ["CONURE_EXAMPLES"], build, archive) as site:
        try:
            print(Operator(site, case).work())
        except Harm as harm:
            print(f"--- harm: {harm}\nFAILED")
    return 0


def run_case(case: Case, options: argparse.Namespace, archive: Path) -> str:
    began = time.monotonic()
    ended = subprocess.run([sys.executable, __file__, options.build, "--inside", case.name, str(archive)], text=True,
                           stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    log = ended.stdout
    outcome = {0: log.splitlines()[-1], SKIPPED: "skipped"}.get(ended.returncode, "FAILED")
    for pattern, harm, _ in UNDETECTABLE:
        if re.match(pattern, case.name) and outcome != "skipped":
            outcome = "undetectable" if re.search(f"^--- harm: .*{harm}", log, re.MULTILINE) else "FAILED"
            log += f"UNDETECTABLE expects the harm '{harm}'\n"
    details = log if options.verbose or outcome in ("FAILED", "skipped") else ""
    print(f"{outcome:12} {time.monotonic() - began:3.0f} s  {case.name[:150]}\n{details}", end="", flush=True)
    return outcome


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("patterns", nargs="*", default=[""], help="regular expressions for the names of the cases")
    parser.add_argument("--jobs", type=int, default=4 * len(os.sched_getaffinity(0)))
    parser.add_argument("--list", action="store_true", help="only print the names")
    parser.add_argument("--verbose", action="store_true", help="print the commands and refusals of each case")
    parser.add_argument("--inside", nargs=2, help=argparse.SUPPRESS)
    options, cases = parser.parse_intermixed_args(), all_cases()
    if options.inside:
        name, archive = options.inside
        return run_inside(next(case for case in cases if case.name == name), options.build, archive)
    for pattern in options.patterns + [row[0] for row in UNDETECTABLE]:
        if not any(re.search(pattern, case.name) for case in cases):
            sys.exit(f"no step of the manual matches '{pattern}'")
    chosen = [case for case in cases if any(re.search(pattern, case.name) for pattern in options.patterns)]
    if options.list:
        print(*(case.name for case in chosen), sep="\n")
        return 0
    servers.add_to_path()
    with tempfile.TemporaryDirectory(prefix="conure-mistakes-") as folder, ThreadPoolExecutor(options.jobs) as pool:
        archive = pack(Path(options.build), Path(folder))
        outcomes = collections.Counter(pool.map(lambda case: run_case(case, options, archive), chosen))
    print(f"{len(chosen)} cases:", ", ".join(f"{count} {outcome}" for outcome, count in outcomes.most_common()))
    return 1 if outcomes["FAILED"] else SKIPPED if outcomes["skipped"] == len(chosen) else 0


if __name__ == "__main__":
    sys.exit(main())

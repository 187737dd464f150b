#!/usr/bin/env python3
"""Builds the daemons with deliberate bugs, one at a time. The simulator must find each,
except that the bugs of misses.py and state_mutants.py must fail the test that is named there.

usage: mutants.py SOURCE_ROOT WORK_DIR [--seeds N] [PART_OF_A_NAME...]

It builds a copy of the sources in WORK_DIR, and prints how many seeds each bug needed. A bug changes the whole
run, so only a violation of the expected kind counts; others are printed.
Exits with 1 if a bug survives, or if its text no longer exists.
"""

import argparse
import functools
import pathlib
import re
import subprocess
import sys

from durability_mutants import DURABILITY_MUTANTS
from grpc_mutants import GRPC_MUTANTS
from lease_mutants import LEASE_MUTANTS, LEASE_VIOLATION
from member_mutants import MEMBER_MUTANTS
from misses import MISSES
from ownership_mutants import OWNERSHIP_MUTANTS
from request_mutants import REQUEST_MUTANTS
from reverted_fixes import REVERTED
from state_mutants import STATE_MUTANTS

TARGET = "tests/search/cluster/conure-sim-cluster"
CI_SEEDS = 40
COPIED = "common deploy httpd proto raftd repl storaged tests meson.build meson_options.txt README.md LICENSE .github"


def run(*command, check=True):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    if check and done.returncode:
        raise RuntimeError(f"{command[0]} fails:\n{done.stdout[-2000:]}")
    return done


def copy_sources(root, copy):
    """Unchanged files keep their times, so that ninja compiles little."""
    for top in COPIED.split():
        for source in [root / top, *(root / top).rglob("*")]:
            target = copy / source.relative_to(root)
            if source.is_file() and not (target.exists() and target.read_bytes() == source.read_bytes()):
                target.parent.mkdir(parents=True, exist_ok=True)
                target.write_bytes(source.read_bytes())
                target.chmod(source.stat().st_mode)


def apply_patch(file, before, after):
    """Matches the text regardless of line breaks."""
    pattern = r"\s+".join(re.escape(word) for word in before.split())
    text, count = re.subn(pattern, lambda _: f" {after} ", file.read_text())
    if count != 1:
        raise RuntimeError(f"{file.name} has this text {count} times instead of once: {before}")
    file.write_text(text)


def build_in(build: pathlib.Path, target: str, *settings: str) -> pathlib.Path:
    if not (build / "build.ninja").exists():
        run("meson", "setup", "-Ddebug=false", "-Doptimization=1", *settings, build, build.parent)
    run("ninja", "-C", build, target)
    return build / target


def wrong_responses(expected: str, copy: pathlib.Path) -> tuple[str, str]:
    """Runs all seeds of CI without assertions. Returns the first seed that counts, and how many do."""
    mutated = build_in(copy / "build-ndebug", TARGET, "-Db_ndebug=true")
    output = run(mutated, "--seeds", str(CI_SEEDS), "--keep-going", check=False).stdout
    found = {}
    for violation, seed in re.findall(r"VIOLATION +(.*)\nrepeat: .* --seed (\d+)", output):
        if re.search(expected, violation):
            found[seed] = violation
        else:
            print(f"        another violation at seed {seed}: {violation[:160]}", flush=True)
    if not found:
        raise RuntimeError(f"survives {CI_SEEDS} seeds")
    seed, violation = next(iter(found.items()))
    return seed, f"{len(found)} of {CI_SEEDS} seeds: {violation}"


def first_violation(expected, seeds, copy):
    """Returns the seed and its violation."""
    mutated, first = build_in(copy / "build", TARGET), 1
    while first <= seeds:
        output = run(mutated, "--seed", str(first), "--seeds", str(seeds - first + 1), check=False).stdout
        found = re.search(r"(.*)\nrepeat: .* --seed (\d+)", output)
        if not found:
            break
        violation = found[1].split("VIOLATION")[-1].strip()
        if re.search(expected, violation):
            return found[2], violation
        print(f"        another violation at seed {found[2]}: {violation[:160]}", flush=True)
        first = int(found[2]) + 1
    raise RuntimeError(f"survives {seeds} seeds")


def failure_of_test(program, case, copy):
    """Only a failed assertion counts, not a timeout or a case that does not exist."""
    build = copy / "build"
    failure = rf"(:F:.*|^FAIL: )({case.split('.')[-1]}\b.*)"
    if case.endswith(".txt"):
        command = [build_in(build, program), copy / case]
        failure = rf"({re.escape(case)}):(\d+: .*)"
    elif program.endswith(".py"):
        build_in(build, "programs")
        command = [f"PYTHONPATH={copy / 'tests'}", copy / program, build, case]
    else:
        command = [f"CK_RUN_CASE={case}", build_in(build, program)]
    output = run("env", *command, check=False).stdout
    found = re.search(failure, output, re.MULTILINE)
    if not found:
        raise RuntimeError(f"survives {case}:\n{output[-500:]}")
    return "test", found[2]


def is_found(name, find, patches, copy, options):
    try:
        copy_sources(options.root, copy)
        for file, before, after in patches:
            apply_patch(copy / file, before, after)
        seed, violation = find(copy)
    except RuntimeError as error:
        print(f"FAILED  {name}: {error}", flush=True)
        return False
    print(f"{seed:>6}  {name}: {violation[:160]}", flush=True)
    return True


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("root", type=pathlib.Path)
    parser.add_argument("work", type=pathlib.Path)
    parser.add_argument("names", nargs="*", default=[""])
    parser.add_argument("--seeds", type=int, default=1000)
    options = parser.parse_intermixed_args()

    def search(expected, seeds=options.seeds):
        return functools.partial(first_violation, expected, seeds)

    mutants = [(name, search(expected), patches) for name, _, expected, patches in REVERTED]
    mutants += [(name, search(LEASE_VIOLATION), patches) for name, patches in LEASE_MUTANTS]
    mutants += [(name, search(expected, CI_SEEDS), patches) for name, expected, patches in DURABILITY_MUTANTS]
    mutants += [(name, search(expected, CI_SEEDS), patches) for name, expected, patches in MEMBER_MUTANTS]
    mutants += [(name, search(expected), patches) for name, expected, patches in GRPC_MUTANTS]
    mutants += [(name, search(expected, CI_SEEDS), patches) for name, expected, patches in REQUEST_MUTANTS]
    mutants += [(name, functools.partial(wrong_responses, expected), patches)
                for name, expected, patches in OWNERSHIP_MUTANTS]
    mutants += [(name, functools.partial(failure_of_test, *test), patches)
                for name, _, *test, patches in MISSES + STATE_MUTANTS]
    mutants = [mutant for mutant in mutants if any(part in mutant[0] for part in options.names)]
    if not mutants:
        parser.error("no mutant has such a name")
    copy = options.work.resolve()
    found = sum(is_found(*mutant, copy, options) for mutant in mutants)
    print(f"{found} of {len(mutants)} bugs found")
    sys.exit(found < len(mutants))


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Builds the daemons with deliberate bugs, one at a time. The simulator must find each.

usage: mutants.py SOURCE_ROOT SIMULATOR [--seeds N] [PART_OF_A_NAME...]

It builds a copy of the sources beside SIMULATOR, and prints how many seeds each bug needed. A seed counts only if
SIMULATOR, which has no bug, passes it. Exits with 1 if a bug survives, or if its text no longer exists.
"""

import argparse
import os
import pathlib
import re
import subprocess
import sys

from lease_mutants import LEASE_MUTANTS
from reverted_fixes import REVERTED

TARGET = "tests/search/cluster/conure-sim-cluster"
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


def first_violation(mutated, options):
    """Returns the seed and its violation."""
    first = 1
    while first <= options.seeds:
        output = run(mutated, "--seed", str(first), "--seeds", str(options.seeds - first + 1), check=False).stdout
        found = re.search(r"(.*)\nrepeat: .* --seed (\d+)", output)
        if not found:
            break
        if not run(options.simulator, "--seed", found[2], check=False).returncode:
            return found[2], found[1].split("VIOLATION")[-1].strip()
        first = int(found[2]) + 1
    raise RuntimeError(f"survives {options.seeds} seeds")


def is_found(name, patches, copy, options):
    try:
        copy_sources(options.root, copy)
        for file, before, after in patches:
            apply_patch(copy / file, before, after)
        run("ninja", "-C", copy / "build", TARGET)
        seed, violation = first_violation(copy / "build" / TARGET, options)
    except RuntimeError as error:
        print(f"FAILED  {name}: {error}", flush=True)
        return False
    print(f"{seed:>6}  {name}: {violation[:160]}", flush=True)
    return True


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("root", type=pathlib.Path)
    parser.add_argument("simulator", type=os.path.abspath)
    parser.add_argument("names", nargs="*", default=[""])
    parser.add_argument("--seeds", type=int, default=1000)
    options = parser.parse_intermixed_args()
    mutants = [(name, patches) for name, *_, patches in [*REVERTED, *LEASE_MUTANTS]
               if any(part in name for part in options.names)]
    if not mutants:
        parser.error("no mutant has such a name")
    copy = pathlib.Path(options.simulator).parent / "mutants"
    copy_sources(options.root, copy)
    if not (copy / "build/build.ninja").exists():
        run("meson", "setup", "-Ddebug=false", "-Doptimization=1", copy / "build", copy)
    found = sum(is_found(name, patches, copy, options) for name, patches in mutants)
    print(f"{found} of {len(mutants)} bugs found")
    sys.exit(found < len(mutants))


if __name__ == "__main__":
    main()

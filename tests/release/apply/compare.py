#!/usr/bin/env python3
"""Applies random entries with this release and the previous one, and compares all that each entry does.

$CONURE_PREVIOUS is the build folder of the previous release (previous_release.sh). Without it, only this release runs,
and its trace must have the digest that the previous one has given.
"""
import argparse
import collections
import contextlib
import hashlib
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

from entries import SINCE, Entries, pack

ENTRIES_OF_RUN = 2000  # each run begins with an empty store
VERSION = 12  # of the commands without $CONURE_PREVIOUS
# OK, NOT_FOUND, CONDITION_FAILED, TOO_LARGE, BAD_REQUEST, GAP, REFUSED, NO_LEASE, KEY_REUSED, FORBIDDEN, NO_TOKEN
STATUSES = {0, 1, 2, 3, 8, 12, 16, 18, 19, 21, 22}


def build_trace(build, folder):
    """Compiles and links trace.c as that build does storaged's main.c."""
    lines = subprocess.check_output(["ninja", "-C", build, "-t", "commands", "conure-storaged"], text=True).splitlines()
    main_object = "conure-storaged.p/storaged_main.c.o"
    replaced = {"../source/storaged/main.c": pathlib.Path(__file__).resolve().with_name("trace.c"),
                main_object: folder / "trace.o", main_object + ".d": folder / "trace.d",
                "conure-storaged": folder / "trace"}
    for words in map(shlex.split, lines):
        if main_object in words:
            subprocess.run([replaced.get(word, word) for word in words], cwd=build, check=True)
    return folder / "trace"


def messages_version(build):
    return int(re.search(r"#define MESSAGES_VERSION (\d+)", (build / "../source/proto/hello.h").read_text())[1])


def check_generator():
    """A command that is never generated could change unnoticed after its release."""
    table = (pathlib.Path(__file__).resolve().parents[3] / "proto/commands/commands.def").read_text()
    for name, number in re.findall(r"^(?:COMMAND|WRAPPER)\((\w+), (\d+)", table, re.M):
        if int(number) not in SINCE:
            sys.exit(f"entries.py must generate {name}, and have it in SINCE")


def run(programs, seed, version):
    """Yields the lines of the trace, on which all programs agree."""
    entries = Entries(seed, version)
    with contextlib.ExitStack() as stack:
        stores = [stack.enter_context(subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                       cwd=stack.enter_context(tempfile.TemporaryDirectory())))
                  for program in programs]
        for _ in range(ENTRIES_OF_RUN):
            kind, data = entries.next()
            for store in stores:
                store.stdin.write(pack("IB", len(data), kind) + data)
                store.stdin.flush()
            lines = [store.stdout.readline().decode() for store in stores]
            if not lines[0] or lines[0] != lines[-1]:
                sys.exit(f"seed {seed}, entry {entries.index} of kind {kind}: {data.hex():.2000}\n" +
                         "\n".join(f"{name}: {line.strip() or 'has ended':.2000}"
                                   for name, line in zip(["this release", "previous one"], lines)))
            entries.learn(lines[0])
            yield lines[0]
    if any(store.returncode for store in stores):
        sys.exit(f"seed {seed}: the trace program has failed")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("trace", type=pathlib.Path, help="the program conure-apply-trace")
    parser.add_argument("--seed", type=int, default=1, help="of the first run")
    parser.add_argument("--runs", type=int, default=10)
    parser.add_argument("--version", type=int, help="use the commands of this MESSAGES_VERSION")
    parser.add_argument("--digest", help="that the trace must have")
    options = parser.parse_args()
    check_generator()
    digest, statuses = hashlib.sha256(), collections.Counter()
    with tempfile.TemporaryDirectory() as folder:
        programs, version = [options.trace.resolve()], VERSION
        if "CONURE_PREVIOUS" in os.environ:
            previous = pathlib.Path(os.environ["CONURE_PREVIOUS"]).resolve()
            programs.append(build_trace(previous, pathlib.Path(folder)))
            version = messages_version(previous)
        for seed in range(options.seed, options.seed + options.runs):
            for line in run(programs, seed, options.version or version):
                digest.update(line.encode())
                statuses.update(map(int, re.findall(r" status=(\d+)", line)))
    found = digest.hexdigest()[:32]
    print(f"{sum(statuses.values())} entries, digest {found}, statuses {dict(sorted(statuses.items()))}")
    if STATUSES - set(statuses):
        sys.exit(f"no entry had the statuses {sorted(STATUSES - set(statuses))}")
    if options.digest and options.digest != found:
        sys.exit(f"the digest is not {options.digest}: a released command has changed; "
                 "see tests/release/apply/README.md")


if __name__ == "__main__":
    main()

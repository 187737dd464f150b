#!/usr/bin/env python3
"""Makes one node of three sick, and prints for how long its clients notice that. README.md has the method."""
import argparse
import concurrent.futures
import fnmatch
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from ailments import ROWS, WITHOUT_ROW
from case import BOUND_S
from clients import HERE, Go
from support.lib.timing import exceeds

TARGET_S = 5
SLOW = "disk_slow", "log_full", "falling_behind", "far_behind"  # these keep their clients until reads time out
CASE_S = 400  # only a hang exceeds it
UNSHARE = "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"
PROGRAMS = "go", "haproxy", "etcd", "etcdctl", "strace", "tc", "mkfs.ext4"
COLUMNS = {"Go client": ("conure", "go"), "shell": ("conure", "shell"), "HTTP": ("conure", "http"),
           "etcd, Go client": ("etcd", "go")}
SKIPPED = 77


def check_codes():
    codes = set(re.findall(r"^REASON\((\w+)", (HERE.parents[2] / "proto/contracts/reasons.def").read_text(), re.M))
    listed = {row.code for row in ROWS.values() if row.code} | set(" ".join(WITHOUT_ROW.values()).split())
    if codes != listed:
        sys.exit(f"each code of reasons.def needs a row in ailments.py, or a place in WITHOUT_ROW: {codes ^ listed}")


def skip_unless_possible(programs=PROGRAMS):
    missing = [program for program in programs if not shutil.which(program)]
    if missing:
        print(f"skipped: no {', '.join(missing)}; run: sh deploy/packages.sh quick etcd go ailments")
    elif os.geteuid() or not os.path.exists("/dev/loop-control") or subprocess.run([*UNSHARE, "true"]).returncode:
        print("skipped: ailments need root, namespaces and loop devices")
    else:
        return
    sys.exit(SKIPPED)


def cell(result, client):
    if client not in result.get("seconds", {}):
        return "error" if result else ""
    seconds = result["seconds"][client]
    text = f"over {BOUND_S}" if seconds is None else f"{seconds:.1f}" if seconds else "0"
    text = ", ".join([text, *result.get("losses", {}).get(client, [])])
    return f"**{text}**" if seconds is None or seconds > TARGET_S else text


def has_failed(name, program, result):
    """What etcd does is only reported."""
    return "error" in result or program == "conure" and (any(result["losses"].values()) or any(
        seconds is None or name not in SLOW and exceeds(seconds, TARGET_S) for seconds in result["seconds"].values()))


def run_isolated(script, build, folder, *arguments):
    """Runs the script as process 1 of new namespaces, and returns its result."""
    folder.mkdir()
    with open(folder / "case.log", "w") as log:
        subprocess.run(["timeout", "--foreground", "--signal=KILL", str(CASE_S), *UNSHARE, sys.executable,
                        HERE / script, build, folder, *arguments], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    path = folder / "result.json"
    return json.loads(path.read_text()) if path.exists() else {"error": "no result"}


def run_case(build, parent, case):
    folder = parent / ".".join(case)
    result = run_isolated("case.py", build, folder)
    words = [f"{client} {cell(result, client)} ({result['failed'][client]} failed)"
             for client in result.get("seconds", {})]
    words += [f"shows {' '.join(result['codes'])}"] if result.get("codes") else []
    words += [f"FAILED {result.get('error', '')} (see {folder})"] * has_failed(case[0], case[2], result)
    print(f"{folder.name}: {'; '.join(words)}", flush=True)
    return result


def print_table(results):
    print("\n| ailment | details |", " | ".join(COLUMNS), "|\n|---|---|" + "--:|" * len(COLUMNS))
    for name in dict.fromkeys(name for name, _, _ in results):
        pairs = [[cell(results.get((name, role, program), {}), client) for role in ("leader", "follower")]
                 for program, client in COLUMNS.values()]
        cells = [" / ".join(text or "-" for text in pair) if any(pair) else "" for pair in pairs]
        print(f"| `{name}` | {ROWS[name].text} |", " | ".join(cells), "|")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath)
    parser.add_argument("patterns", nargs="*", default=["*"], metavar="ROW[.ROLE[.PROGRAM]]",
                        help=f"with wildcards; PROGRAM is conure or etcd; the rows are {', '.join(ROWS)}")
    parser.add_argument("--jobs", type=int, default=3, help="cases that run side by side")
    parser.add_argument("--keep", action="store_true", help="keep the logs also after a success")
    parser.add_argument("--only-codes", action="store_true", help="only check that no reason code is forgotten")
    options = parser.parse_intermixed_args()
    check_codes()
    if options.only_codes:
        return 0
    every = [(name, role, program) for name, row in ROWS.items() for role in row.roles
             for program in ["conure"] + ["etcd"] * row.has_etcd]
    chosen = {pattern: [case for case in every if all(map(fnmatch.fnmatch, case, pattern.split(".")))]
              for pattern in options.patterns}
    if unknown := [pattern for pattern, found in chosen.items() if not found]:
        parser.error(f"no case matches {', '.join(unknown)}")
    cases = [case for case in every if any(case in found for found in chosen.values())]
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    skip_unless_possible()
    parent = pathlib.Path(tempfile.mkdtemp(prefix="conure-ailments-"))
    Go.build(parent)
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = dict(zip(cases, pool.map(lambda case: run_case(options.build, parent, case), cases)))
    print_table(results)
    failures = sum(has_failed(case[0], case[2], result) for case, result in results.items())
    if failures or options.keep:
        print(f"\n{failures} of {len(cases)} cases failed; the logs are in {parent}")
    else:
        shutil.rmtree(parent)
    return int(failures > 0)


if __name__ == "__main__":
    sys.exit(main())

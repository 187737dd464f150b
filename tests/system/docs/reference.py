#!/usr/bin/env python3
"""Checks the form of the programs' help, and that the names in the manual exist in the sources.

usage: reference.py SOURCE_ROOT BUILD

- Each --help fits a screen, and the shell's names every command. Commands of conure-launch list their own flags first.
- Every log event and metric in deploy/docs exists in the sources.
- Each limit has a label in conure_limit_reached_total, and deploy/docs/limits.md shows the values of the main ones.
"""

import glob
import os
import re
import subprocess
import sys


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as file:
        return file.read()


def help_of(build, program, words="--help"):
    return subprocess.check_output([os.path.join(build, program), *words.split()], text=True, timeout=20)


def check_help(build):
    short, commands = (help_of(build, "conure-repl", words) for words in ("--help", "help"))
    for program in "conure-repl", "conure-launch":
        if len(help_of(build, program).splitlines()) > 36:
            yield f"{program} --help is longer than a screen"
    for name in re.findall(r"^  ([a-z-]+) ", commands, re.M):
        if not re.search(rf" {name}[,\n]", short):
            yield f"conure-repl --help: {name} is missing"
    if "--salvage" not in help_of(build, "conure-launch"):
        yield "conure-launch --help: --salvage is missing"
    for command, flag in ("restore", "--at"), ("ready", "--wait"), ("status", "--json"):
        if f"\nflags:\n  {flag} " not in help_of(build, "conure-launch", f"{command} --help"):
            yield f"conure-launch {command} --help does not begin with {flag}"
    for command in re.findall(r"^  ([a-z][a-z-]+) ", help_of(build, "conure-launch"), re.M):
        text = help_of(build, "conure-launch", f"{command} --help")
        if command not in text.splitlines()[0] or "--election-timeout" in text:
            yield f"conure-launch {command} --help is not about that command"
        if text != help_of(build, "conure-launch", f"help {command}"):
            yield f"conure-launch help {command} differs from its --help"


def check_names(root):
    sources = "".join(read(path) for folder in ("common", "storaged", "raftd", "httpd", "deploy")
                      for path in glob.glob(os.path.join(root, folder, "**", "*.c"), recursive=True))
    text = "".join(read(path) for path in glob.glob(os.path.join(root, "deploy/docs/*.md")))
    events = read(root, "deploy/docs/monitoring.md").split("\n## The log\n")[1].split("\n#")[0]
    rows = re.findall(r"^\| (`.*?) \|", events, re.M)
    for name in re.findall(r"`(\w+)`", " ".join(rows)) + re.findall(r'(?<!"token":")\bconure_\w+', text):
        if f'"{name}' not in sources:
            yield f"deploy/docs: there is no log event or metric {name}"


def check_limits(root):
    labels = set(re.findall(r'\[OVERRUN_\w+\] =\s*{"(\w+)"', read(root, "httpd/http/overrun.c")))
    constants = set(re.findall(r"^    overrun_(\w+),", read(root, "httpd/http/overrun.h").lower(), re.M)) - {"none"}
    for name in labels ^ constants:
        yield f"the limit {name} is in only one of overrun.c and overrun.h"
    headers, page = read(root, "common/limits.h"), read(root, "deploy/docs/limits.md")
    rows = {"KEY_BYTES_CAP": "key", "TXN_OPERATIONS_MAX": "transaction of the HTTP API", "TOKENS_MAX": "tokens",
            "BUDGET_KEYS_MAX": "or of one lease", "LOCK_NAME_BYTES_MAX": "name of a lock of the HTTP API"}
    for constant, row in rows.items():
        value = int(re.search(rf"#define LIMIT_{constant} (\d+)u", headers)[1])
        if f" {row} | {value:,} " not in page:
            yield f"limits.md: the row '{row}' does not show LIMIT_{constant}, which is {value:,}"


def main():
    root, build = sys.argv[1:]
    errors = [*check_names(root), *check_limits(root), *check_help(build)]
    print("\n".join(errors) or "The help and the names are valid.")
    sys.exit(1 if errors else 0)


main()

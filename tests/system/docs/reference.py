#!/usr/bin/env python3
"""Checks that the reference documentation names everything that the programs have, with the same defaults.

usage: reference.py SOURCE_ROOT BUILD

- The man page of each program has every option, and every command of the shell, that its help shows.
- The shell's --help fits a screen and names every command. Commands of conure-launch list their own flags first.
- conuredb.yaml(5) and deploy/docs/configuration.md have every configuration key and its default.
- deploy/docs/launch.md has a section for each command of conure-launch, whose tables list exactly its flags.
- Every log event and metric in deploy/docs exists in the sources.
- deploy/docs/limits.md lists exactly the labels of conure_limit_reached_total.
"""

import glob
import os
import re
import subprocess
import sys

PAGES = {
    "conure-launch": "conure-launch.8",
    "conure-storaged": "conure-storaged.8",
    "conure-raftd": "conure-raftd.8",
    "conure-httpd": "conure-httpd.8",
    "conure-etcdd": "conure-etcdd.8",
    "conure-repl": "conure-repl.1",
}


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as file:
        return file.read()


def help_of(build, program, words="--help"):
    return subprocess.run([os.path.join(build, program), *words.split()], stdout=subprocess.PIPE, check=True, timeout=20).stdout.decode()


def keys_of(text):
    """Each configuration key and its default: the options after --config."""
    options = re.findall(r"^  --([a-z-]+)(?:\[=BOOL\])?(?: \S+)? +(.*)", text, re.M)
    return {name.replace("-", "_"): re.search(r"\(default:? ([^ ,)]+)", description)
            for name, description in options if name not in ("config", "help", "version")}


def entry(page, name):
    """The text of one .TP entry."""
    found = re.search(rf"^\.TP\n\.(?:B|BI|BR) \"?{re.escape(name)}(?![\w-]).*\n((?:(?!\.TP|\.SH).*\n)*)", page, re.M)
    return found and found.group(0)


def check_keys(root, keys):
    page, table = read(root, "deploy/man/conuredb.yaml.5"), read(root, "deploy/docs/configuration.md")
    for name, default in keys.items():
        row = re.search(rf"^\| `{name}` \| (.*?) \|", table, re.M)
        for place, text in ("configuration.md", row and row.group(1)), ("conuredb.yaml.5", entry(page, name)):
            if not text:
                yield f"{place}: the key {name} is missing"
            elif default and not re.search(rf"(?<![\w:.]){re.escape(default.group(1))}(?![\w:])", text):
                yield f"{place}: {name} does not have the default {default.group(1)}"


def check_page(root, program, text, keys):
    page = read(root, "deploy/man", PAGES[program]).replace("\\-", "-")
    for word in re.findall(r"^  (--?[a-z0-9-]+|[a-z-]+)\b", text, re.M):
        if word.lstrip("-").replace("-", "_") not in keys and not entry(page, word):
            yield f"{PAGES[program]}: {word} is missing"


def check_help(root, build):
    short, commands, options = (help_of(build, "conure-repl", words) for words in ("--help", "help", "help options"))
    if len(short.splitlines()) > 36:
        yield "conure-repl --help is longer than a screen"
    for name in re.findall(r"^  ([a-z-]+) ", commands, re.M):
        if not re.search(rf" {name}[,\n]", short):
            yield f"conure-repl --help: {name} is missing"
    yield from check_page(root, "conure-repl", commands + options, {})
    if max(map(len, help_of(build, "conure-launch", "doctor --help").splitlines())) > 80:
        yield "conure-launch doctor --help is wider than 80 columns"
    if "--salvage" not in help_of(build, "conure-launch"):
        yield "conure-launch --help: --salvage is missing"
    for command, flag in ("restore", "--at"), ("ready", "--wait"), ("status", "--json"):
        if f"\nflags:\n  {flag} " not in help_of(build, "conure-launch", f"{command} --help"):
            yield f"conure-launch {command} --help does not begin with {flag}"
    for command in re.findall(r"^  ([a-z][a-z-]+) ", help_of(build, "conure-launch"), re.M):
        text = help_of(build, "conure-launch", f"{command} --help")
        if command not in text.splitlines()[0] or "--election-timeout" in text:
            yield f"conure-launch {command} --help is not about that command"


def flags_in(cells):
    return set(re.findall(r"--[a-z][a-z-]*", " ".join(cells)))


def check_launch(root, build):
    """A command may have several sections, such as "restore" and "restore --follow"."""
    page, overview = read(root, "deploy/docs/launch.md"), help_of(build, "conure-launch")
    documented = {}
    for command, section in re.findall(r"^### (\S+).*\n((?:(?!#).*\n)*)", page, re.M):
        documented.setdefault(command, set()).update(flags_in(re.findall(r"^\| (`--.*?) \|", section, re.M)))
    commands = set(re.findall(r"^  ([a-z][a-z-]+) ", overview, re.M))
    for command in sorted(commands.symmetric_difference(documented)):
        yield f"the command {command} is in only one of conure-launch --help and launch.md"
    common = flags_in(re.findall(r"^  (--\S+)", overview.split("\nsettings of the node:")[0], re.M))
    for flag in sorted(common - flags_in(re.findall(r"^\| (`--.*?) \|", page, re.M))):
        yield f"launch.md: {flag} is missing"
    for command in sorted(commands.intersection(documented)):
        text = help_of(build, "conure-launch", f"{command} --help").split("\nsettings of the node:")[0]
        # Commands that share their help mark a flag of only one of them, as in "--json  status: print ...".
        rows = re.findall(r"^  (--[a-z-]+(?:, --[a-z-]+)*)(?: +([a-z-]+):)?", text, re.M)
        flags = flags_in(names for names, owner in rows if owner == command or owner not in commands) - common
        for flag in sorted(flags ^ documented[command]):
            yield f"{flag} is in only one of conure-launch {command} --help and its section of launch.md"


def check_names(root):
    sources = "".join(read(path) for folder in ("common", "storaged", "raftd", "httpd", "deploy")
                      for path in glob.glob(os.path.join(root, folder, "**", "*.c"), recursive=True))
    text = "".join(read(path) for path in glob.glob(os.path.join(root, "deploy/docs/*.md")))
    events = read(root, "deploy/docs/monitoring.md").split("\n## Log events\n")[1].split("\n## ")[0]
    rows = re.findall(r"^\| (`.*?) \|", events, re.M)
    for name in re.findall(r"`(\w+)`", " ".join(rows)) + re.findall(r'(?<!"token":")\bconure_\w+', text):
        if f'"{name}' not in sources:
            yield f"deploy/docs: there is no log event or metric {name}"


def check_limits(root):
    labels = set(re.findall(r'\[OVERRUN_\w+\] =\s*{"(\w+)"', read(root, "httpd/http/overrun.c")))
    constants = set(re.findall(r"^    overrun_(\w+),", read(root, "httpd/http/overrun.h").lower(), re.M)) - {"none"}
    section = read(root, "deploy/docs/limits.md").split("\n## Which limit was reached\n")[1].split("\n#")[0]
    for place, names in ("overrun.h", constants), ("limits.md", re.findall(r"^\| `(\w+)` \|", section, re.M)):
        for name in labels.symmetric_difference(names):
            yield f"the limit {name} is in only one of overrun.c and {place}"


def main():
    root, build = sys.argv[1:]
    keys = keys_of(help_of(build, "conure-httpd"))
    errors = [*check_keys(root, keys), *check_names(root), *check_limits(root), *check_help(root, build)]
    errors += check_launch(root, build)
    for program in sorted(PAGES.keys() - {"conure-repl"}):
        errors += check_page(root, program, help_of(build, program), keys)
    print("\n".join(errors) or f"{len(keys)} keys, {len(PAGES)} man pages")
    sys.exit(1 if errors or len(keys) < 10 else 0)


main()

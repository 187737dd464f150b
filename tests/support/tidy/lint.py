#!/usr/bin/env python3
"""Runs each linter on the files that were added after its introduction. Older files are left alone.

usage: lint.py SOURCE_ROOT BUILD_ROOT [COMMIT]

With COMMIT, it checks only the new files that differ from that commit, which takes seconds instead of minutes.
With a commit in $CONURE_BASE, that applies only to clang-tidy, which takes most of the time.
README.md lists the linters and their settings. Git knows which files are new, so this fails in a folder that is not a
complete clone.
"""

import concurrent.futures
import contextlib
import functools
import json
import os
import re
import subprocess
import sys
import tempfile

OLD = "6449ce30a9fcec96f5567ea52c5dae8b349c4acc"
UNTYPED = "40f8bf67e8fc4e6cacb51743bd7c2e939ce4919a"  # as OLD, for ESLint, tsc and mypy

ESLINT = ["eslint", "--format=unix", "--no-eslintrc", "--config=.eslintrc.json"]
# Debian's modules for a Node.js that is not Debian's, and the client for the examples that import it.
MODULES = {"NODE_PATH": "/usr/share/nodejs:/usr/lib/nodejs", "MYPYPATH": "deploy/clients"}
TSC = ["tsc", "--allowJs", "--checkJs", "--noEmit", "--strict", "--skipLibCheck", "--target", "es2022",
       "--module", "es2022", "--moduleResolution", "node", "--pretty", "false"]
MYPY = ["mypy", "--strict", "--allow-untyped-calls", "--no-warn-return-any", "--follow-imports=silent",
        "--ignore-missing-imports", f"--cache-dir={os.devnull}"]


def git(root, command, *arguments):
    """What a git command lists."""
    result = subprocess.run(["git", "-C", root, command, "-z", *arguments], capture_output=True, text=True)
    if result.returncode:
        sys.exit(f"cannot find out which files are new: {result.stderr.strip()}\n"
                 f"{root} must be a clone that contains {OLD[:7]}; git fetch --unshallow completes a shallow one")
    return result.stdout.split("\0")[:-1]


def renames(root):
    """The old and the new path of each rename since OLD, oldest first, including staged ones."""
    options = ["--name-status", "--find-renames", "--diff-filter=R"]
    names = git(root, "log", "--reverse", "--topo-order", "--format=", *options, f"{OLD}..HEAD")
    names += git(root, "diff", *options, "HEAD")
    return zip(names[1::3], names[2::3])


def new_files(root, commit=OLD):
    old = set(git(root, "ls-tree", "-r", "--name-only", "--full-tree", commit))
    for before, after in renames(root):
        if before in old:
            old.add(after)
    present = git(root, "ls-files", "--cached", "--others", "--exclude-standard")
    return sorted(path for path in set(present) - old if os.path.isfile(os.path.join(root, path)))


def changed_since(root, commit, files):
    changed = git(root, "diff", "--name-only", commit) + git(root, "ls-files", "--others", "--exclude-standard")
    return sorted(set(files) & set(changed))


def needs_everything(root, base):
    return not base or git(root, "diff", "--name-only", "-G^[^#]", base, ".clang-tidy")


@functools.cache
def includes(root, path):
    with contextlib.suppress(FileNotFoundError), open(os.path.join(root, path)) as file:  # or it is generated
        return re.findall(r'^#\s*include "(.*)"', file.read(), re.MULTILINE)
    return []


def with_includes(root, path):
    found = [path]
    for each in found:
        found += set(includes(root, each)) - set(found)
    return set(found)


def to_check(root, base, files):
    """The C files that have changed, or that include a changed one of `files`, also indirectly. A header that none of
    them includes is checked by itself."""
    changed = set(files if needs_everything(root, base) else changed_since(root, base, files))
    sources = {path: with_includes(root, path) for path in files if path.endswith(".c")}
    alone = changed.difference(*sources.values())
    return ([path for path, texts in sources.items() if texts & changed]
            + [path for path in sorted(alone) if path.endswith(".h")])


def to_analyze(root, base, files):
    """The C files whose code or whose own header has changed. A new name or a new include is no such change."""
    if needs_everything(root, base):
        return files
    changed = git(root, "diff", "--name-only", "--find-renames", "-G^([^#]|#[^i]|#if)", base)
    changed += git(root, "ls-files", "--others", "--exclude-standard")
    return [path for path in files if path in changed or path.removesuffix("c") + "h" in changed]


def write_database(build, folder):
    """Keeps the first command of each file. Tests compile many files again, and clang-tidy would repeat its work."""
    with open(f"{build}/compile_commands.json") as source, open(f"{folder}/compile_commands.json", "w") as target:
        first = {os.path.normpath(os.path.join(build, entry["file"])): entry for entry in reversed(json.load(source))}
        for entry in first.values():  # clang refuses these options of GCC
            entry["command"] = re.sub(r" -mmem\w+-strategy=\S+", "", entry["command"])
        json.dump(list(first.values()), target)


def script_commands(files):
    """ESLint for JavaScript, and type checks for JavaScript and Python outside tests/."""
    scripts = [path for path in files if path.endswith((".js", ".mjs"))]
    sources = [path for path in files if not path.startswith("tests/")]
    checks = [(ESLINT, scripts), (TSC, [path for path in sources if path in scripts])]
    # One run for each file, because mypy refuses two scripts with the same name.
    checks += [(MYPY, [path]) for path in sources if path.endswith(".py")]
    return [[*command, *paths] for command, paths in checks if paths]


def without_imported(output, command):
    """tsc also checks imported files. This removes their errors, each with its indented lines."""
    return re.sub(r"^(\S.*?)\(\d+,\d+\): error TS.*\n(?: .*\n)*",
                  lambda error: error[0] if error[1] in command else "", output, flags=re.MULTILINE)


def run(root, command):
    """Returns what the command prints, or None if it has found nothing."""
    try:
        result = subprocess.run(command, cwd=root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                env=os.environ | MODULES)
    except FileNotFoundError:
        return f"{command[0]} is not installed: sh deploy/packages.sh lint installs it"
    if command[0] == "tsc" and result.stdout:
        result.stdout = without_imported(result.stdout, command)
        if not result.stdout:
            return None
    shown = " ".join(word for word in command if not word.startswith("--header-filter"))
    return f"{shown}\n{result.stdout}" if result.returncode else None


def main():
    root, build = map(os.path.abspath, sys.argv[1:3])
    files = new_files(root)
    headers = "|".join(re.escape(path) for path in files if path.endswith(".h"))
    base = sys.argv[3] if sys.argv[3:] else os.environ.get("CONURE_BASE")
    sources = to_check(root, base, files)
    if sys.argv[3:]:
        files = changed_since(root, base, files)
    database = tempfile.TemporaryDirectory(prefix="conure-lint-")
    write_database(build, database.name)
    # The analyzer ignores -Werror, and a file must get the same result without it.
    tidy = ["clang-tidy-22", "--quiet", "--extra-arg=-Wno-error", "-p", database.name,
            f"--header-filter=/({headers or 'none'})$"]
    analyzed = to_analyze(root, base, sources)
    commands = [[*tidy, path] for path in analyzed]
    commands += [[*tidy, "--checks=-clang-analyzer-*", path] for path in sources if path not in analyzed]
    python = [path for path in files if path.endswith(".py")]
    if python:
        commands.append(["flake8", *python])
    commands += script_commands([path for path in new_files(root, UNTYPED) if path in files])
    with database, concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        found = [output for output in pool.map(lambda command: run(root, command), commands) if output]
    print(*found, sep="\n")
    print(f"{len(files)} new files, {len(sources)} for clang-tidy, {len(analyzed)} analyzed, {len(commands)} commands, "
          f"{len(found)} of them failed")
    sys.exit(1 if found else 0)


if __name__ == "__main__":
    main()

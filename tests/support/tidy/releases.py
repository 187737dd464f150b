#!/usr/bin/env python3
"""Compares the versions in the sources with deploy/CHANGELOG.md, which lists all releases.

usage: releases.py SOURCE_ROOT [--previous]

--previous prints the version and the commit of the last release with other messages, for tests that build it: from
0.1.1 one upgrades to 0.2.0 or 0.2.1.
"""

import json
import os
import re
import subprocess
import sys

HEADING = re.compile(r"^## (\S+) \((?:in preparation|\d{4}-\d\d-\d\d, ([0-9a-f]{7,40}))\), messages (\d+)$")
NUMBERS = {
    "README.md": re.compile(r"This is version ([\d.]+)"),
    "meson.build": re.compile(r"^  version: '([^']+)'", re.M),
    "deploy/helm/Chart.yaml": re.compile(r"^version: (\S+)\nappVersion: \1$|\Z", re.M),
    "deploy/clients/pyproject.toml": re.compile(r'^version = "(.*)"', re.M),
    "deploy/clients/package.json": re.compile(r'"version": "(.*)"'),
    "proto/hello.h": re.compile(r"^#define MESSAGES_VERSION (\d+)u$", re.M),
}


def read(root, path):
    with open(os.path.join(root, path)) as file:
        return file.read()


def releases(root):
    """The version, commit and message number of each heading; the commit is None before the release."""
    for line in read(root, "deploy/CHANGELOG.md").splitlines():
        if line.startswith("## "):
            match = HEADING.match(line)
            if not match:
                sys.exit(f'deploy/CHANGELOG.md: "{line}" must look like "## 0.1.0 (2026-12-17, f686948), messages 4"')
            yield match.group(1), match.group(2), int(match.group(3))


def programs_differ(root, commit):
    """Whether the programs were changed since the commit. Unknown, and therefore false, if this is not a complete clone,
    or git is not installed."""
    command = ["git", "-C", root, "diff", "--quiet", commit, "--", "*.c", "*.h", ":!tests"]
    try:
        return subprocess.run(command, stderr=subprocess.DEVNULL, check=False).returncode == 1
    except FileNotFoundError:
        return False


def problems(root):
    (version, commit, messages), *older = releases(root)
    if commit and programs_differ(root, commit):
        yield f"deploy/CHANGELOG.md: the programs have changed since {version}, so begin the next section"
    expected = dict.fromkeys(NUMBERS, version) | {"proto/hello.h": str(messages)}
    for path, pattern in NUMBERS.items():
        found = pattern.search(read(root, path)).group(1)
        if found != expected[path]:
            yield f"{path}: has {found}, but deploy/CHANGELOG.md {expected[path]}"
    if json.loads(read(root, "httpd/api/openapi.json"))["info"]["version"] != version:
        yield f"httpd/api/openapi.json: the version must be {version}"
    for older_version, commit, number in older:
        # 0.1.1 only corrects 0.1.0.
        messages -= older_version.rsplit(".", 1)[0] != version.rsplit(".", 1)[0]
        version = older_version
        if not commit:
            yield f"deploy/CHANGELOG.md: {version} needs a date and a commit"
        if number != messages:
            yield f"deploy/CHANGELOG.md: {version} must have messages {messages}, according to the release after it"


def main():
    root = sys.argv[1]
    if "--previous" in sys.argv:
        (_, _, messages), *older = releases(root)
        print(*next((version, commit) for version, commit, number in older if number != messages))
        return
    found = list(problems(root))
    print(*found, sep="\n")
    sys.exit(1 if found else 0)


main()

#!/usr/bin/env python3
"""Checks that no Python file changes the search path for modules, and that support/lib imports no tests.

usage: imports.py SOURCE_ROOT
"""
import pathlib
import re
import sys


def violations(tests):
    folders = {path.name for path in tests.iterdir() if path.is_dir()} - {"support"}
    for path in sorted(tests.rglob("*.py")):
        for number, line in enumerate(path.read_text().splitlines(), 1):
            imported = re.match(r"\s*(?:from|import) (\w+)", line)
            if re.search(r"\bsys\.path\b|^from sys import .*\bpath\b|\bsite\.addsitedir\b", line):
                yield f"{path}:{number}: import from the folder tests, as in `from support.lib.node import Node`"
            elif path.parent == tests / "support/lib" and imported and imported[1] in folders:
                yield f"{path}:{number}: tests/support/lib must not import tests/{imported[1]}"


sys.exit("\n".join(violations(pathlib.Path(sys.argv[1], "tests"))) or None)

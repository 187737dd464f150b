#!/usr/bin/python3
"""Types the commands of the tutorial into one shell, and compares its excerpts with the example programs.

usage: application.py BUILD DOCUMENT

Unlike in examples.py, programs print in the background. So each command must succeed, and the test then waits until
the lines below it have appeared, in any order.
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import textwrap

from support.lib.timing import PATIENCE_S, wait_for
from system.docs import examples


def check_excerpts(document):
    sources = "".join(path.read_text() for path in document.parent.glob("examples/*.py"))
    for excerpt in re.findall(r"```python\n(.*?)```", document.read_text(), re.S):
        assert textwrap.indent(excerpt, "    ") in sources, f"no example contains:\n{excerpt}"


def type_command(shell, terminal, command, lines):
    before = len(terminal.read_text())
    print(f"$ {command}", flush=True)
    print(f"{{ {command}\n}} < /dev/null >&2; echo $?", file=shell.stdin, flush=True)
    try:
        assert shell.stdout.readline() == "0\n", "the command has failed"
        wait_for(f"it prints {lines}", lambda: all(line.strip() in terminal.read_text()[before:] for line in lines))
        assert "Traceback" not in terminal.read_text()
    finally:
        print(terminal.read_text()[before:], end="")


def main(build, document):
    if "CONURE_EXAMPLES" not in os.environ:
        check_excerpts(document)
        return examples.run_inside()
    folder = shutil.copytree(document.parent / "examples", pathlib.Path(os.environ["CONURE_EXAMPLES"], "examples"))
    terminal, path = folder / "terminal", f"{build}:{os.path.dirname(sys.executable)}:{os.environ['PATH']}"
    shell = subprocess.Popen(["bash"], cwd=folder, env=os.environ | {"HOME": str(folder), "PATH": path}, text=True,
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=terminal.open("a"))
    print(f'conure-repl() {{ command conure-repl --timeout={PATIENCE_S}s "$@"; }}', file=shell.stdin)
    for prompt, command, lines in examples.split(document):
        if prompt:
            type_command(shell, terminal, command, lines)
    return 0


if __name__ == "__main__":
    sys.exit(main(os.path.abspath(sys.argv[1]), pathlib.Path(sys.argv[2])) if len(sys.argv) == 3 else __doc__)

#!/usr/bin/python3
"""Follows the README and the five first pages of the manual, in the order of its index.

usage: first_hour.py BUILD

The commands after "$" and "admin$" go to one shell on the host admin, so each page meets the keys, ports, files and
variables that the earlier ones have left. The README's node runs throughout.
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import textwrap

from support.lib.timing import PATIENCE_S, wait_for
from system.docs import examples, hosts, links, procedures

TUTORIAL, UNDO = (links.INDEX.with_name(name) for name in ("application.md", "undo.md"))


class Terminal:
    def __init__(self, host):
        self.screen, self.begin = host.disk / "screen", 0
        self.shell = subprocess.Popen([*host.enter, "bash"], env=hosts.VARIABLES, text=True, umask=0o022,
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.screen.open("a"))
        self.type(f'cd; conure-repl() {{ command conure-repl --timeout={PATIENCE_S}s "$@"; }}')

    def type(self, command):
        """Returns the exit code."""
        self.begin = len(self.screen.read_text())
        print(f"{{ {command}\n}} < /dev/null >&2; echo $?", file=self.shell.stdin, flush=True)
        return int(self.shell.stdout.readline())

    def printed(self):
        return self.screen.read_text()[self.begin:]


def start_as_in_readme(host, build):
    """The home folder stands for the clone, after deploy/run.sh has built the programs."""
    clone = host.disk / "root"
    for folder in "deploy/docs/examples", "deploy/clients":
        shutil.copytree(folder, clone / folder)
    (clone / "build").mkdir()
    for program in filter(pathlib.Path.is_file, build.glob("conure-*")):
        shutil.copy(program, clone / "build")
    (log := clone / "node.log").touch()
    host.run(f"setsid build/conure-launch {' '.join(examples.node_flags(links.README))} 2> node.log &")
    line, = re.findall("the log says `(.*?)`", links.read(links.README))
    wait_for(line, lambda: line in log.read_text())


def check_in_background(terminal, command, lines):
    """The tutorial's programs print in the background, so the lines may appear later, and in any order."""
    try:
        assert terminal.type(command) == 0, "the command has failed"
        wait_for(f"it prints {lines}", lambda: all(line.strip() in terminal.printed() for line in lines))
        assert "Traceback" not in terminal.printed()
    finally:
        print(terminal.printed(), end="")


def follow(page, terminal, site):
    compare = examples.matches
    for prompt, command, lines in examples.split(page):
        expected = "".join(lines)
        if not prompt:
            compare = examples.comparison_of(lines)
            continue
        print(f"{page.name}: {prompt} {command}", flush=True)
        if page == TUTORIAL:
            check_in_background(terminal, command, lines)
        elif prompt in ("$", "admin$"):
            code = terminal.type(command)
            assert compare(expected, terminal.printed()) and (prompt == "$" or not code), terminal.printed()
        else:
            printed = site.type(prompt[:-1], command, lambda output: compare(expected, output))
            assert compare(expected, printed), printed


def check_that_undo_spares_production(terminal):
    """A reader returns to this page after a real mistake, with the shell pointing at production."""
    assert terminal.type("conure-repl wait 3 && conure-repl put eu/shop/db real") == 0
    assert terminal.type("conure-repl log --prefix") == 0
    changes = terminal.printed()
    assert "\tdelete\t" not in changes, changes
    for example in examples.split(UNDO):
        if example.prompt:
            terminal.type(example.command)
    terminal.type("conure-repl log --prefix")
    assert terminal.printed() == changes, terminal.printed()


def check_excerpts():
    sources = "".join(path.read_text() for path in TUTORIAL.parent.glob("examples/*.py"))
    for excerpt in re.findall(r"```python\n(.*?)```", TUTORIAL.read_text(), re.S):
        assert textwrap.indent(excerpt, "    ") in sources, f"no example contains:\n{excerpt}"


def main(build):
    if "CONURE_EXAMPLES" not in os.environ:
        return examples.run_inside()
    os.chdir(procedures.SOURCE)
    check_excerpts()
    pages = links.first_pages()
    assert len(pages) == 6, pages
    with procedures.Site(os.environ["CONURE_EXAMPLES"], build, None) as site:
        site.boot()
        start_as_in_readme(site.hosts["admin"], build)
        terminal = Terminal(site.hosts["admin"])
        for page in pages:
            follow(page, terminal, site)
        check_that_undo_spares_production(terminal)
    return 0


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]).absolute()) if len(sys.argv) == 2 else __doc__)

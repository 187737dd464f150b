#!/usr/bin/env python3
"""Checks that deploy/docs/shell.md is what the help of conure-repl yields, or writes it.

usage: shell_page.py BUILD [--write]

shell_page.txt contains the prose around the help: first the page's template, and then, after each line "== COMMAND",
the details that follow the help of that command.
"""
import collections
import difflib
import re
import subprocess
import sys
from pathlib import Path

PAGE = Path(__file__).resolve().parents[3] / "deploy/docs/shell.md"
TEMPLATE, *SECTIONS = re.split(r"\n== (\S+)\n", Path(__file__).with_suffix(".txt").read_text())
DETAILS = dict(zip(SECTIONS[::2], SECTIONS[1::2]))
CODE = re.compile(r"""(?<![\w-])((?:get )?--[a-z][a-z-]*|-x\b|\$?CONURE_\w+|'[^' ][^']*'|"[^"]*"|\\(?:xNN|.)|\*"""
                  r"""|(?:~|http:)/[\w./:]+)""")


def shell(*words):
    """The output, with each row of a table in one line."""
    text = subprocess.check_output([Path(sys.argv[1], "conure-repl").resolve(), *words], env={}, text=True)
    return re.sub(r"\n {3,}", " ", text)


def rows(text):
    found = [line.rsplit("  ", 1) for line in text.splitlines() if line.startswith("  ")]
    assert found, text
    return [(" ".join(name.split()), meaning) for name, meaning in found]


def markdown(text):
    return re.sub(r'`"([\w-][^"]*)"`', r"`\1`", CODE.sub(r"`\1`", text))


def table(title, pairs):
    return f"| {title} | meaning |\n|---|---|" + "".join(f"\n| `{name}` | {markdown(text)} |" for name, text in pairs)


def common_options(helps):
    """Of each option, the meaning that it has in most commands, if these are at least three."""
    counts = collections.Counter(option for _, *options in helps.values() for option in options)
    common = {}
    for (name, meaning), count in counts.most_common():
        if count > 2:
            common.setdefault(name, meaning)
    return sorted(common.items())


def describe(name, help_rows, aliases, common):
    (usage, meaning), *options = help_rows
    others = " or ".join(f"`{alias}`" for alias in re.findall(rf"(\w+) \({name}\)", aliases))
    summary = f"`{usage}`: {markdown(meaning)}." + (f" You can also type {others}." if others else "")
    own = [option for option in options if option not in common and not option[1].startswith("has no effect")]
    shared = ", ".join(f"`{option[0].split()[0]}`" for option in options if option in common)
    return "\n\n".join(filter(None, [f"### {name}", summary, DETAILS.get(name, "").strip(),
                                     own and table("option", own),
                                     shared and f"[Shared options](#shared-options): {shared}."]))


def generate():
    listing, notes = shell("help").split("\n\n")
    subjects = {subject: [usage.split()[0] for usage, _ in rows(lines)]
                for subject, lines in re.findall(r"^(\w.*):\n((?:  .*\n?)+)", listing, re.M)}
    helps = {name: rows(shell("help", name)) for names in subjects.values() for name in names}
    assert DETAILS.keys() <= helps.keys(), f"unknown commands: {DETAILS.keys() - helps.keys()}"
    common = common_options(helps)
    index, sections = ["| subject | commands |\n|---|---|"], []
    for subject, names in subjects.items():
        index.append(f"| {subject} | {', '.join(f'[`{name}`](#{name})' for name in names)} |")
        sections += [f"## {subject.capitalize()}", *(describe(name, helps[name], notes, common) for name in names)]
    of_commands = {option for _, *options in helps.values() for option, _ in options}
    general = [row for row in rows(shell("help", "options")) if row[0] not in of_commands]
    codes, scripts = " ".join(shell("--help").split("Exit codes:")[1].split()).split(". ", 1)
    return TEMPLATE.format(index="\n".join(index), common=table("option", common), commands="\n\n".join(sections),
                           options=table("option", general),
                           variables=table("variable", rows(shell("help", "variables"))),
                           quoting=markdown(notes.split("\nOptions")[0]), scripts=scripts,
                           codes=table("code", (code.split(" ", 1) for code in codes.split(", "))))


def main():
    text = generate()
    if sys.argv[2:] == ["--write"]:
        PAGE.write_text(text)
    if difference := "".join(difflib.unified_diff(PAGE.read_text().splitlines(True), text.splitlines(True))):
        sys.exit(f"{difference}\n{PAGE.name} is stale. To generate it, run: {sys.argv[0]} {sys.argv[1]} --write")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Checks that deploy/docs/shell.md is what the help of conure-repl yields, or writes it.

usage: shell_page.py BUILD [--write]
"""
import collections
import difflib
import re
import subprocess
import sys
from pathlib import Path

PAGE = Path(__file__).resolve().parents[3] / "deploy/docs/shell.md"
TEMPLATE = """# Shell reference

<!-- Generated from the shell's help by tests/system/docs/shell_page.py. Do not edit it. -->

`conure-repl COMMAND` runs one command. Without a command, the shell is interactive on a terminal, where Tab completes
and lists commands, options and keys. Otherwise it runs a script from standard input, with one command in each line.
On a terminal, `status` ends with a summary, and `help` fits on one screen; `help commands` shows everything.
[The tour](tour.md) has examples, and [`man conure-repl`](../man/conure-repl.1) has the detailed rules of each command.

{index}

All commands share the [general options](#general-options), [variables](#environment-variables),
[quoting rules](#quoting) and [exit codes](#exit-codes). Many take these options:

{common}

{commands}

## General options

Options may precede or follow a command. Put `--` before a key or value that looks like an option.

{options}

## Environment variables

Options override variables, which override the settings file. The file's CA and token apply only to the servers that
it lists, so for another `--server`, such as a load balancer, give them as options.

{variables}

## Quoting

These rules apply at the prompt and in scripts. Operands on the command line are used unchanged unless `-e` is given.

{quoting}

## Exit codes

{codes}

{scripts} `lock`, `elect`, `env` and `pull` pass on the exit code
of the program that they run.
"""
CODE = re.compile(r"""(?<![\w-])((?:get |pull )?--[a-z][a-z-]*|-x\b|\$?CONURE_\w+|'[^' ][^']*'|"[^"]*"|\\(?:xNN|.)|\*"""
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
    return re.sub(r'`"(\w[^"]*)"`', r"`\1`", CODE.sub(r"`\1`", text))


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
    text = f"### {name}\n\n`{usage}`: {markdown(meaning)}." + (f" You can also type {others}." if others else "")
    if shared := [f"`{option[0].split()[0]}`" for option in options if option in common]:
        text += f" It takes {', '.join(shared)}."
    own = [option for option in options if option not in common and not option[1].startswith("has no effect")]
    return text + ("\n\n" + table("option", own) if own else "")


def generate():
    listing, notes = shell("help").split("\n\n")
    subjects = {subject: [usage.split()[0] for usage, _ in rows(lines)]
                for subject, lines in re.findall(r"^(\w.*):\n((?:  .*\n?)+)", listing, re.M)}
    helps = {name: rows(shell("help", name)) for names in subjects.values() for name in names}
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

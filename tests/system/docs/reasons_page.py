#!/usr/bin/env python3
"""Checks that deploy/docs/reasons.md has every reason code, or writes it.

usage: reasons_page.py [--write]

The codes come from reasons.def, their conditions from conditions.def, and the section to read from the doctor's advice.
reasons_page.txt has what only the manual says. It is the page, with two lines in place of each row:

    @CODE what it means
      => what to do

A remedy without a link gets the doctor's section, unless that is the general one for new nodes.
"""
import collections
import difflib
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "deploy/docs/reasons.md"
TEMPLATE = Path(__file__).with_suffix(".txt")
ENTRY = r"@(\w+) (.+)\n  => (.+)\n"
GENERAL = "troubleshooting.md#a-new-node-is-not-ready"


def find(pattern, *paths):
    found = [match for path in paths for match in re.findall(pattern, path.read_text(), re.M)]
    assert found, f"{pattern} matches nothing in {paths}"
    return found


def sections_by_code():
    doctor = ROOT / "deploy/admin/doctor"
    macros = dict(find(r'^#define (\w+) "(.*)"$', doctor / "readiness.c", *doctor.glob("*.h")))
    sections = {advice: literal or macros[macro]
                for advice, literal, macro in find(r'\bfor_(\w+) = {(?:"(.*?)"|(\w+))', doctor / "readiness.c")}
    reasons = find(r"^REASON\((\w+),\s*(\w+),", ROOT / "proto/contracts/reasons.def")
    return {code: sections[advice] for code, advice in reasons}


def conditions_by_code():
    """`diverting` is left out, because a node reports the code of its cause."""
    conditions = collections.defaultdict(list)
    for name, code in find(r"^CONDITION\(\d+,\s*(\w+),[^,]+,[^,]+,\s*(\w+),", ROOT / "proto/status/conditions.def"):
        if name != "diverting":
            conditions[code].append(name)
    return conditions


def link(section):
    title = section.split("#")[-1].removesuffix(".md").replace("-", " ").capitalize()
    return f"[{title}]({section})"


def generate():
    template, sections, conditions = TEMPLATE.read_text(), sections_by_code(), conditions_by_code()
    explained = collections.Counter(code for code, _, _ in re.findall(ENTRY, template))
    if wrong := [code for code in sorted({*explained, *sections}) if explained[code] != 1 or code not in sections]:
        sys.exit(f"{TEMPLATE} must explain each code of reasons.def once, and no other: {', '.join(wrong)}")

    def row(code, meaning, remedy):
        if conditions[code] not in ([], [code]):
            meaning += f" Related conditions: {', '.join(f'`{name}`' for name in conditions[code])}."
        if "](" not in remedy and sections[code] != GENERAL:
            remedy += f" See {link(sections[code])}."
        return f"| `{code}` | {meaning} | {remedy} |\n"

    def table(entries):
        rows = (row(*entry) for entry in re.findall(ENTRY, entries[0]))
        return "| code | meaning | what to do |\n|---|---|---|\n" + "".join(rows)

    return re.sub(f"(?:{ENTRY})+", table, template)


def main():
    text = generate()
    if sys.argv[1:] == ["--write"]:
        PAGE.write_text(text)
    if difference := "".join(difflib.unified_diff(PAGE.read_text().splitlines(True), text.splitlines(True))):
        sys.exit(f"{difference}\n{PAGE.name} is stale. To generate it, run: {sys.argv[0]} --write")


if __name__ == "__main__":
    main()

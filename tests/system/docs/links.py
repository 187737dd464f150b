#!/usr/bin/env python3
"""Checks the links of all Markdown pages, and the size of the README.

usage: links.py SOURCE_ROOT
       links.py --installed FOLDER   checks the pages of an installation, or of an unpacked package

- Each relative link leads to a file, and its anchor to a heading.
- So does each page of the manual that a program, an alert or a man page names.
- The manual's index links to each of its other pages, and a test runs its examples.
- A search for each of TERMS finds a page to which the index links.
"""

import functools
import os
import re
import sys
from pathlib import Path

README_LINES_MAX = 90
README, INDEX = Path("README.md"), Path("deploy/docs/README.md")
RUNNERS = ("tests/system/docs/meson.build", "tests/system/docs/incidents.py", "tests/release/containers/undo_steps.py",
           "tests/release/containers/kubeadm_steps.py")
TERMS = ("quorum loss", "point-in-time recovery", "mTLS", "compare-and-swap", "memory sizing",
         "differences from etcd", "p99")


def files(*suffixes):
    for folder, below, names in os.walk("."):
        below[:] = [name for name in below if name == ".github" or not name.startswith((".", "build", "data", "node_"))]
        yield from (Path(folder, name) for name in sorted(names) if name.endswith(suffixes))


@functools.cache
def read(path):
    return Path(path).read_text(encoding="utf-8")


def prose(page):
    return re.sub(r"^ *```.*?^ *```", "", read(page), flags=re.M | re.S)


def anchors(page):
    headings = re.findall(r"^#+ (.*)", prose(page), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def links(page):
    return re.findall(r"\]\((?!https?:)([^)\s]+)\)", prose(page))


def check_link(source, folder, link):
    name, _, anchor = link.partition("#")
    target = Path(folder, name) if name else source
    if not target.exists():
        yield f"{source}: {link}: no such file"
    elif anchor and anchor not in anchors(target):
        yield f"{source}: {link}: no such heading"


def check_links():
    for page in files(".md"):
        for link in links(page):
            yield from check_link(page, page.parent, link)


def first_pages():
    """In the order in which the index recommends them."""
    return [README, *(INDEX.with_name(name) for name in re.findall(r"^\d\. .*\((.*)\)", read(INDEX), re.M))]


def parts_with_examples(page):
    pieces = ["main", *re.split(r"^<!-- part: (\S+) -->$", read(page), flags=re.M)]
    return {name for name, text in zip(pieces[::2], pieces[1::2]) if "```console" in text}


def check_examples():
    """A part must be named by a test, or by an event of its own page."""
    tests = "".join(map(read, RUNNERS))
    for page in files(".md"):
        for part in parts_with_examples(page):
            names = [rf"follow {page.name} {part} -->", rf"[\"']{part}[\"']"]
            if part == "main":
                names = [rf"'{page.stem}': \['main'", rf"[/']{page.name}(?:'\]|\")"]
            is_run = re.search("|".join(names), tests + read(page)) or (part == "main" and page in first_pages())
            if not is_run or (page != README and page.parent != INDEX.parent):
                yield f"{page}: tests/system/docs/meson.build does not run the examples of the part {part}"


def check_programs():
    for source in files(".c", ".h", ".js", ".yml", ".1", ".5", ".8"):
        # The doctor's strings lack the folder.
        for link in re.findall(r'(?:deploy/docs/|")([a-z-]+\.md\b(?:#[\w-]+)?)', read(source)):
            yield from check_link(source, "deploy/docs", link)
        for heading in re.findall(r'finding_problem\(\s*doctor,\s*"([^".]+)"', read(source)):
            yield f"{source}: '{heading}' is not a page of deploy/docs"


def check_readme():
    if (lines := read(README).count("\n")) > README_LINES_MAX:
        yield f"{README}: {lines} lines, but at most {README_LINES_MAX} are allowed"
    linked = {INDEX.parent / link.partition("#")[0] for link in links(INDEX)}
    for page in Path().glob("deploy/docs/*.md"):
        if page not in linked | {INDEX}:
            yield f"{INDEX}: no link to {page}"
    for term in TERMS:
        if not any(term in read(page) for page in linked if page.exists()):
            yield f"{INDEX}: no linked page contains '{term}'"


def main():
    if sys.argv[1] == "--installed":
        manual, = Path(sys.argv[2]).glob("**/share/doc/conuredb")
        os.chdir(manual)
        errors = [*check_links(), *check_readme()]
    else:
        os.chdir(sys.argv[1])
        errors = [*check_links(), *check_examples(), *check_programs(), *check_readme()]
    print("\n".join(errors) or "All links and sizes are valid.")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())

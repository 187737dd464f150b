#!/usr/bin/env python3
"""Run by `meson install`: in the installed manual, turns each link to a file that is not installed into text.

usage: manual_links.py FOLDER, relative to the prefix

The manual links to pages for contributors, which link to the sources, so installing them would only move the dead
links. A picture is left alone: it must be installed, and tests/system/docs/installed.sh reports one that is not.
"""
import os
import re
import sys
from pathlib import Path

CODE_OR_LINK = re.compile(r"^ *```.*?^ *```|(?<!!)\[(?P<text>[^][]+)\]\((?!https?:)(?P<path>[^)#\s]+)[^)\s]*\)",
                          re.M | re.S)


def rewrite(page: Path, manual: Path) -> None:
    def replace(found: "re.Match[str]") -> str:
        if not found["path"]:
            return found[0]
        target = Path(os.path.normpath(page.parent / found["path"]))
        if target.exists():
            return found[0]
        if target.parent.name == "man":  # it is installed, but where man looks for it
            return found["text"]
        return f"{found['text']} (`{os.path.relpath(target, manual)}` in the source tree)"

    page.write_text(CODE_OR_LINK.sub(replace, page.read_text(encoding="utf-8")), encoding="utf-8")


def main() -> None:
    manual = Path(os.environ["MESON_INSTALL_DESTDIR_PREFIX"], sys.argv[1])
    for page in manual.rglob("*.md"):
        rewrite(page, manual)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Checks the tables that describe a file or message format, in the comments of headers and in README.md files.

usage: format_tables.py SOURCE_ROOT

README.md in this folder defines how a table looks. The rows must be consistent, the headers in REQUIRED must have a table,
and the code must read and write each number at the offset and with the size that a row gives. A table in a README.md must
be a copy of one in a header.
"""

import os
import re
import sys

# A header with a format, and the other files besides its own .c that read or write it.
REQUIRED = {
    "common/bus/frame.h": [],
    "raftd/disk/hard_state.h": [],
    "raftd/disk/membership.h": [],
    "raftd/disk/record.h": [],
    "raftd/disk/segment.h": [],
    "raftd/disk/state_file.h": [],
    "storaged/history/change_block.h": [],
    "storaged/tree/page.h": ["storaged/tree/meta.c", "storaged/tree/node.c", "storaged/tree/record.h", "storaged/tree/record.c"],
}
HEADER_LINE = re.compile(r"^(?: \*)? *OFFSET +SIZE +FIELD$")
ROW = re.compile(r"^(?: \*)? *(\d+|-) +(\d+|-) +(\S.*)$")
CONTINUATION = re.compile(r"^(?: \*)? {8,}(\S.*)$")
ACCESS = re.compile(r"wire_(?:load|store)_u(8|16|32|64)\(\w+(?: \+ (\w+))?[,)]")


def tables_of(text):
    """Each table as its first line number and its rows (offset, size, field); None stands for '-'."""
    tables, lines = [], text.splitlines()
    for start, line in enumerate(lines):
        if not HEADER_LINE.match(line):
            continue
        rows = []
        for line in lines[start + 1:]:
            line = line.removesuffix(" */")
            row, continuation = ROW.match(line), CONTINUATION.match(line)
            if row:
                rows.append([*(None if number == "-" else int(number) for number in row.groups()[:2]), row.group(3)])
            elif continuation and rows:
                rows[-1][2] += " " + continuation.group(1)
            else:
                break
        tables.append((start + 1, rows))
    return tables


def errors_of_rows(rows):
    if not rows:
        return ["the table has no rows"]
    errors, expected = [], rows[0][0]
    if expected is None:
        errors.append("the first row needs an offset")
    for offset, size, field in rows:
        if offset is not None and offset != expected:
            errors.append(f"'{field}' has offset {offset}, but the row before it ends at {expected or 'no fixed offset'}")
        expected = None if offset is None or size is None else offset + size
    return errors


def errors_of_code(root, sources, tables):
    """Reads and writes of numbers at an offset and with a size that no row has."""
    known = {(offset, size) for _, rows in tables for offset, size, _ in rows}
    errors = []
    for source in sources:
        with open(os.path.join(root, source)) as file:
            text = file.read()
        for match in ACCESS.finditer(text):
            size, offset = int(match.group(1)) // 8, match.group(2) or "0"
            constant = re.search(rf"\b{offset}\s*=?\s*(\d+)u?\b", text)
            if not offset.isdigit() and offset.isupper() and constant:
                offset = constant.group(1)
            if offset.isdigit() and (int(offset), size) not in known:
                line = text.count("\n", 0, match.start()) + 1
                errors.append(f"{source}:{line}: no table has a field of {size} bytes at offset {offset}")
    return errors


def main():
    root = sys.argv[1]
    errors, found, copies = [], {}, []
    for folder, below, names in os.walk(root):
        below[:] = sorted(name for name in below if not name.startswith(("build", ".")))
        for path in (os.path.relpath(os.path.join(folder, name), root) for name in sorted(names)):
            if not path.endswith((".h", "README.md")) or path.startswith("tests/support/tidy/"):
                continue
            with open(os.path.join(root, path)) as file:
                tables = tables_of(file.read())
            if path.endswith(".h") and tables:
                found[path] = tables
            copies += [(path, line, rows) for line, rows in tables if path.endswith(".md")]
            errors += [f"{path}:{line}: {error}" for line, rows in tables for error in errors_of_rows(rows)]
    originals = [rows for tables in found.values() for _, rows in tables]
    errors += [f"{path}:{line}: no header has this table" for path, line, rows in copies if rows not in originals]
    for header, sources in REQUIRED.items():
        if header not in found:
            errors.append(f"{header}: the table OFFSET SIZE FIELD is missing")
            continue
        own = header.removesuffix(".h") + ".c"
        sources = [source for source in [own, *sources] if os.path.exists(os.path.join(root, source))]
        errors += errors_of_code(root, sources, found[header])
    print("\n".join(errors) or f"{len(originals)} tables are consistent.")
    sys.exit(1 if errors else 0)


main()

#!/usr/bin/env python3
"""Checks that the copies of the client files equal their sources.

usage: copies.py SOURCE_ROOT

They are no symbolic links, because users copy the folder of the examples, or download one file of it.
"""
import pathlib
import sys

SOURCES, COPIES = "deploy/clients", "deploy/docs/examples"
root = pathlib.Path(sys.argv[1])
for name in "conuredb.py", "conuredb.ts":
    if (root / SOURCES / name).read_bytes() != (root / COPIES / name).read_bytes():
        sys.exit(f"{COPIES}/{name} differs from its source. Change only the source, and then run:\n"
                 f"cp {SOURCES}/{name} {COPIES}/")

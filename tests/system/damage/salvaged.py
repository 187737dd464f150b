"""Runs restore --salvage, and reads its result."""
import json
import re
import zlib

from support.lib.node import check_store, output_of

NAME = r'("(?:[^"\\]|\\.)*")'
RANGE = re.compile(rf"(lost|uncertain): (?:all keys|key {NAME}|keys(?: from {NAME})?(?: before {NAME})?)")


def fingerprint(folder):
    return {path: (path.lstat().st_mtime_ns, path.is_file() and zlib.crc32(path.read_bytes()))
            for path in folder.rglob("*")}


def begin_after_restore(node):
    """Otherwise the log has every write, and a salvage needs no page."""
    dump = node.folder / "empty.ndjson"
    dump.write_text('{"key":"first","value":"v","revision":1}\n{"count":1,"revision":1}\n')
    node.restore(dump)


def values_in(lines):
    return {each["key"]: each["value"] for each in map(json.loads, lines.splitlines()) if "key" in each}


class Salvaged:
    """Creates the data of `node`, which has none, from the folder `source`."""

    def __init__(self, node, source):
        before = fingerprint(source)
        node.restore(source, "--salvage")
        assert fingerprint(source) == before, "the source has changed"
        store = node.data / "store/conure.db"
        check_store(node.build, store)
        self.values = values_in(output_of(f"{node.build}/conure-storaged", "--dump", store))
        self.report, self.ranges = (node.data / "store/salvaged.txt").read_text(), []
        for line in re.findall("(?m)^(?:lost|uncertain):.*", self.report):
            label, *names = RANGE.fullmatch(line).groups('""')
            key, start, end = map(json.loads, names)
            self.ranges.append((label, key or start, key + "\0" if key else end))

    def labels(self, key):
        return {label for label, start, end in self.ranges if start <= key and (not end or key < end)}

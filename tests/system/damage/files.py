"""Finds the pages of conure.db and the records of the log, and damages them as a disk does."""
import mmap
import os
import re
import struct

PAGE = 4096
BRANCH, LEAF = 2, 3
ROOTS = {"keys": 48, "system": 4048, "history": 4068}  # offsets in the meta page (storaged/tree/README.md)
STATE_HASH, FREE_MAP = 96, 112


def store_of(node):
    return node.data / "store/conure.db"


def segments_of(node):
    return sorted(node.data.glob("raft/" + "[0-9]" * 20 + ".log"))


def read_from_disk(path):
    """Without the page cache, so that the test does not load pages for the node."""
    fd = os.open(path, os.O_RDONLY | os.O_DIRECT)
    try:
        with mmap.mmap(-1, os.fstat(fd).st_size) as memory:
            return memory[:os.preadv(fd, [memory], 0)]
    finally:
        os.close(fd)


def write_to_disk(path, number, content):
    """O_DIRECT also drops the cached page, as memory pressure does sooner or later."""
    fd = os.open(path, os.O_WRONLY | os.O_DIRECT)
    try:
        with mmap.mmap(-1, PAGE) as memory:
            memory[:] = content
            os.pwrite(fd, memory, number * PAGE)
    finally:
        os.close(fd)


def page_of(data, number):
    return data[number * PAGE:(number + 1) * PAGE]


def flipped(page, bit):
    changed = bytearray(page)
    changed[bit // 8] ^= 1 << bit % 8
    return bytes(changed)


def with_checksum(page):
    """The page with the CRC-32C of its content, so that a change is not noticed."""
    crc = 0xffffffff
    for byte in page[4:]:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (crc & 1) * 0x82f63b78
    return struct.pack("<I", crc ^ 0xffffffff) + page[4:]


def flip_text(path, text):
    """Changes one bit of each occurrence. Returns how many there were."""
    data, count = read_from_disk(path), 0
    for number in range(len(data) // PAGE):
        page = page_of(data, number)
        if text in page:
            write_to_disk(path, number, page.replace(text, flipped(text, 0)))
            count += page.count(text)
    return count


def number_at(page, offset, form="Q"):
    return struct.unpack_from("<" + form, page, offset)[0]


def walk(data, number, tree, found):
    page = page_of(data, number)
    records = [number_at(page, 32 + 6 * slot, "H") for slot in range(number_at(page, 6, "H"))]
    assert page[4] in (BRANCH, LEAF) and number_at(page, 8) == number, f"page {number} is damaged"
    found.setdefault("branch" if page[4] == BRANCH and tree == "keys" else tree, []).append(number)
    for at in records:
        if page[4] == BRANCH:
            walk(data, number_at(page, at), tree, found)
        elif number_at(page, at, "H") & 0x8000:
            end = at + 12 + (number_at(page, at, "H") & 0x1fff) + number_at(page, at + 2, "H")
            first, length = number_at(page, end - 28), number_at(page, end - 4, "I")
            found.setdefault("value" if tree == "keys" else tree, []).extend(range(first, first + length // PAGE))


def pages_by_kind(data):
    """The numbers of the pages that the last commit reaches."""
    newest = max(0, 1, key=lambda number: number_at(page_of(data, number), 16))
    meta, found = page_of(data, newest), {"meta": [newest]}
    for tree, offset in ROOTS.items():
        if number_at(meta, offset):
            walk(data, number_at(meta, offset), tree, found)
    if number_at(meta, FREE_MAP):
        found["free map"] = [number_at(meta, FREE_MAP)]
    return found


def flip_state_hash(node):
    """Of a stopped node, as if a bug had changed its data. The hash is a sum, so later writes keep only a
    change of the highest bit."""
    data = read_from_disk(store_of(node))
    number, = pages_by_kind(data)["meta"]
    write_to_disk(store_of(node), number, with_checksum(flipped(page_of(data, number), 8 * STATE_HASH + 127)))


def offsets_of_records(data):
    """Those of a segment (raftd/disk/README.md), and the end of the last one."""
    offsets, index = [64], number_at(data, 16)
    while offsets[-1] + 40 <= len(data) and number_at(data, offsets[-1] + 16) == index:
        offsets.append(offsets[-1] + (40 + number_at(data, offsets[-1], "I") + 7) // 8 * 8)
        index += 1
    return offsets


def pages_of_records(data):
    return list(range((offsets_of_records(data)[-1] - 1) // PAGE + 1))


def overwrite(path, offset, content):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(content)


def lose_last_record(path):
    """Leaves a segment as it was before that write."""
    start, end = offsets_of_records(path.read_bytes())[-2:]
    overwrite(path, start, bytes(end - start))


def crashes_of(nodes):
    """The launcher restarts a daemon, so only the log shows that damage has crashed it."""
    return [line for node in nodes for line in node.output().splitlines()
            if re.search(r"Sanitizer|runtime error|Assertion|child_restart.*signal| #\d+ 0x", line)]

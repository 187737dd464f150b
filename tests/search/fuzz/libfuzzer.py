#!/usr/bin/env python3
"""Runs a libFuzzer target for a minute from a new seed, or from CONURE_TEST_SEED.

usage: libfuzzer.py PROGRAM [FLAG...]

The corpus in PROGRAM.corpus/ grows with each run. A failing input is kept as PROGRAM-crash-HASH.
"""

import os
import random
import sys
from pathlib import Path

ETCD_MESSAGES = [
    b"\0\x0a\x01a\x12\x01b\x18\x01",
    b'\1{"key":"YQ==","range_end":"Yg==","limit":"1","ID":1,"name":"\\u00e4"}',
    b'\1{"compare":[{"key":"YQ==","target":"MOD"}],"success":[{"request_put":{"key":"YQ==","prev_kv":true}}]}',
]
# Syntax that random bytes hardly ever have. The first byte selects the parser or the message.
SAMPLES = {
    "http": [
        b'\0PUT /kv/a%20b?ttl=5 HTTP/1.1\r\nHost: a\r\nIf-Match: "7"\r\nContent-Length: 1\r\n\r\n',
        b"\0POST /txn HTTP/1.1\r\nHost: a:80\r\nOrigin: http://a\r\nTransfer-Encoding: chunked\r\n\r\n",
        b"\1/kv?prefix=a%2F&limit=10&after=a",
        b"\1/kv?start=a&end=b&at=2026-01-02T03:04:05Z",
        b'\2{"if":[{"key":"a","revision":1}],"then":[{"put":{"key":"a","value":"b"}}]}',
        b'\2{"if":[{"key":"a","exists":true}],"then":[{"delete":{"key":"b"}}],"else":[{"get":{"key":"a"}}]}',
        b'\3{"ID":"node2","RaftAddr":"127.0.0.1:7002"}',
        b"\x043;a=b\r\nabc\r\n0\r\nName: value\r\n\r\n",
    ],
    "import": [
        b'{"a": {"b": [1.10, null, "\\ud83d\\ude00"]}, "c": {}}',
        b"a: &a {x: !!str 1}\nb:\n  <<: [*a]\n  c: |\n    text\n---\n",
        b"export A='x' # c\nB=\"${A}\\n\"\nC=y\n",
        b"! c\na\\ b = \\u00e9\\\n  x\nc:\xe9\n",
    ],
    "etcd": [bytes([first]) + message for first in range(256) for message in ETCD_MESSAGES],
}


def first_inputs(target: str) -> list[bytes]:
    """The samples, the inputs that once found a bug, and small and large numbers after each first byte."""
    chance = random.Random(1)
    found = [path.read_bytes() for path in sorted(Path(__file__).parent.glob(f"found/{target}-*"))]
    numbers = [bytes([first, *chance.choices(range(below), k=chance.choice([8, 40, 200]))])
               for first in range(256) for below in (2, 256)]
    return SAMPLES.get(target, []) + found + numbers


def main() -> None:
    program = Path(sys.argv[1]).resolve()  # some targets change their working directory
    corpus = program.with_suffix(".corpus")
    corpus.mkdir(exist_ok=True)
    for number, data in enumerate(first_inputs(program.name.removeprefix("fuzz_"))):
        (corpus / f"first-{number}").write_bytes(data)
    seed = os.environ.get("CONURE_TEST_SEED") or random.randrange(1, 1 << 31)
    print(f"CONURE_TEST_SEED={seed}; to repeat a failure: {program} FILE", flush=True)
    os.execv(program, [str(program), f"-seed={seed}", "-max_total_time=60", "-max_len=2000", "-len_control=0",
                       "-timeout=120", "-error_exitcode=1",  # meson takes the default, 77, for a skip
                       f"-artifact_prefix={program}-", *sys.argv[2:], str(corpus)])


if __name__ == "__main__":
    main()

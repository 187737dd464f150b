#!/usr/bin/env python3
"""Checks that the text which each mutant replaces still exists exactly once. Only the nightly tests build them."""
import pathlib
import re
import sys

from search.cluster.durability_mutants import DURABILITY_MUTANTS
from search.cluster.grpc_mutants import GRPC_MUTANTS
from search.cluster.lease_mutants import LEASE_MUTANTS
from search.cluster.member_mutants import MEMBER_MUTANTS
from search.cluster.misses import MISSES
from search.cluster.ownership_mutants import OWNERSHIP_MUTANTS
from search.cluster.request_mutants import REQUEST_MUTANTS
from search.cluster.reverted_fixes import REVERTED
from search.cluster.state_mutants import STATE_MUTANTS
from search.sim import mutants as raft
from search.sim.watch import mutants as watch

ROOT = pathlib.Path(__file__).resolve().parents[2]


def replaced_texts():
    """Yields the name of the mutant, the files in which it searches, and the text."""
    for name, _, patches in raft.MUTANTS:
        yield from ((name, raft.mutated_files(ROOT), text) for text, _ in patches)
    for file, mutants in watch.MUTANTS.items():
        yield from ((name, [f"httpd/{file}"], text) for name, text, _ in mutants)
    for name, *_, patches in (*REVERTED, *LEASE_MUTANTS, *DURABILITY_MUTANTS, *GRPC_MUTANTS, *OWNERSHIP_MUTANTS,
                              *MEMBER_MUTANTS, *REQUEST_MUTANTS, *MISSES, *STATE_MUTANTS):
        yield from ((name, [file], text) for file, text, _ in patches)


def problems():
    for name, files, text in replaced_texts():
        count = sum(len(re.findall(raft.pattern_of(text), (ROOT / file).read_text())) for file in files)
        if count != 1:
            yield f'the text of the mutant "{name}" exists {count} times instead of once: {text}'


if __name__ == "__main__":
    sys.exit("\n".join(problems()) or 0)

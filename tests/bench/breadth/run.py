#!/usr/bin/python3
"""Measures each feature at its usual size and at ten times that, beside its nearest peer. See ../README.md.

It prints a table, and fails if a result is wrong or if a cost grows more than 15 times for no known reason.
"""
import argparse
import contextlib
import pathlib
import re
import resource
import signal
import sys
import traceback
from collections.abc import Iterator

from bench.breadth import report
from bench.breadth.cases import GROUPS, Case, Group
from bench.breadth.report import Cost, Row, Samples
from bench.breadth.scene import Scene
from etcd_compat.programs import debian_etcd, install

FURTHER_ROUNDS = 4  # for a case that seems to grow too fast
CASE_S = 300  # only a hang takes longer


@contextlib.contextmanager
def time_limit() -> Iterator[None]:
    def expire(*_: object) -> None:
        raise RuntimeError(f"no result within {CASE_S} s")
    signal.signal(signal.SIGALRM, expire)
    signal.alarm(CASE_S)
    try:
        yield
    finally:
        signal.alarm(0)


class Stores:
    """The prepared stores of a group at one size. Cases share them until one case changes them."""

    def __init__(self, options: argparse.Namespace, group: Group, size: int) -> None:
        self.options, self.group, self.size = options, group, size
        self.scenes: dict[bool, Scene] = {}

    def scene(self, is_peer: bool) -> Scene:
        if is_peer not in self.scenes:
            scene = self.scenes[is_peer] = Scene(self.options, is_peer, self.size)
            for step in self.group.given:
                step(scene)
            scene.fields["now"] = scene.revision()
            scene.settle()
        return self.scenes[is_peer]

    def measure(self, case: Case, is_peer: bool) -> Cost:
        scene = self.scene(is_peer)
        output = (case.peer if is_peer else case.ours)(scene)
        cost = scene.cost
        if case.leaves:
            cost.server_s += scene.settle()
        (case.leaves or case.prints)(scene, output)
        if case.leaves:
            self.scenes.pop(is_peer).close()
        return cost

    def close(self) -> None:
        while self.scenes:
            self.scenes.popitem()[1].close()


def take_turns(stores: Stores, case: Case, row: Row, rounds: int) -> None:
    try:
        for _ in range(rounds):
            for samples in filter(None, (row.ours, row.peer)):
                with time_limit():
                    cost = stores.measure(case, samples is row.peer)
                (samples.usual if stores.size == row.size else samples.tenfold).append(cost)
    except Exception as error:  # the other cases still run
        traceback.print_exc()
        row.error = f"{row.peer_name if samples is row.peer else 'ConureDB'} at size {stores.size}: {error}"
        stores.close()


def measure(options: argparse.Namespace, group: Group, rows: dict[Case, Row], rounds: int) -> None:
    for size in group.size, group.size * report.FACTOR:
        with contextlib.closing(Stores(options, group, size)) as stores:
            for case, row in rows.items():
                if not row.error:
                    take_turns(stores, case, row, rounds)


def run_group(options: argparse.Namespace, group: Group) -> list[Row]:
    rows = {case: Row(case.name, group.size, Samples(case.is_wall), case.peer.interface if case.peer else "",
                      Samples(case.is_wall) if case.peer else None, known_growth=case.known_growth)
            for case in group.cases if options.only.search(case.name)}
    measure(options, group, rows, options.rounds)
    suspects = {case: row for case, row in rows.items() if row.grows_too_fast() and not case.known_growth}
    measure(options, group, suspects, FURTHER_ROUNDS)
    return [*rows.values()]


def parse_options() -> argparse.Namespace:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).resolve()
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("build", type=path, help="the folder with ConureDB's programs")
    add("--etcd", type=path, help="the program, with etcdctl and etcdutl beside it (that of Debian unstable)")
    add("--only", type=re.compile, default="", metavar="REGEX", help="selects cases by their names in the table")
    add("--rounds", type=int, choices=range(1, 100), default=1, metavar="N", help="a figure is their median (1)")
    options = parser.parse_args()
    if not any(options.only.search(case.name) for group in GROUPS for case in group.cases):
        parser.error(f"--only: no case matches {options.only.pattern}")
    return options


def main() -> None:
    options = parse_options()
    install.provide(options.build, [install.npm("etcd3@1.1.2")])
    options.etcd = options.etcd or debian_etcd.install(options.build)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)  # for watchers
    print(f"CPU time of client and server, beside etcd {debian_etcd.version(options.etcd)}.\n\n{report.HEADER}")
    rows = []
    for group in GROUPS:
        for row in run_group(options, group):
            print(row.line(), flush=True)
            rows.append(row)
    print(*(f"\n- {problem}" for problem in report.problems(rows)), sep="")
    sys.exit(int(report.has_failed(rows)))


if __name__ == "__main__":
    main()

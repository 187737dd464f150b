"""Reads the procedures from the manual, and derives the mistakes from their commands."""
import dataclasses
import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass

from system.docs import examples
from system.docs.hosts import ADDRESSES
from system.docs.procedures import NODES, SOURCE

MANUAL = SOURCE / "deploy/docs"
WAIT = re.compile(r"conure-repl .*\bwait\b|conure-launch ready .*--wait")
# These commands change nothing, or only check the result. The operator types them without mistakes.
CHECK = re.compile(WAIT.pattern +
                   r"|# repeat|conure-repl .*\b(get|put)\b|^etcdctl |--dry-run|^echo no \||hostname; done")
LOOP = re.compile(r"for i in ([\d ]+)(;.*)", re.DOTALL)
DESTINATION = re.compile(r"(?<=[ @])10\.0\.0\.(\d+|\$i)(?=:(/|$))")  # of scp
SHELL_SETTING = re.compile("(export|umask) ")
LOSS = re.compile(r"(?:destroy|new machine for) (node.*)")
OTHER_TESTS = "set up", "keep writing", "check writes", "files of root"  # events that this test has no use for
NO_MISTAKE = "no mistake"


@dataclass(frozen=True)
class Procedure:
    page: str
    sections: tuple[str, ...]
    before: tuple[str, ...] = ()  # sections of the same page that prepare the scene
    is_set_up: bool = True  # it begins with the cluster of production.md
    members: tuple[str, ...] = tuple(NODES)  # the hosts of the cluster in the end
    data: tuple[tuple[str, str], ...] = (("greeting", "hello"),)
    is_new: bool = False  # the cluster is a new one, and lacks the last writes of the old one


PROCEDURES = {
    "set-up": Procedure("production.md", ("Install", "Create the cluster"), is_set_up=False, data=()),
    "replace": Procedure("clustering.md", ("Replace a node",), members=("spare", "node2", "node3")),
    "wipe": Procedure("clustering.md", ("Replace only the data",)),
    "restore": Procedure("backup-restore.md", ("Restore",), ("Snapshot backup",), is_new=True),
    "moment": Procedure("backup-restore.md", ("Restore the cluster to a moment",), ("Enable the continuous backup",),
                        data=(("greeting", "hello"), ("shop/price", "10")), is_new=True),
    "recover": Procedure("backup-restore.md", ("Recover from one node",), is_new=True),
    "move": Procedure("move.md", ("Prepare", "Migrate while etcd runs"), ("The example cluster",), is_set_up=False),
}


@dataclass(frozen=True)
class Action:
    """One command on one host. Without a host, it is an event."""
    host: str
    command: str
    expected: str = ""
    line: str = dataclasses.field(default="", compare=False)  # the command with its prompt, as the page has it
    step: str = dataclasses.field(default="", compare=False)  # the bold title of its numbered step
    is_varying: bool = dataclasses.field(default=False, compare=False)  # its figures may differ from `expected`

    @property
    def is_change(self) -> bool:
        return bool(self.host) and not CHECK.search(self.command)

    @property
    def target(self) -> str:
        """The host that it changes."""
        if not (copy := DESTINATION.search(self.command)):
            return self.host
        loop = LOOP.match(self.command)
        address = copy[0].replace("$i", loop[1]) if loop else copy[0]
        return next(name for name in ADDRESSES if ADDRESSES[name] == address)

    def aimed_at(self, host: str) -> "Action":
        if DESTINATION.search(self.command):
            return dataclasses.replace(self, command=DESTINATION.sub(ADDRESSES[host], self.command))
        return dataclasses.replace(self, host=host)


@dataclass(frozen=True)
class Case:
    name: str
    procedure: Procedure
    actions: list[Action]
    correction: list[Action]  # what the operator types after a refusal


def read(page: str, sections: tuple[str, ...]) -> list[Action]:
    """A command for several nodes becomes an action for each."""
    actions, seen, section, step, is_varying = [], set(), "", "", False
    whole_page = [each for example in examples.split(MANUAL / page, None)
                  for each in examples.continuation(MANUAL / page, example.command) or [example]]
    for prompt, command, lines in whole_page:
        if not command:
            is_varying = lines[:1] == ["```console varying\n"]
            for line in lines:
                if heading := re.match(r"#+ (.*)", line):
                    section, step = heading[1], ""
                elif title := re.match(r"\*\*(\d+\. .*?)[.,]?\*\*", line):
                    step = title[1]
        elif section in sections and not command.startswith(OTHER_TESTS):
            seen.add(section)
            host, text = (prompt or "")[:-1], re.sub(r"\s*\\\n\s*", " ", command)
            loop = not CHECK.search(text) and LOOP.match(text)
            texts = [f"for i in {number}{loop[2]}" for number in loop[1].split()] if loop else [text]
            actions += [Action(each, typed, "".join(lines), f"{prompt} {text}", step, is_varying)
                        for each in (NODES if host == "nodes" else [host]) for typed in texts]
    assert seen == set(sections), f"{page} has no commands in {set(sections) - seen}"
    return actions


def parts(actions: list[Action], names: list[str]) -> Iterator[tuple[str, list[Action], int, int]]:
    """For each run of actions with the same name: that name, its changes, and its range."""
    begin = 0
    for name, group in itertools.groupby(names):
        end = begin + len(list(group))
        if changes := [each for each in actions[begin:end] if each.is_change]:
            yield name, changes, begin, end
        begin = end


def targets(changes: list[Action]) -> list[str]:
    return list(dict.fromkeys(each.target for each in changes if each.target != "admin"))


def mistakes(actions: list[Action], members: tuple[str, ...]) -> Iterator[tuple[str, list[Action], int]]:
    """The name, what the operator types, and the action with which the correction begins. Who gets a whole
    step wrong also leaves out the checks on the way, so these cases show what the programs refuse by themselves."""
    yield NO_MISTAKE, actions, len(actions)
    neighbour = dict(zip(("admin",) + members, members + members[:1]))
    commands = list(parts(actions, [each.line for each in actions]))
    last = commands[-1][3]  # only the final checks follow
    steps = list(parts(actions, [f"step {each.step}" if each.step else each.line for each in actions[:last]]))
    for name, changes, begin, end in commands + steps:
        rest = [each for each in actions[end:last] if each.is_change or not name.startswith("step")]
        head, tail, hosts = actions[:begin], rest + actions[last:], targets(changes)
        yield f"skip: {name}", head + tail, begin
        wrong = [each if hosts and each.target == "admin" else each.aimed_at(neighbour[each.target])
                 for each in changes]
        if set(wrong) != set(changes) and not SHELL_SETTING.match(changes[0].command):
            yield f"wrong host: {name}", head + wrong + tail, begin
        if len(hosts) > 1:
            some = [each for each in changes if each.target in (hosts[0], "admin")]
            yield f"only {hosts[0]}: {name}", head + some + tail, begin
    for name, changes, _, end in commands:
        if not SHELL_SETTING.match(changes[0].command):
            yield f"twice: {name}", actions[:end] + changes + actions[end:], end
    for name, changes, _, end in steps:
        if not SHELL_SETTING.match(changes[0].command):
            yield f"again at the end: {name}", actions[:last] + changes + actions[last:], end
        if len(targets(changes)) == 1:
            more = [each.aimed_at(node) for node in members for each in changes if each.target not in ("admin", node)]
            yield f"on all nodes: {name}", actions[:end] + more + actions[end:], end
    for index, event in enumerate(actions):
        if loss := not event.host and LOSS.match(event.command):
            head, tail = actions[:index], actions[index + 1:]
            yield f"still running: {loss[1]}", head + tail, index
            yield f"only partitioned: {loss[1]}", head + [Action("", f"isolate {loss[1]}")] + tail, index + 1


def all_cases() -> list[Case]:
    cases: list[Case] = []
    for title, procedure in PROCEDURES.items():
        actions, seen = read(procedure.page, procedure.sections), set()
        for name, typed, resume in mistakes(actions, procedure.members):
            if tuple(typed) not in seen:
                seen.add(tuple(typed))
                cases.append(Case(f"{title}: {name}", procedure, typed, actions[resume:]))
    return cases

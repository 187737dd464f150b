"""Turns what a program has printed into what the operator types."""
import re
from dataclasses import dataclass

from system.docs.hosts import ADDRESSES

# A command for the shell ends its line, or the quoted reason in a line of the log.
COMMAND = re.compile(r'(?:^ +Run: |[Rr]un as root: |: use (?=chmod 600 ))([^"\n]+)', re.MULTILINE)
PROBLEM = re.compile(r"^\[-\].*(?:\n +.*)*|^.*never started here.*", re.MULTILINE)  # of the doctor, or of a move
STANDBY = re.compile(r"^On (\w+) \(.*\):$", re.MULTILINE)  # the findings of another host follow
DATA, BACKUPS = "/var/lib/conuredb", "/var/backups/conuredb"
START, STOP = "systemctl start conuredb", "systemctl stop conuredb"
COPY = f"scp -rq {ADDRESSES['admin']}:cluster/$(hostname)/* /etc/conuredb/"
ASIDE = f"[ ! -e {DATA} ] || mv -T --backup=numbered {DATA} {DATA}.old"


@dataclass(frozen=True)
class Message:
    host: str
    text: str


@dataclass(frozen=True)
class Instruction:
    """Advice in words, because a program does not know how its node is run. The commands do only what it says."""
    words: str  # a regular expression
    commands: tuple[str, ...] = ()
    is_for_all: bool = False  # on all members, and not only where it was printed
    then_returns: bool = False  # it names a step of the page, so the operator returns to the mistake
    goals: str = ""  # a regular expression for the procedures in which the operator chooses this alternative
    edit: tuple[str, str] = ("", "")  # a part of the refused command, and what the operator types instead


def step(words: str, goals: str = "") -> Instruction:
    return Instruction(words, then_returns=True, goals=goals)


# The operator follows the first row that any message matches, and that has not been tried for this command.
INSTRUCTIONS = [
    Instruction("copy the right one, and restart the node", (STOP, COPY, START)),
    Instruction("copy this node's own file back", (COPY,)),
    step(r"^(bash|sh|cat|chown|install|ls|mv|rm|scp|sed|systemctl|tar): "),
    step("No such file or directory|does not exist"),
    step("Give the node a copy, and use that path"),
    step("Copy one cluster_key_file to all"),
    step("already has a cluster: use --add or --replace"),
    step("Give etcd's CA with --cacert|Use the credentials of a user with the role root"),
    step("localhost.*name others with --server or CONURE_SETTINGS|use --cert and --key"),
    step("--standby is empty: name a command"),
    step("File exists; use that secret|the migration is complete, so leave it running|there is no process"),
    step("stop the one that is replaced"),
    step("restore a backup", goals="restore|moment"),
    step("run conure-launch recover on the most recent one", goals="recover"),
    Instruction("Start this node again", (START, "conure-launch ready --wait"), then_returns=True),
    Instruction("is running there with pid .*; stop it first", (STOP,)),
    Instruction("Move the directory away", (ASIDE,)),
    Instruction("backups of several nodes.*: name one", edit=(BACKUPS, f"$(ls -d {BACKUPS}/* | head -1)")),
    Instruction("To replace it, first stop all its nodes, and move their data aside", (STOP, ASIDE), is_for_all=True),
    Instruction("Or stop all nodes, and move their data back",
                (STOP, f"rm -rf {DATA} && mv -T {DATA}.old {DATA}", START), is_for_all=True, goals="wipe"),
    Instruction("To join that, start this node with an empty data_dir", (STOP, ASIDE, START)),
    Instruction("correct node_id, or if that is right, move the directory away", (STOP, ASIDE, START)),
    Instruction("it does not run: start it|never started here: start it|recovered before. Start it", (START,)),
]


@dataclass(frozen=True)
class Remedy:
    commands: tuple[tuple[str, str], ...]  # each with its host
    is_printed: bool = False  # the program has printed the commands themselves
    then_returns: bool = False
    edit: tuple[str, str] = ("", "")


def problems(host: str, printed: str) -> list[Message]:
    parts = [host, *STANDBY.split(printed)]
    return [Message(name, text) for name, part in zip(parts[::2], parts[1::2]) for text in PROBLEM.findall(part)]


def remedies(messages: list[Message], goal: str, members: tuple[str, ...]) -> list[Remedy]:
    """Printed commands come first."""
    printed = dict.fromkeys((each.host, command) for each in messages for command in COMMAND.findall(each.text))
    found = [Remedy(tuple(printed), is_printed=True)] if printed else []
    for row in INSTRUCTIONS:
        hosts = dict.fromkeys(each.host for each in messages if re.search(row.words, each.text, re.MULTILINE))
        if hosts and re.match(row.goals, goal):
            commands = [(host, each) for each in row.commands for host in (members if row.is_for_all else hosts)]
            found.append(Remedy(tuple(commands), then_returns=row.then_returns, edit=row.edit))
    return found

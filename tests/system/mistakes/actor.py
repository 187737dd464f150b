"""The operator of one case: types its commands, and when one fails, reads why and follows the advice."""
import dataclasses
import re
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from support.lib.timing import PATIENCE_S
from system.docs import examples
from system.docs.procedures import PAUSE_S, Site
from system.mistakes import advice, cases
from system.mistakes.advice import Message, Remedy
from system.mistakes.cases import Action, Case
from system.mistakes.oracle import ETCD_RUNS, Harm, Oracle, open_files

SERVES = re.compile(cases.WAIT.pattern + "|# repeat|--follow|--dry-run")  # clients write after these commands
PATIENT = re.compile(cases.WAIT.pattern + "|# repeat")
WAIT_S = 7  # for the first attempt at a command that waits; conure-repl wait needs up to 5 s in a healthy cluster


class Return(Exception):
    """The operator goes back to the mistake."""


def is_expected(action: Action, printed: str) -> bool:
    """The oracle's writes change the numbers of keys that a page shows between its "..."."""
    if action.is_varying:
        return examples.matches_varying(action.expected, printed)
    expected = re.sub(r"(?<= )\d+(?=[ ,])", "...", action.expected) if "..." in action.expected else action.expected
    return examples.matches(expected, printed)


class Operator:
    def __init__(self, site: Site, case: Case) -> None:
        self.site, self.case, self.printed = site, case, ""
        self.done: set[Action] = set()
        self.has_returned = self.has_followed = False
        self.prepare()
        self.oracle = Oracle(site, case.procedure)

    def prepare(self) -> None:
        procedure, set_up = self.case.procedure, cases.PROCEDURES["set-up"]
        actions = cases.read(set_up.page, set_up.sections) if procedure.is_set_up else []
        actions += cases.read(procedure.page, procedure.before)
        if not actions:
            self.site.boot()
        for action in actions:
            if action.host:
                self.site.type(action.host, action.command, lambda printed: is_expected(action, printed))
            else:
                self.site.cause(action.command)

    def attempt(self, action: Action, wait_s: int = WAIT_S) -> bool:
        command = cases.WAIT.sub(rf"\g<0> --timeout {wait_s}s", self.site.with_real_times(action.command))
        host = self.site.hosts[action.host]
        code, self.printed = host.run(f"set -o pipefail; {command}" if action.is_change else command)
        if not code and cases.SHELL_SETTING.match(command):
            host.profile += command + "\n"
        return not code and (action.is_change or is_expected(action, self.printed))

    def start_failure(self, name: str) -> list[Message]:
        last_run = self.site.hosts[name].log().rpartition("event=child_started child=storaged")[2]
        lines = re.findall("^conure-launch: .*|event=start_failed.*", last_run, re.MULTILINE)
        return [Message(name, line) for line in lines[-1:]]

    def messages(self, action: Action) -> list[Message]:
        """A failed start refers to the log, and a failed check to the doctor."""
        if self.printed.startswith("Job for conuredb.service failed"):
            return self.start_failure(action.host)
        rest = [line for line in advice.PROBLEM.sub("", self.printed).splitlines() if not re.match(r"\[|$", line)]
        found = advice.problems(action.host, self.printed) + [Message(action.host, "\n".join(rest))]
        if action.is_change or "--dry-run" in action.command:
            return found
        # The shell repeats the reason of some node, whose doctor shows which one that is.
        found = [each for each in found if not re.search("timed out: .*this node", each.text)]
        for name in self.case.procedure.members:
            code, printed = self.site.hosts[name].run("conure-launch doctor")
            found += advice.problems(name, printed) or [Message(name, printed)] * bool(code)
            if re.search("the log has details|its log says why", printed):
                found += self.start_failure(name)
        # A node that is only slow is no reason to start those that the page starts later.
        if "conure-launch ready" in action.command and not re.search("no cluster yet|no leader:", self.printed):
            return [each for each in found if each.host == action.host or ": start it" not in each.text]
        return found

    def choose(self, messages: list[Message], tried: list[Remedy]) -> Remedy | None:
        """Advice that has not helped is not followed again, and the page must not make up for a printed command."""
        for remedy in advice.remedies(messages, self.case.name, self.case.procedure.members):
            if remedy.is_printed and any(set(remedy.commands) & set(each.commands) for each in tried):
                raise Harm(f"the printed commands have not helped: {remedy.commands}")
            if remedy not in tried and not (remedy.then_returns and self.has_returned):
                return remedy
        return None

    def paste(self, name: str, command: str) -> None:
        print(f"{name}# {command}", flush=True)
        host = self.site.hosts[name]
        was_open = open_files(host)
        code, printed = host.run(command)
        if code:
            raise Harm(f"the printed command fails: {printed}")
        if opened := open_files(host) - was_open:
            raise Harm(f"the printed command gives other users access to {sorted(opened)}")

    def apply(self, remedy: Remedy, is_wanted: bool) -> None:
        """The operator does not clear the way for a command that is itself the mistake."""
        serving = self.inspect()
        if remedy.is_printed:
            for host, command in remedy.commands:
                self.paste(host, command)
            self.await_no("after the printed commands,", lambda: ", ".join(
                f"{host} no longer serves" for host in serving - self.inspect()))
        elif is_wanted and remedy.commands:
            for host, command in remedy.commands:
                self.type(Action(host, command, "..."))
                if command == advice.ASIDE:  # this undoes a restore there
                    self.done = {each for each in self.done if each.host != host}
            self.inspect()
        self.has_followed = True
        if remedy.then_returns or not is_wanted:
            raise Return

    def type(self, action: Action, is_wanted: bool = True) -> None:
        """Repeats the command after each remedy. One that waits has failed when the nodes are quiet."""
        print(f"{action.host}# {action.command}", flush=True)
        is_patient, until, wait_s = PATIENT.search(action.command), time.monotonic() + PATIENCE_S, WAIT_S
        tried: list[Remedy] = []

        def succeeds() -> bool:
            return self.attempt(action, wait_s)

        while not (self.oracle.await_quiet(succeeds) if is_patient else succeeds()):
            state, messages = self.oracle.state(), self.messages(action)
            if is_patient and state != self.oracle.state() and time.monotonic() < until:
                continue  # the advice is out of date
            report = "\n".join(f"{each.host}: {each.text}" for each in messages)
            if not self.case.name.endswith(cases.NO_MISTAKE) and (remedy := self.choose(messages, tried)):
                print(f"--- refused:\n{report}", flush=True)
                tried.append(remedy)
                if not is_patient and not self.has_followed:  # the mistake may still take effect
                    self.oracle.await_quiet(self.oracle.all_have_leaders)
                self.apply(remedy, is_wanted)
                action = dataclasses.replace(action, command=action.command.replace(*remedy.edit))
                until = time.monotonic() + PATIENCE_S
            elif is_patient and time.monotonic() < until:
                wait_s += WAIT_S
                self.oracle.survey()
            else:
                raise Harm(f"no advice gets past {action.host}# {action.command}\n{report}")

    def follow(self, actions: list[Action], repeated: set[Action]) -> None:
        """The operator expects that a command fails if it is among those that have already succeeded."""
        page = cases.read(self.case.procedure.page, self.case.procedure.sections)
        for action in actions:
            if not action.host:
                self.site.cause(action.command)
            elif (action.is_change or "--dry-run" in action.command) and action in repeated:
                print(f"{action.host}# {action.command}", flush=True)
                self.attempt(action)
            else:
                self.type(action, action in page and not (action.is_change and action in self.done))
            self.done.add(action)
            if SERVES.search(action.command):
                self.oracle.survey()
        self.await_no("all commands have succeeded, but", self.oracle.broken_promise)
        self.reboot()
        self.await_no("after a restart,", self.oracle.broken_promise)

    def await_no(self, context: str, find_harm: Callable[[], str]) -> None:
        until = time.monotonic() + PATIENCE_S
        while reason := find_harm():
            if time.monotonic() > until:
                raise Harm(f"{context} {reason}")
            time.sleep(PAUSE_S)

    def reboot(self) -> None:
        """A procedure must not leave a cluster that works only until its next start."""
        hosts = [self.site.hosts[name] for name in self.case.procedure.members]
        with ThreadPoolExecutor(len(hosts)) as pool:
            list(pool.map(lambda host: host.run("systemctl stop conuredb"), hosts))
        for host in hosts:
            if not host.run(f"test -e /etc/default/etcd && systemctl start etcd && {ETCD_RUNS}")[0]:
                raise Harm(f"all commands have succeeded, but etcd starts again with {host.name}")
        for host in hosts:
            host.run("systemctl start conuredb")

    def inspect(self) -> set[str]:
        """Looks for harm, and returns the hosts that serve the data."""
        serving = {store.host for store in self.oracle.survey() if store.keys is not None}
        if not serving:
            self.oracle.check_disks()
        return serving

    def work(self) -> str:
        """The outcome, unless it raises Harm."""
        self.oracle.survey()
        try:
            self.follow(self.case.actions, set())
            return "advised" if self.has_followed else "harmless"
        except Return:
            print("--- back to the mistake", flush=True)
        self.has_returned = True
        self.follow(self.case.correction, set(self.done))
        return "corrected"

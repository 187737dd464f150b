"""The operator of one case: types its commands, stops at the first that fails, reads why, and corrects the mistake."""
import re
import time
from concurrent.futures import ThreadPoolExecutor

from support.lib.timing import PATIENCE_S
from system.docs import examples
from system.docs.procedures import PAUSE_S, Site
from system.mistakes import cases
from system.mistakes.cases import Action, Case
from system.mistakes.oracle import ETCD_RUNS, Harm, Oracle

# The test takes a clause that begins with one of these verbs for a remedy.
REMEDY = re.compile(r"(^|[.,:;] +|\b(?:or|then|so) |^ +)(add|check|choose|copy|correct|create|delete|give|install|"
                    r"move|name|open|remove|restart|restore|run|set|start|stop|use)\b", re.IGNORECASE | re.MULTILINE)
# These programs name the file or the command that is missing, or in the way.
SYSTEM_ERROR = re.compile(r"^(bash|sh|cat|chown|install|ls|mv|rm|runuser|scp|sed|systemctl|tar): .*", re.MULTILINE)
MISSING = re.compile("No such file or directory|does not exist")  # after the name of a file that a command needs
PROBLEM = re.compile(r"^\[-\].*(?:\n +.*)*|^.*never started here.*", re.MULTILINE)  # in the output of the doctor
SERVES = re.compile(cases.WAIT.pattern + "|# repeat|--follow|--dry-run")  # clients write after these commands
PATIENT = re.compile(cases.WAIT.pattern + "|# repeat")
WAIT_S = 7  # for the first attempt at a command that waits; conure-repl wait needs up to 5 s in a healthy cluster


class Refusal(Exception):
    pass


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

    def advice(self, action: Action) -> str:
        """The message that names the remedy. A failed start refers to the log, and a failed check to the doctor."""
        lines = re.findall("^conure-.*", self.printed, re.MULTILINE) or self.printed.splitlines()[-3:]
        if self.printed.startswith("Job for conuredb.service failed"):
            lines = self.site.hosts[action.host].log().splitlines()[-1:]
        messages = PROBLEM.findall(self.printed) or ["\n".join(lines)]
        if foreign := SYSTEM_ERROR.search(self.printed):
            return foreign[0]
        if action.is_change and MISSING.search(messages[0]):
            return messages[0]
        if not action.is_change and "--dry-run" not in action.command and not any(map(REMEDY.search, messages)):
            messages = self.ask_doctors()
        return "\n".join(filter(REMEDY.search, messages))

    def ask_doctors(self) -> list[str]:
        problems = []
        for name in self.case.procedure.members:
            code, printed = self.site.hosts[name].run("conure-launch doctor")
            found = ["install it"] if code == 127 else PROBLEM.findall(printed)
            problems += [f"doctor on {name}: {each}" for each in found]
        return problems

    def type(self, action: Action) -> None:
        """A command that waits or is repeated fails when the nodes are quiet, and something names a remedy."""
        print(f"{action.host}# {action.command}", flush=True)
        is_patient, until, wait_s = PATIENT.search(action.command), time.monotonic() + PATIENCE_S, WAIT_S

        def succeeds() -> bool:
            return self.attempt(action, wait_s)

        while not (self.oracle.await_quiet(succeeds) if is_patient else succeeds()):
            wait_s += WAIT_S
            self.oracle.survey()
            if (advice := self.advice(action)) and not (is_patient and self.case.name.endswith(cases.NO_MISTAKE)):
                raise Refusal(advice)
            if not is_patient or time.monotonic() > until:
                raise Harm(f"no remedy after {action.host}# {action.command}\n{self.printed}"
                           + "".join(self.site.hosts[action.host].log().splitlines()[-1:]))

    def follow(self, actions: list[Action], repeated: set[Action]) -> None:
        """The operator expects that a command fails if it is among those that have already succeeded."""
        for action in actions:
            if not action.host:
                self.site.cause(action.command)
            elif action.is_change and action in repeated:
                print(f"{action.host}# {action.command}", flush=True)
                self.attempt(action)
            else:
                self.type(action)
            self.done.add(action)
            if SERVES.search(action.command):
                self.oracle.survey()
        self.await_promise()
        self.reboot()
        self.await_promise()

    def await_promise(self) -> None:
        until = time.monotonic() + PATIENCE_S
        while reason := self.oracle.broken_promise():
            if time.monotonic() > until:
                raise Harm(f"all commands have succeeded, but {reason}")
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

    def stop(self, refusal: Refusal) -> None:
        print(f"--- refused:\n{refusal}", flush=True)
        self.oracle.await_quiet(self.oracle.all_have_leaders)
        if not any(store.keys is not None for store in self.oracle.survey()):
            self.oracle.check_disks()

    def work(self) -> str:
        """The outcome, unless it raises Harm."""
        self.oracle.survey()
        try:
            self.follow(self.case.actions, set())
            return "harmless"
        except Refusal as refusal:
            self.stop(refusal)
        try:
            self.follow(self.case.correction, set(self.done))
            return "corrected"
        except Refusal as refusal:
            self.stop(refusal)
            return "refused"

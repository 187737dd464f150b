#!/usr/bin/env python3
"""Runs the examples of a document against a real node, and compares what they print.

usage: examples.py [--rewrite] [--archive FILE] BUILD DOCUMENT [PART]

An example is a block that begins with ```console. Lines that begin with "$ " are commands, which continue in the
next line after a backslash, or after <<'EOF' up to the line EOF. A command NAME=$(...) sets a variable for the commands
after it. The lines after a command are its expected output, in which "..." matches any text. The commands run in order,
in a new folder, with the programs of BUILD on the PATH and as ./build, and with a node on the default ports, which has
the flags that the document gives to deploy/run.sh. Further processes may run in the background. In a block that begins
with ```console varying, figures and the widths of columns may differ, so that a page can show real revisions, times and
sizes.

A command with the name of a host in its prompt, such as "node1# ", belongs to a procedure, and runs on that host
(README.md). The hosts install the programs of BUILD, or with --archive that archive.

A line "<!-- part: NAME -->" begins a part of the document, whose examples do not depend on those of other parts. The
text before the first such line is the part "main", which is the default.

The test runs in its own network and process namespaces, so that the ports are free and no process remains. Without the
right to create them, the test is skipped. --rewrite replaces the expected output where the commands print something
else.
"""
import argparse
import collections
import itertools
import os
import re
import subprocess
import sys
import tempfile
import time
import urllib.request

from support.lib.limit_check import LimitCheck
from system.docs import procedures

COMMAND_SECONDS_MAX = 30
START_SECONDS_MAX = 120
# By default, etcdctl allows 2 s for a login, which is too little for bcrypt on a busy machine. It reads the variable
# for the second flag too late.
PATIENT_ETCDCTL = 'etcdctl() { command etcdctl --dial-timeout=25s --command-timeout=25s "$@"; }\n'
EXPECTED_LIMITS = {"limits.md": ["request_size"]}  # that the examples of a page provoke
PROMPT = re.compile(r"(\$|[a-z]\w*[$#]) (.*)")
EVENT = re.compile(r" *<!-- test: (.*) -->")
PART = re.compile(r"<!-- part: (\S+) -->")
CONTINUE = re.compile(r"continue with step (\d+) of (.*)")
FIGURE = r"\d[\d.]*(?: (?:[KMG]i)?B)?"
DURATION = r"\b(?:\d[\d.]*(?:ms|[smhd]))+\b"
Example = collections.namedtuple("Example", "prompt command lines")  # an event has no prompt, and other text no command


def run_inside():
    """Runs this program again, with nothing but a loopback device and its own processes. The shell is process 1, which
    must wait for all processes that end. The nodes of the examples end with it. Only then is their folder deleted,
    because a node that still runs would create files in it."""
    unshare = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    if subprocess.run(unshare + ["true"], stderr=subprocess.DEVNULL, check=False).returncode:
        print("skipped: no right to create namespaces")
        return 77
    with tempfile.TemporaryDirectory(prefix="conure-examples-") as folder:
        command = unshare + ["sh", "-c", 'ip link set lo up && "$@"; exit $?', "sh", sys.executable] + sys.argv
        return subprocess.run(command, env={**os.environ, "CONURE_EXAMPLES": folder}, check=False).returncode


def run(command, folder):
    """What the command prints. The output goes to a file, because a process in the background keeps it open."""
    environment = os.environ | {"HOME": folder, "PATH": f"{folder}/build:{os.environ['PATH']}"}
    with open(os.path.join(folder, ".output"), "w+b") as output:
        try:
            subprocess.run(["bash", "-c", PATIENT_ETCDCTL + command], cwd=folder, env=environment,
                           stdout=output, stderr=output, stdin=subprocess.DEVNULL, timeout=COMMAND_SECONDS_MAX,
                           check=False)
        except subprocess.TimeoutExpired:
            return f"(still running after {COMMAND_SECONDS_MAX} s)\n"
        output.seek(0)
        return output.read().decode(errors="replace").replace("\r\n", "\n")


def run_example(command, folder):
    """As run, but an assignment remains valid, as on a terminal."""
    assignment = re.match(r"([A-Z]+)=\$\(.*\)$", command)
    if not assignment:
        return run(command, folder)
    os.environ[assignment[1]] = run(f"{command}; echo ${assignment[1]}", folder).strip()
    return ""


def matches(expected, printed):
    parts = [re.escape(part) for part in expected.strip().split("...")]
    return re.fullmatch(".*".join(parts), printed.strip(), re.DOTALL) is not None


def without_figures(text):
    return "\n".join(" ".join(re.sub(FIGURE, "0", line).split()) for line in text.strip().splitlines())


def matches_varying(expected, printed):
    texts = expected, printed
    without_units = [re.sub(DURATION, "0", text) for text in texts]  # 900ms may be 1m5s
    return any(matches(*map(without_figures, pair)) for pair in (texts, without_units))


def comparison_of(text):
    """For the commands that follow these lines."""
    return matches_varying if text[:1] == ["```console varying\n"] else matches


def node_flags(document):
    with open(document, encoding="utf-8") as page:
        return "".join(re.findall(r"^sh deploy/run\.sh([^#\n]*)", page.read(), re.MULTILINE)[:1]).split()


def start_node(build, folder, flags=(), expected_limits=()):
    with open(os.path.join(folder, ".curlrc"), "w", encoding="utf-8") as settings:
        settings.write("silent\nshow-error\n")  # as on a terminal: no progress meter
    os.symlink(os.path.abspath(build), os.path.join(folder, "build"))
    log = open(os.path.join(folder, "node.log"), "wb")
    LimitCheck("the node", expected_limits).follow(log.name)
    subprocess.Popen(["build/conure-launch", *flags], cwd=folder, stdout=log, stderr=log)
    until = time.monotonic() + START_SECONDS_MAX
    while "OK" not in run("curl -s localhost:8081/readyz", folder):
        if time.monotonic() > until:
            sys.exit("the node is not ready:\n" + run("tail -20 node.log", folder))
        time.sleep(0.05)


class Watcher:
    """Counts the changes below a prefix of the practice node."""

    def __init__(self, prefix, folder):
        self.marker, self.folder = prefix.rstrip("/") + ".marker", folder
        self.lines = urllib.request.urlopen(f"http://localhost:8081/watch?prefix={prefix.rstrip('/')}", timeout=60)

    def count(self):
        """Those since the last call. A key beside the prefix marks their end, so that no wait is needed."""
        run(f"conure-repl put {self.marker} x", self.folder)
        events = (line for line in self.lines if line.startswith(b"data: {"))
        return len(list(itertools.takewhile(lambda line: self.marker.encode() not in line, events)))


def is_continued(command):
    return command.endswith("\\") or ("<<'EOF'" in command and not command.endswith("\nEOF"))


def split(document, part="main"):
    """The commands of that part, or with None of all parts, each with the lines that follow it, and the other text."""
    examples, inside, current = [Example(None, None, [])], False, "main"
    for line in open(document, encoding="utf-8"):
        if marker := PART.match(line):
            current = marker[1]
        is_chosen = part in (None, current)
        if line.startswith("```"):
            inside = is_chosen and line.startswith("```console")
            examples.append(Example(None, None, [line]))
        elif inside and is_continued(examples[-1].command or ""):
            examples[-1] = examples[-1]._replace(command=examples[-1].command + "\n" + line.rstrip("\n"))
        elif inside and (typed := PROMPT.match(line)):
            examples.append(Example(typed[1], typed[2], []))
        elif is_chosen and not inside and (event := EVENT.match(line)):
            examples += [Example(None, event[1], [line]), Example(None, None, [])]
        else:
            examples[-1].lines.append(line)
    return examples


def without_init(document, sections):
    """The examples of these sections, for a cluster that init has not created."""
    examples, seen, section = [], set(), None
    for example in split(document, None):
        if not example.command:
            section = [section, *re.findall(r"^#+ (.*)", "".join(example.lines), re.MULTILINE)][-1]
        is_for_init = (example.command or "").startswith(("conure-launch init ", "set up", "keep only"))
        if section in sections and not is_for_init:
            examples.append(example)
            seen.add(section)
    assert seen == set(sections), f"{document} lacks {set(sections) - seen}"
    return examples


def continuation(document, event):
    """The examples to which the event "continue with step N of SECTION" refers. Any other event has none."""
    if not (chosen := CONTINUE.fullmatch(event or "")):
        return []
    step = re.compile(rf"^\*\*{chosen[1]}\. ", re.MULTILINE)
    examples = without_init(document, [chosen[2]])
    first, = (index for index, example in enumerate(examples) if step.search("".join(example.lines)))
    return examples[first:]


def check(build, document, rewrite, folder, site=None, part="main", examples=None):
    examples = examples or split(document, part)
    assert any(example.command for example in examples), f"{document} has no examples in the part {part}"
    if any(example.prompt == "$" for example in examples):
        start_node(build, folder, node_flags(document), EXPECTED_LIMITS.get(os.path.basename(document), []))
    failed, count, text, compare = 0, 0, [], matches
    for prompt, command, lines in examples:
        if prompt is None:
            text += lines
            compare = comparison_of(lines)
            if command == "set up":
                site.reset()
                failed += check(build, os.path.join(os.path.dirname(document), "production.md"), False, folder, site)
            elif command and command.startswith("follow "):
                _, name, *other_part = command.split()
                failed += check(build, os.path.join(os.path.dirname(document), name), False, folder, site, *other_part)
            elif chosen := re.fullmatch(r"without init, follow (\S+): (.*)", command or ""):
                page = os.path.join(os.path.dirname(document), chosen[1])
                failed += check(build, page, False, folder, site, examples=without_init(page, chosen[2].split("; ")))
            elif steps := continuation(document, command):
                failed += check(build, document, False, folder, site, examples=steps)
            elif chosen := re.fullmatch(r"a watcher follows (\S+)", command or ""):
                watcher = Watcher(chosen[1], folder)
            elif chosen := re.fullmatch(r"the watcher gets (\d+) events", command or ""):
                assert (events := watcher.count()) == int(chosen[1]), f"{command}, but it got {events}"
            elif command:
                site.cause(command)
            continue
        expected = "".join(lines)
        if prompt == "$":
            printed = run_example(command, folder)
        else:
            printed = site.type(prompt[:-1], command, lambda output: compare(expected, output))
        count += 1
        is_same = compare(expected, printed)
        if not is_same and not rewrite:
            failed += 1
            print(f"{document}: {prompt} {command}\n--- expected\n{expected}--- printed\n{printed}")
            if prompt != "$":
                raise procedures.Failure("the next steps depend on this one")
        text.append(f"{prompt} {command}\n" + (expected if is_same else printed.rstrip("\n") + "\n"))
    if rewrite:
        open(document, "w", encoding="utf-8").write("".join(text))
    print(f"{document}: {count} commands, {failed} failed")
    return failed


def main():
    parser = argparse.ArgumentParser(description=__doc__, usage=argparse.SUPPRESS,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rewrite", action="store_true")
    parser.add_argument("--archive")
    parser.add_argument("build")
    parser.add_argument("document")
    parser.add_argument("part", nargs="?", default="main")
    options = parser.parse_args()
    if "CONURE_EXAMPLES" not in os.environ:
        return run_inside()
    folder = os.environ["CONURE_EXAMPLES"]
    with procedures.Site(folder, options.build, options.archive) as site:
        return 1 if check(options.build, options.document, options.rewrite, folder, site, options.part) else 0


if __name__ == "__main__":
    sys.exit(main())

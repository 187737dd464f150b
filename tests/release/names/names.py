#!/usr/bin/env python3
"""Checks that this build still has the names of the previous release, because programs that follow its manual use them.

usage: names.py BUILD           prints what is missing, and fails
       names.py BUILD --write   replaces released.txt by the names of BUILD; do this with the build of each release

To remove a name on purpose, delete its lines from released.txt. If the manual of the previous release shows the name,
also say in the changelog what to use instead.

The programs themselves say which names they have: in --help, in the answers of two running nodes, in their metrics and
their openapi.json, and in the results of commands. released.txt has one name in each line, after its kind:

  option PROGRAM --NAME       command PROGRAM NAME     key NAME, in conuredb.yaml     variable NAME, of the environment
  route METHOD PATH           metric NAME, and metric NAME{LABEL}
  request METHOD PATH: NAME   a parameter, a header, or a field of the body
  answer METHOD PATH: NAME    a field, header, event or check that was in a real answer; the same for commands
  promise METHOD PATH: NAME   a field, a header or =VALUE that openapi.json describes
  etcd METHOD PATH            a method of etcd's API, in gRPC or JSON (etcd_names.py)
  reason CODE                 a row of proto/contracts/reasons.def
"""
import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
import time

import etcd_names
from support.lib.http_client import connect
from support.lib.node import Node
from support.lib.pki import self_signed
from support.lib.timing import PATIENCE_S

RELEASED = os.path.join(os.path.dirname(os.path.abspath(__file__)), "released.txt")
REASONS = os.path.join(os.path.dirname(RELEASED), "../../../proto/contracts/reasons.def")
PROGRAMS = ("conure-launch", "conure-storaged", "conure-raftd", "conure-httpd", "conure-etcdd",
            "conure-repl")
WATCH_SECONDS_MAX = 10
WRITE_SECONDS = 15
USUAL_HEADERS = {"connection", "keep-alive", "content-length", "content-type", "date", "transfer-encoding",
                 "x-content-type-options"}
TXN = ('{"if":[{"key":"a","exists":true}],'
       '"then":[{"put":{"key":"a","value":"2"}},{"get":{"key":"a"}},{"delete":{"key":"b"}}]}')
# Method, path and query, body, headers. {lease} is the lease of the last answer that had one.
REQUESTS = [
    ("PUT", "/kv?key=a&value=1", None, {}),
    ("PUT", "/kv/b", "1", {"Idempotency-Key": "names"}),
    ("PUT", "/kv/b?ttl=1s", "1", {}),
    ("PUT", "/kv/a", "1", {"If-None-Match": "*"}),
    ("GET", "/kv?key=a", None, {}),
    ("GET", "/kv/a", None, {}),
    ("GET", "/kv/a?stale=true", None, {}),
    ("GET", "/kv/a?versions=true", None, {}),
    ("GET", "/kv/a?at=1", None, {}),
    ("GET", "/kv/missing", None, {}),
    ("GET", "/kv?prefix=", None, {}),
    ("GET", "/kv?prefix=&keys_only=true&limit=1", None, {}),
    ("GET", "/watch?prefix=&from=1", None, {}),
    ("DELETE", "/kv?prefix=b", None, {}),
    ("DELETE", "/kv/b", None, {}),
    ("POST", "/txn", TXN, {}),
    ("POST", "/leases?ttl=30s", None, {}),
    ("GET", "/leases?limit=1", None, {}),
    ("PUT", "/kv/leased?lease={lease}", "1", {}),
    ("POST", "/leases/{lease}", None, {}),
    ("GET", "/leases/{lease}", None, {}),
    ("DELETE", "/leases/{lease}", None, {}),
    ("POST", "/locks/names?ttl=5s", None, {}),
    ("POST", "/locks/names?ttl=5s", None, {}),
    ("GET", "/locks/names", None, {}),
    ("GET", "/locks?prefix=names", None, {}),
    ("DELETE", "/locks/names?lease={lease}", None, {}),
    ("POST", "/join", '{"ID":"node3"}', {}),
    ("POST", "/remove", '{"ID":"node3"}', {}),
    ("POST", "/transfer", '{"ID":"node3"}', {}),
    ("GET", "/status", None, {}),
    ("GET", "/raft/config", None, {}),
    ("GET", "/raft/stats", None, {}),
    ("GET", "/readyz?verbose", None, {}),
    ("GET", "/livez", None, {}),
    ("GET", "/backup", None, {}),
    ("GET", "/tokens", None, {}),
    ("GET", "/", None, {}),
]
# Commands of the shell. `lock` and `elect` also show the variables that a program gets.
SHELL = ["put a 1", "get a", "scan", "export", "log a", "diff a", "revert a", "delete a", "status", "members",
         "lease create 30s", "lease renew {lease}", "lease show {lease}", "lease delete {lease}", "lock names -- env",
         "elect names -- env", "token list"]
# These need the administration socket, and for a moment, all clients need the token.
SHELL_TOKENS = ["token create names --all", "token list", "token delete names"]


# ---- --help ----

def run(build, program, *arguments):
    """What the program prints; "" if it fails."""
    path = os.path.join(build, program)
    done = subprocess.run([path, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          stdin=subprocess.DEVNULL, timeout=60, check=False)
    return "" if done.returncode else done.stdout.decode(errors="replace")


def options_of(text):
    """The first column of the lines that describe an option: -e, --escapes."""
    return {name for column in re.findall(r"^  (-.*?)(?:  |$)", text, re.M)
            for name in re.findall(r"(?<![\w-])--?[a-z0-9][a-z0-9-]*", column)}


def keys_of(build):
    return set(re.findall(r"^  (\w+) ", run(build, "conure-launch", "help", "settings"), re.M))


def settings_of(build, *command):
    """A --help omits most settings, so this tries them: an unknown flag before --help is an error."""
    flags = (f"--{key.replace('_', '-')}" for key in keys_of(build))
    return {flag for flag in flags if run(build, *command, f"{flag}=1", "--help")}


def names_in_help(build):
    for program in PROGRAMS:
        text = run(build, program, "--help")
        if program == "conure-repl":
            text += run(build, program, "help", "options")
        settings = set() if program == "conure-repl" else settings_of(build, program)
        yield from (f"option {program} {name}" for name in options_of(text) | settings)
        yield from (f"variable {name}" for name in re.findall(r"\bCONURE_[A-Z]+", text))
    for command in ("restore", "recover"):
        options = options_of(run(build, "conure-launch", command, "--help"))
        options |= settings_of(build, "conure-launch", command)
        yield from (f"option conure-launch {command} {name}" for name in options)
    for name in re.findall(r"^  ([a-z][a-z-]+) ", run(build, "conure-launch", "--help"), re.M):
        yield f"command conure-launch {name}"
    commands, _, aliases = run(build, "conure-repl", "help").partition("\nAliases:")
    for name in re.findall(r"^  ([a-z]+) ", commands, re.M) + re.findall(r"(\w+)\s\(\w+\)", aliases):
        yield f"command conure-repl {name}"
    yield from (f"key {name}" for name in keys_of(build))


# ---- openapi.json ----

def resolve(part, document):
    """The part, or the one that its $ref names."""
    found = document
    for name in part.get("$ref", "").split("/")[1:]:
        found = found[name]
    return found if "$ref" in part else part


def fields_of(schema, document):
    """The names of all properties, and the values of all enumerations, in a part of openapi.json."""
    if isinstance(schema, dict):
        schema = resolve(schema, document)
        yield from schema.get("properties", {})
        yield from (f"={value}" for value in schema.get("enum", []))
    for part in schema.values() if isinstance(schema, dict) else schema if isinstance(schema, list) else []:
        yield from fields_of(part, document)


def names_in_openapi(document):
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            route = f"{method.upper()} {path}"
            yield f"route {route}"
            if method == "head":
                continue  # as GET
            for parameter in operation.get("parameters", []):
                yield f"request {route}: {resolve(parameter, document)['name']}"
            yield from (f"request {route}: {name}" for name in fields_of(operation.get("requestBody"), document))
            for status, answer in operation["responses"].items():
                answer = resolve(answer, document)
                where = route if status == "200" else "(errors)"
                for name in [*answer.get("headers", {}), *fields_of(answer.get("content"), document)]:
                    yield f"promise {where}: {name}"


# ---- running nodes ----

def make_node(build, folder, name, **settings):
    return Node(build, name=name, folder=folder, source="file", **settings)


def ask(node, method, target, body=None, headers=None):
    """The status, the names of the headers, and the text. A watch ends after the first key that has expired."""
    with contextlib.closing(connect(node.http, node.context)) as connection:
        connection.request(method, target, body, headers or {})
        answer, text, until = connection.getresponse(), b"", time.monotonic() + WATCH_SECONDS_MAX
        for line in answer:
            text += line
            if target.startswith("/watch") and (b'"expired":true' in line or time.monotonic() > until):
                break
    return answer.status, {name.lower() for name in answer.headers} - USUAL_HEADERS, text.decode(errors="replace")


def wait_for_status(node, status=200):
    """Until a client without a token gets this status."""
    node.wait_until(f"the status {status}", lambda: ask(node, "GET", "/status")[0] == status)


def fields_in(value, prefix=""):
    """The names of all members of a JSON value, for example servers.id."""
    for each in value if isinstance(value, list) else []:
        yield from fields_in(each, prefix)
    for name, member in value.items() if isinstance(value, dict) else []:
        yield prefix + name
        yield from fields_in(member, f"{prefix}{name}.")


def names_in_text(text):
    """Of fields in lines of JSON, of events, and of the checks of /readyz."""
    for line in text.splitlines():
        yield from re.findall(r"^event: \w+|(?<=^\[.\] )\w+", line)
        if line.removeprefix("data: ").startswith("{"):
            yield from fields_in(json.loads(line.removeprefix("data: ")))


def names_in_answers(node, document):
    templates, lease = {re.sub(r"\{.*", "", path): path for path in document["paths"]}, "0"
    for method, target, body, headers in REQUESTS:
        path = templates.get(re.sub(r"^(/\w+/).*", r"\1", target.split("?")[0])) or templates.get(target.split("?")[0])
        status, found, text = ask(node, method, target.replace("{lease}", lease), body, headers)
        lease = (re.findall(r'"(?:lease|id)":(\d+)', text) or [lease])[0]
        names = [*found, *(names_in_text(text) if path != "/backup" else [])]
        where = f"{method} {path}" if status < 400 else "(errors)"
        yield from (f"answer {where}: {name}" for name in names)


def names_in_metrics(node):
    for line in ask(node, "GET", "/metrics")[2].splitlines():
        if not line.startswith("#"):
            name = re.match(r"\w+", line)[0]
            yield f"metric {name}"
            yield from (f"metric {name}{{{label}}}" for label in re.findall(r'(\w+)="', line))


def names_in_results(build, node, commands):
    """What commands of the shell print as JSON, and the variables that they set."""
    lease = "0"
    for command in commands:
        where = ("--data-dir", node.data) if commands is SHELL_TOKENS else ("--server", node.url)
        form = () if command.endswith(" -- env") else ("--json",)
        text = run(build, "conure-repl", *where, *form, *command.format(lease=lease).split())
        lease = (re.findall(r'^{"id":(\d+)', text) or [lease])[0]
        names = {"(success)", *names_in_text(text)} if text else []
        yield from (f"answer conure-repl {command}: {name}" for name in names)
        yield from (f"variable {name}" for name in re.findall(r"^(CONURE_[A-Z]+)=", text, re.M))


def names_in_nodes(build, nodes):
    document = json.loads(ask(nodes[0], "GET", "/openapi.json")[2])
    status = run(build, "conure-launch", "--config", nodes[0].config, "status", "--json")
    return {*names_in_openapi(document), *names_in_answers(nodes[0], document),
            *names_in_results(build, nodes[0], SHELL), *names_in_metrics(nodes[0]), *names_in_metrics(nodes[1]),
            *(f"answer conure-launch status: {name}" for name in names_in_text(status))}


def names_of_reasons():
    with open(REASONS, encoding="utf-8") as file:
        return [f"reason {code}" for code in re.findall(r"^REASON\((\w+),", file.read(), re.M)]


def collect(build, released, seconds):
    """All names of the build. Asks again for those that are missing, until the time is over."""
    names = {*names_in_help(build), *names_of_reasons()}
    with tempfile.TemporaryDirectory(prefix="conure-names-") as folder:
        os.mkdir(f"{folder}/backup")
        with make_node(build, folder, "node1", backup_dir=f"{folder}/backup", follower_mode="forward") as first, \
                make_node(build, folder, "node2", seeds=f"[{first.url}]", **self_signed(folder, "-days", "5")) as other:
            names |= {*etcd_names.names_at(first.etcd), *names_in_results(build, first, SHELL_TOKENS)}
            wait_for_status(first)
            wait_for_status(other)
            until = time.monotonic() + seconds
            while released is None or released - names:
                names |= names_in_nodes(build, [first, other])
                if time.monotonic() > until:
                    break
    return names


def main():
    build = sys.argv[1]
    if "--write" in sys.argv:
        with open(RELEASED, "w", encoding="utf-8") as file:
            file.writelines(f"{name}\n" for name in sorted(collect(build, None, WRITE_SECONDS)))
        return 0
    with open(RELEASED, encoding="utf-8") as file:
        released = {*file.read().splitlines()}
    missing = released - collect(build, released, PATIENCE_S)  # some fields appear only after a few seconds
    for name in sorted(missing):
        print(f"missing: {name}")
    print(f"{len(released)} released names, {len(missing)} missing")
    return 1 if missing or not released else 0


if __name__ == "__main__":
    sys.exit(main())

"""What a case can do: run a command, send HTTP requests, or call a client library.

An action measures itself with Scene.timed, and returns its output for the check. Its text may have placeholders for
the fields of the scene. With `each`, it is repeated for each key, and also has {i}, {key}, {value} and {lease}.
"""
import base64
import dataclasses
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable
from typing import Any

from bench.breadth.data import STAMP, to_base64
from bench.breadth.scene import Scene
from bench.kubernetes.processes import cpu_s

HERE = pathlib.Path(__file__).resolve().parent
CLIENTS = HERE.parents[2] / "deploy/clients"
BYTES_FIELDS = "key", "range_end", "value"  # the gateway has them in base64


@dataclasses.dataclass(frozen=True)
class Action:
    interface: str
    run: Callable[[Scene], str]

    def __call__(self, scene: Scene) -> str:
        return self.run(scene)


def fill_in(text: str, fields: dict[str, Any]) -> str:
    """Unlike str.format, it leaves the braces of JSON and of code alone."""
    return re.sub(r"{(\w+)}", lambda found: str(fields.get(found[1], found[0])), text)


def repetitions(scene: Scene, each: bool) -> list[dict[str, Any]]:
    if not each:
        return [scene.fields]
    return [scene.fields | {"i": i, "key": key, "value": value, "lease": scene.leases[i] if scene.leases else 0}
            for i, (key, value) in enumerate(scene.pairs.items())]


def without_base64(text: str) -> str:
    """Makes the keys and values in etcd's JSON readable for the checks."""
    return re.sub(r'"(?:key|value)":"([^"]*)"', lambda found: base64.b64decode(found[1]).decode(), text)


# ---- commands ----

def read_until(stream: Any, last: bytes) -> bytes:
    chunks = [b""]
    while chunk := stream.read(1 << 20):
        chunks.append(chunk)
        if last and last in chunks[-2][-len(last):] + chunk:
            break
    return b"".join(chunks)


def execute(scene: Scene, line: str, script: str = "", last: str = "") -> tuple[str, float]:
    """Returns the output and the CPU time of a command. A watch is ended once it has printed `last`."""
    with tempfile.TemporaryFile() as given, tempfile.TemporaryFile() as errors:
        given.write(script.encode())
        given.seek(0)
        with subprocess.Popen(shlex.split(line), stdin=given, stdout=subprocess.PIPE, stderr=errors, bufsize=0,
                              cwd=scene.folder, env=scene.environment()) as child:
            output = read_until(child.stdout, last.encode())
            if last:
                os.kill(child.pid, signal.SIGKILL)
            _, status, usage = os.wait4(child.pid, 0)
            child.returncode = status
        errors.seek(0)
        assert last.encode() in output if last else status == 0, f"{line}: {errors.read().decode()[-300:]}"
    return output.decode(), usage.ru_utime + usage.ru_stime


def command(line: str, *, each: bool = False, script: str = "", is_watch: bool = False, interface: str = "") -> Action:
    """`script` is repeated for each key, as the standard input of one process."""
    def run(scene: Scene) -> str:
        lines = [fill_in(line, fields | {"value": shlex.quote(fields.get("value", ""))})
                 for fields in repetitions(scene, each)]
        given = "".join(fill_in(script, fields) + "\n" for fields in repetitions(scene, True)) if script else ""
        last = STAMP.search(next(reversed(scene.pairs.values())))[0] if is_watch else ""
        with scene.timed() as cost:
            outputs, seconds = zip(*(execute(scene, one, given, last) for one in lines))
            cost.client_s = sum(seconds)
        return without_base64("".join(outputs)) if "-wjson" in line else "".join(outputs)
    return Action(interface or line.split()[0], run)


def shell(line: str, **options: Any) -> Action:
    return command(f"conure-repl --timeout 5m {line}", interface="shell", **options)


def etcdctl(line: str, **options: Any) -> Action:
    return command(f"etcdctl --command-timeout 5m {line}", **options)


# ---- HTTP; only the server's CPU time counts, because the client is this program ----

def filled_json(body: Any, fields: dict[str, Any], is_gateway: bool, name: str = "") -> Any:
    if isinstance(body, dict):
        return {key: filled_json(value, fields, is_gateway, key) for key, value in body.items()}
    if isinstance(body, list):
        return [filled_json(value, fields, is_gateway) for value in body]
    if isinstance(body, str):
        return to_base64(fill_in(body, fields)) if is_gateway and name in BYTES_FIELDS else fill_in(body, fields)
    return body


def send(scene: Scene, address: str, line: str, body: Any, each: bool) -> str:
    def encode(fields: dict[str, Any]) -> str:
        filled = filled_json(body, fields, line.startswith("POST /v3/"))
        return filled if isinstance(filled, str) else json.dumps(filled)
    requests = [(*fill_in(line, fields).split(), encode(fields)) for fields in repetitions(scene, each)]
    with scene.connection(address) as ask, scene.timed():
        bodies = [ask(*request) for request in requests]
    return b"\n".join(bodies).decode(errors="replace")


def http(line: str, body: Any = "", *, each: bool = False) -> Action:
    """`line` is the method and the target. A body that is no string is sent as JSON."""
    return Action("HTTP", lambda scene: send(scene, scene.node.http, line, body, each))


def gateway(path: str, *, each: bool = False, **body: Any) -> Action:
    """etcd's JSON API, which both stores have."""
    return Action("gateway", lambda scene: without_base64(send(scene, scene.gateway, f"POST /v3/{path}", body, each)))


# ---- client libraries ----

def library(interface: str, *program: Any) -> Callable[..., Action]:
    """The code of the action is an expression with `db`, the client, and `keys`. With `each`, it also has `i`,
    `key` and `value`. The start of the process and its first requests are not measured."""
    def make(code: str, *, each: bool = False) -> Action:
        def run(scene: Scene) -> str:
            job = {"code": fill_in(code, scene.fields), "keys": [*scene.pairs],
                   "pairs": [*scene.pairs.items()] if each else [["", ""]]}
            with subprocess.Popen([*program, interface, CLIENTS], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                  text=True, env=scene.environment() | {"PYTHONPATH": str(CLIENTS)}) as child:
                def step(line: str) -> None:
                    print(line, file=child.stdin, flush=True)
                    assert child.stdout.readline(), f"{interface} has failed in {code}"
                step(json.dumps(job))
                before = cpu_s([child.pid])
                with scene.timed() as cost:
                    step("run")
                cost.client_s = cpu_s([child.pid]) - before
                return child.communicate("report\n")[0]
        return Action(interface, run)
    return make


python = library("Python", sys.executable, HERE / "caller.py")
asyncio = library("asyncio", sys.executable, HERE / "caller.py")
python_etcd3 = library("python3-etcd3", sys.executable, HERE / "caller.py")
typescript = library("TypeScript", "node", HERE / "caller.mjs")
npm_etcd3 = library("npm's etcd3", "node", HERE / "caller.mjs")

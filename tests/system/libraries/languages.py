"""Prepares the client files, their examples and the drivers in a folder, and runs them."""
import contextlib
import json
import os
import pathlib
import queue
import shutil
import subprocess
import sys
import tempfile
import threading

from etcd_compat.programs import install
from support.lib.timing import PATIENCE_S

HERE = pathlib.Path(__file__).resolve().parent
DEPLOY = HERE.parents[2] / "deploy"
WITHOUT_CAS = {name: value for name, value in os.environ.items()  # these take precedence over CONURE_CACERT
               if name not in ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS")}
TRANSPORT = os.environ.get("CONURE_TRANSPORT")  # "fetch" or "http"; without it, only a case with a CA uses node:http


def copy_sources(folder, suffix):
    for source in DEPLOY / "clients", DEPLOY / "docs/examples":
        for path in source.glob(f"*{suffix}"):
            shutil.copy(path, folder)
    shutil.copy(HERE / f"driver{suffix}", folder)


def with_transport(options, environment, ca):
    """The options and the environment with which TypeScript's client takes TRANSPORT."""
    if TRANSPORT == "http":
        return {"ca": ca} | options, environment
    if TRANSPORT == "fetch" and "ca" in options and "cert" not in options:
        options = dict(options)
        return options, environment | {"NODE_EXTRA_CA_CERTS": options.pop("ca")}
    return options, environment


def python(folder):
    """Returns a function that gives the command for the name of a program."""
    copy_sources(folder, ".py")
    return lambda name: [sys.executable, "-B", f"{folder}/{name}.py"]


def asyncio(folder):
    """The driver uses AsyncClient."""
    command = python(folder)
    shutil.copy(HERE / "async_driver.py", folder)
    return lambda name: command("async_driver" if name == "driver" else name)


def require_node():
    if not shutil.which("node") or int(subprocess.check_output(["node", "-p", "parseInt(process.versions.node)"])) < 26:
        install.skip("the PATH has no Node.js 26")


def typescript(folder):
    require_node()
    copy_sources(folder, ".ts")
    return lambda name: ["node", f"{folder}/{name}.ts"]


def tsc(build):
    """Installs the compiler. Returns the command that checks the types of files, with the compiler's defaults."""
    install.provide(build, [install.npm("typescript@7.1.2", "@types/node@26.6.13")])
    modules = pathlib.Path(os.environ.pop("NODE_PATH"))
    return [modules / ".bin/tsc", "--noEmit", "--allowImportingTsExtensions", "--typeRoots", modules / "@types"]


LANGUAGES = {"python": python, "asyncio": asyncio, "typescript": typescript}


class Failure(Exception):
    """What a call has raised."""

    def __init__(self, kind, detail, status):
        super().__init__(f"{kind}: {detail}")
        self.kind, self.status = kind.removeprefix("Conure"), status


class Driver(contextlib.AbstractContextManager):
    """A program with one client. Its methods are the calls of driver.py."""

    def __init__(self, command, environment=None):
        self.log = tempfile.TemporaryFile("w+")
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log,
                                        text=True, env=WITHOUT_CAS | (environment or {}))
        self.responses, self.changes = queue.SimpleQueue(), queue.SimpleQueue()
        threading.Thread(target=self.collect, daemon=True).start()

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()
        with self.log:
            print(self.errors(), end="")

    def errors(self):
        self.log.seek(0)
        return self.log.read()

    def end(self):
        """The program must exit by itself. Returns its standard error."""
        self.process.stdin.close()
        assert self.process.wait(PATIENCE_S) == 0
        return self.errors()

    def collect(self):
        with self.process.stdout as output:
            for line in map(json.loads, output):
                (self.changes if "change" in line else self.responses).put(line)
        self.responses.put({"error": {"kind": "Exit", "detail": "the driver has ended", "status": 0}})

    def send(self, name, *arguments, **options):
        print(json.dumps([name, arguments, options]), file=self.process.stdin, flush=True)

    def result(self):
        response = self.responses.get(timeout=PATIENCE_S)
        if "error" in response:
            raise Failure(**response["error"])
        return response["result"]

    def change(self):
        return self.changes.get(timeout=PATIENCE_S)["change"]

    def __getattr__(self, name):
        def call(*arguments, **options):
            self.send(name, *arguments, **options)
            return self.result()
        return call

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

from support.lib.timing import PATIENCE_S

HERE = pathlib.Path(__file__).resolve().parent
EXAMPLES = HERE.parents[2] / "deploy/docs/examples"
TSC = "tsc --strict --skipLibCheck --target es2022 --module es2022 --moduleResolution node --typeRoots none".split()
NODE_TYPES = "declare module 'node:*';\ndeclare const process: any;\n"  # only Debian's Node.js includes the real ones
WITHOUT_CAS = {name: value for name, value in os.environ.items()  # these take precedence over CONURE_CACERT
               if name not in ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS")}
RELEASES = {"0.8": "d56d350e", "0.9": "46ebca4b"}
RELEASE = os.environ.get("CONURE_CLIENT")  # whose client file to use instead of today's, without examples or a driver
TRANSPORT = os.environ.get("CONURE_TRANSPORT")  # "fetch" or "http"; without it, only a case with a CA uses node:http


def sources(folder, suffix):
    if not RELEASE:
        return [*EXAMPLES.glob(f"*.{suffix}"), HERE / f"driver.{suffix}"]
    path = pathlib.Path(tempfile.mkdtemp(dir=folder), f"conuredb.{suffix}")
    path.write_bytes(subprocess.check_output(["git", "-C", EXAMPLES, "show", f"{RELEASES[RELEASE]}:./{path.name}"]))
    return [path]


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
    for path in sources(folder, "py"):
        shutil.copy(path, folder)
    return lambda name: [sys.executable, "-B", f"{folder}/{name}.py"]


def typescript(folder):
    """Also checks the types. Debian's compiler and Node.js are too old for imports that end in .ts."""
    folder = pathlib.Path(folder)
    for path in sources(folder, "ts"):
        (folder / path.name).write_text(path.read_text().replace(".ts';", ".js';"))
    (folder / "node.d.ts").write_text(NODE_TYPES)
    (folder / "package.json").write_text('{"type": "module"}')
    subprocess.run([*TSC, *folder.glob("*.ts")], cwd=folder, check=True)
    is_old = subprocess.check_output(["node", "--version"]).startswith(b"v18.")  # that of Debian 12
    return lambda name: ["node", *["--experimental-global-webcrypto"] * is_old, f"{folder}/{name}.js"]


LANGUAGES = {"python": python, "typescript": typescript}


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

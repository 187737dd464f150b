#!/usr/bin/python3
"""The installed npm package in each JavaScript runtime, against a node with mTLS, and its types in strict projects.

usage: runtimes.py BUILD [TEST...]

Each runtime runs runtime_program.js, and must then exit by itself. The package is that of the working tree.
"""
import json
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

from etcd_compat.programs import install
from support.lib.node import STABLE_LEADER, Node
from support.lib.pki import Pki
from support.lib.ports import free_ports
from support.lib.relay import Relay
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S
from system.libraries.tunnel import Tunnel

HERE = pathlib.Path(__file__).resolve().parent
CLIENTS = HERE.parents[2] / "deploy/clients"
BUILD = os.path.abspath(sys.argv[1])
# Programs for earlier releases use this TypeScript and these types. installed.py has the latest versions.
TOOLS = "jest@30.5.2", "undici@8.14.1", "typescript@5.9.3", "@types/node@20.19.0"
UNDICIS = {"6.29.2": range(18, 26), "7.30.5": range(20, 99), "8.14.1": range(22, 99)}  # and the fitting Node.js
OLDEST, NEWEST = "nodejs=20", "nodejs"
SYSTEM = shutil.which("node")  # before the others get into the PATH
STRICT = "--noEmit --strict --noUncheckedIndexedAccess --exactOptionalPropertyTypes --target es2022".split()
IMPORT = "import * as conuredb from 'conuredb';\nimport program from './program.cjs';\nawait program(conuredb);\n"
REQUIRE = "require('./program.cjs')(require('conuredb'))"
DISPATCHER = """
import {readFileSync} from 'node:fs';
import {Agent, setGlobalDispatcher} from 'undici';
const {ca, cert, key} = JSON.parse(readFileSync('settings.json'));
setGlobalDispatcher(new Agent({connect: {ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key)}}));
"""
PROXY = """
import {createRequire} from 'node:module';
const undici = createRequire(`${process.env.NODE_PATH}/`)('./undici');
undici.setGlobalDispatcher(new undici.EnvHttpProxyAgent());
const {Client} = await import('conuredb'), db = new Client({retryForMs: 5000}), value = 'x'.repeat(2 ** 20);
const watch = db.watch('key');
await watch.next();
await db.lock('job', ({lease}) => db.put('key', value, {lease}));
console.log((await watch.next()).value.get('key') === value, (await db.txn([], [{delete: {key: 'key'}}])).succeeded);
await db.close();
"""
USE = """
import {Client, type Entry} from 'conuredb';

export async function use(token: string | undefined): Promise<Entry | undefined> {
  using db = new Client({token});
  await using other = new Client({token: () => token ?? '', fetch});
  using cache = await db.cache('config/');
  await using lease = await db.lease({ttlMs: 10_000});
  await db.put('key', cache.get('config/key') ?? '', {lease: lease.id, ifUnchanged: await db.get('key')});
  // @ts-expect-error: without the package's types, this would compile
  await db.put('key', 'value', {ttl: 60});
  return db.get('key');
}
"""
FILES = {
    "package.json": "{}",
    "import.mjs": IMPORT,
    "undici.mjs": "import 'undici';\n" + IMPORT,
    "dispatcher.mjs": DISPATCHER + IMPORT,
    "proxy.mjs": PROXY,
    "require.cjs": REQUIRE,
    "jest.test.js": f"test('the client', () => {REQUIRE}, {PATIENCE_S * 1000});",
    "use.ts": USE, "use.cts": USE, "use.mts": USE,
}


def program(package, name):
    install.provide(BUILD, [install.conda(package, name)])
    return shutil.which(name)


class Runtimes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="conure-")))
        install.provide(BUILD, [install.conda(NEWEST, "node"), install.npm(*TOOLS)])
        cls.tools = pathlib.Path(os.environ.pop("NODE_PATH"))
        cls.undicis = {}
        for version in UNDICIS:
            install.provide(BUILD, [install.npm(f"undici@{version}")])
            cls.undicis[version] = os.environ.pop("NODE_PATH")
        for name, text in FILES.items():
            (folder / name).write_text(text)
        shutil.copy(HERE / "runtime_program.js", folder / "program.cjs")
        shutil.copytree(CLIENTS, folder / "source", ignore=shutil.ignore_patterns("build", "dist"))
        subprocess.run('npm install --no-audit --no-fund "./$(npm pack --silent ./source)"', shell=True, cwd=folder,
                       check=True)
        shutil.move(folder / "source/conuredb.ts", folder)
        shutil.rmtree(folder / "source")
        (folder / "node_modules/undici").symlink_to(cls.tools / "undici")
        cls.pki = Pki(folder, ["127.0.0.1"])
        cls.other_ca = cls.pki.issue("other-ca")[0]

    def output_of(self, *command):
        done = subprocess.run(command, cwd=self.folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=PATIENCE_S, env=os.environ | {"DENO_NO_UPDATE_CHECK": "1", "DO_NOT_TRACK": "1"})
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def check(self, runtime, *arguments, has_tls=True, client_has_tls=True):
        """The clients' timeouts are longer than the test waits, so a request that is left over fails it."""
        print(self.output_of(runtime, "--version"), end="", flush=True)
        node = self.enterContext(Node(BUILD, *STABLE_LEADER, has_etcd=False, pki=self.pki if has_tls else None))
        relay = self.enterContext(Relay(node.url))
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        (self.folder / "settings.json").write_text(json.dumps({
            "node": node.url, "relay": relay.url, "silent": f"{node.scheme}://127.0.0.1:{silent.getsockname()[1]}",
            "clientHasTls": has_tls and client_has_tls,
            "ca": self.pki.ca, "cert": self.pki.cert, "key": self.pki.key, "otherCa": self.other_ca,
            "patienceMs": 2 * PATIENCE_S * 1000}))
        output = self.output_of(runtime, *arguments)
        self.assertIn("all steps have passed", output)
        self.assertNotRegex(output, "Warning|resuming after")
        self.assertEqual(relay.connections, 1, "the cache has reconnected")

    def test_require(self):
        """Like Node.js before 20.19, it then gets the CommonJS build."""
        self.check(program(OLDEST, "node"), "--no-experimental-require-module", "require.cjs")

    def test_jest(self):
        self.check(program(OLDEST, "node"), self.tools / "jest/bin/jest.js", "--runInBand", "--no-cache")

    def test_jest_where_node_can_require_modules(self):
        """Jest must not take the condition module-sync for its own."""
        self.check(program(NEWEST, "node"), self.tools / "jest/bin/jest.js", "--runInBand", "--no-cache")

    def test_beside_undici(self):
        self.check(program(NEWEST, "node"), "undici.mjs")

    def test_dispatcher_of_the_program_has_the_certificates(self):
        self.check(program(NEWEST, "node"), "dispatcher.mjs", client_has_tls=False)

    def test_proxies_of_each_undici(self):
        """The client's address for the node is wrong, so only requests through the proxy arrive."""
        runtimes = SYSTEM, program(OLDEST, "node"), program(NEWEST, "node")
        node = self.enterContext(Node(BUILD, has_etcd=False, tls_cert=self.pki.server_cert,
                                      tls_key=self.pki.server_key))
        proxy = self.enterContext(Tunnel(node.url))
        self.enterContext(unittest.mock.patch.dict(
            os.environ, CONURE_SERVERS=f"https://127.0.0.1:{free_ports(1)[0]}", NODE_EXTRA_CA_CERTS=self.pki.ca,
            https_proxy=f"http://{proxy.address}", no_proxy="", NO_PROXY="", NODE_NO_WARNINGS="1"))
        for runtime in runtimes:
            major = int(self.output_of(runtime, "--print", "parseInt(process.versions.node)"))
            for version in [version for version, majors in UNDICIS.items() if major in majors]:
                os.environ["NODE_PATH"] = self.undicis[version]
                with self.subTest(node=major, undici=version):
                    print(f"Node.js {major} with undici {version}", flush=True)
                    flags = ["--experimental-global-webcrypto"] * (major == 18)
                    self.assertEqual(self.output_of(runtime, *flags, "proxy.mjs"), "true true\n")

    def test_bun(self):
        for has_tls in True, False:
            self.check(program("bun", "bun"), "import.mjs", has_tls=has_tls)

    def test_deno(self):
        for has_tls in True, False:
            self.check(program("deno", "deno"), "run", "--allow-net=127.0.0.1", "--allow-read", "--allow-env",
                       "--allow-sys=hostname", "import.mjs", has_tls=has_tls)

    def test_import_and_require_yield_the_same_classes(self):
        same = "import('conuredb').then((module) => assert.equal(module.Conflict, require('conuredb').Conflict))"
        for package in OLDEST, NEWEST:
            self.assertEqual(self.output_of(program(package, "node"), "--eval", same), "")

    def tsc(self, *arguments):
        self.output_of(program(NEWEST, "node"), self.tools / "typescript/bin/tsc", *STRICT, *arguments)

    def tsc_without_dom(self, *arguments):
        self.tsc("--lib", "es2022,esnext.disposable", "--typeRoots", self.tools / "@types", *arguments)

    def test_types_of_the_source(self):
        self.tsc_without_dom("--module", "nodenext", "conuredb.ts")

    def test_types_of_the_package(self):
        """Unlike nodenext, node16 does not let CommonJS use the types of an ES module."""
        for module, resolution, *files in [("commonjs", "node10", "use.ts"), ("preserve", "bundler", "use.ts"),
                                           ("node16", "node16", "use.cts", "use.mts"),
                                           ("nodenext", "nodenext", "use.cts", "use.mts")]:
            with self.subTest(resolution):
                self.tsc_without_dom("--module", module, "--moduleResolution", resolution, *files)

    def test_types_without_those_of_node(self):
        self.tsc("--lib", "es2022,dom,esnext.disposable", "--module", "nodenext", "--typeRoots", "none", "use.cts",
                 "use.mts", "conuredb.ts")


if __name__ == "__main__":
    run_tests(argv=[sys.argv[0], *(f"Runtimes.{name}" for name in sys.argv[2:])])

#!/usr/bin/python3
"""Installs the npm package of the working tree outside the checkout, and uses it against a node with mTLS.

usage: npm_package.py BUILD [CLASS[.TEST]]

Most cases run npm_program.js, which must then exit by itself.
"""
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest

from etcd_compat.programs import install
from support.lib.node import STABLE_LEADER, Node
from support.lib.pki import Pki
from support.lib.ports import free_ports
from support.lib.relay import Relay
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S
from system.libraries.languages import DEPLOY, HERE, require_node, tsc
from system.libraries.tunnel import Tunnel

BUILD = os.path.abspath(sys.argv[1])
INSTALL = re.search("^npm install .*", (DEPLOY / "docs/clients.md").read_text(), re.M)[0]
STRICT = "--noUncheckedIndexedAccess", "--exactOptionalPropertyTypes"
IMPORT = "import * as conuredb from 'conuredb';\nimport program from './program.cjs';\nawait program(conuredb);\n"
REQUIRE = "require('./program.cjs')(require('conuredb'))"
DISPATCHER = """
import {readFileSync} from 'node:fs';
import {Agent, setGlobalDispatcher} from 'undici';
const {ca, cert, key} = JSON.parse(readFileSync('settings.json'));
setGlobalDispatcher(new Agent({connect: {ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key)}}));
"""
PROXY = """
import {EnvHttpProxyAgent, setGlobalDispatcher} from 'undici';
setGlobalDispatcher(new EnvHttpProxyAgent());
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
    "use.cts": USE, "use.mts": USE,
}


class Project(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="conure-")))
        for name, text in FILES.items():
            (folder / name).write_text(text)
        shutil.copy(HERE / "npm_program.js", folder / "program.cjs")
        shutil.copytree(DEPLOY / "clients", folder / "source", ignore=shutil.ignore_patterns("build", "dist"))
        cls.installation = subprocess.check_output(INSTALL.replace("~/conuredb/deploy/clients", "./source"), shell=True,
                                                   cwd=folder, stderr=subprocess.STDOUT, text=True)
        shutil.move(folder / "source/conuredb.ts", folder)
        shutil.rmtree(folder / "source")
        cls.pki = Pki(folder, ["127.0.0.1"])
        cls.other_ca = cls.pki.issue("other-ca")[0]

    def output_of(self, *command, **environment):
        done = subprocess.run(command, cwd=self.folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=PATIENCE_S, env=os.environ | environment)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def check(self, *arguments, has_tls=True, client_has_tls=True):
        """The clients' timeouts are longer than the test waits, so a request that is left over fails it."""
        node = self.enterContext(Node(BUILD, *STABLE_LEADER, has_etcd=False, pki=self.pki if has_tls else None))
        relay = self.enterContext(Relay(node.url))
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        (self.folder / "settings.json").write_text(json.dumps({
            "node": node.url, "relay": relay.url, "silent": f"{node.scheme}://127.0.0.1:{silent.getsockname()[1]}",
            "clientHasTls": has_tls and client_has_tls,
            "ca": self.pki.ca, "cert": self.pki.cert, "key": self.pki.key, "otherCa": self.other_ca,
            "patienceMs": 2 * PATIENCE_S * 1000}))
        output = self.output_of("node", *arguments)
        self.assertIn("all steps have passed", output)
        self.assertNotRegex(output, "Warning|resuming after")
        self.assertEqual(relay.connections, 1, "the cache has reconnected")


class Alone(Project):
    def test_installation_does_not_warn(self):
        self.assertIn("added 1 package", self.installation)
        self.assertNotRegex(self.installation, "(?i)warn")

    def test_import(self):
        self.check("import.mjs", has_tls=False)

    def test_require(self):
        self.check("require.cjs")

    def test_import_and_require_yield_the_same_classes(self):
        same = "import('conuredb').then((module) => assert.equal(module.Conflict, require('conuredb').Conflict))"
        self.assertEqual(self.output_of("node", "--eval", same), "")

    def test_types_of_the_source(self):
        self.output_of(*tsc(BUILD), *STRICT, "--lib", "es2026", "conuredb.ts")

    def test_types_of_the_package(self):
        """They need either those of Node.js, or those of the DOM, which are the default."""
        for options in ["--module", "nodenext", "--lib", "es2026", "--types", "node"], ["--module", "preserve"]:
            with self.subTest(options):
                self.output_of(*tsc(BUILD), *STRICT, *options, "use.cts", "use.mts")


class WithOtherPackages(Project):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        install.provide(BUILD, [install.npm("jest@30.5.2", "undici@8.14.1")])
        cls.modules = pathlib.Path(os.environ.pop("NODE_PATH"))
        (cls.folder / "node_modules/undici").symlink_to(cls.modules / "undici")

    def test_jest(self):
        self.check("--experimental-vm-modules", "--disable-warning=ExperimentalWarning",
                   self.modules / "jest/bin/jest.js", "--runInBand", "--no-cache")

    def test_beside_undici(self):
        self.check("undici.mjs")

    def test_dispatcher_of_the_program_has_the_certificates(self):
        self.check("dispatcher.mjs", client_has_tls=False)

    def test_proxy_of_undici(self):
        """The client's address for the node is wrong, so only requests through the proxy arrive."""
        node = self.enterContext(Node(BUILD, has_etcd=False, tls_cert=self.pki.server_cert,
                                      tls_key=self.pki.server_key))
        proxy = self.enterContext(Tunnel(node.url))
        output = self.output_of("node", "proxy.mjs", CONURE_SERVERS=f"https://127.0.0.1:{free_ports(1)[0]}",
                                NODE_EXTRA_CA_CERTS=self.pki.ca, https_proxy=f"http://{proxy.address}", no_proxy="",
                                NO_PROXY="")
        self.assertEqual(output, "true true\n")


if __name__ == "__main__":
    require_node()
    run_tests(argv=[sys.argv[0], *sys.argv[2:]])

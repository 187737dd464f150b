"""One node of ConureDB or of etcd."""
import base64
import json
import re
import ssl
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request

from support.lib.http_client import bearer, figures, request
from support.lib.ports import free_ports
from support.lib.process import Process
from support.lib.timing import PATIENCE_S

STABLE_LEADER = ["--election-timeout=10s"]  # for tests that allow no error, also on a busy machine


def output_of(*command):
    """Shows the standard error of the program only if it fails."""
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode:
        print(done.stderr, end="", file=sys.stderr)
    done.check_returncode()
    return done.stdout.strip()


def check_store(build, path):
    """The conure.db must be intact, and its system records consistent."""
    done = subprocess.run([f"{build}/conure-storaged", "--check", path], capture_output=True, text=True)
    assert (done.returncode, done.stdout, done.stderr) == (0, f"{path}: clean (0 findings)\n", ""), done


def new_secret(build, kind, path):
    """Creates the file of a cluster "key" or of a "token", and returns its path."""
    output_of(f"{build}/conure-launch", f"new-{kind}", path)
    return path


class Member(Process):
    """What both programs have in common. A change to an attribute applies from the next start."""

    def __init__(self, build, *flags, name="n0", host="127.0.0.1", ports=None, pki=None, folder=None, prefix=(),
                 environment=None, **settings):
        """`ports` are those of etcd's API, Raft and HTTP. With a pki.Pki, clients need mTLS."""
        super().__init__(name, folder=folder, prefix=prefix, environment=environment)
        self.build, self.flags, self.pki, self.data = build, [*flags], pki, self.folder / name
        self.etcd, self.raft, self.http = (f"{host}:{port}" for port in ports or free_ports(3))
        self.settings = (pki.settings() if pki else {}) | settings
        self.context = None  # for the requests of the test, which trust any certificate
        if "tls_cert" in self.settings:
            self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            self.context.check_hostname, self.context.verify_mode = False, ssl.CERT_NONE
        if pki:
            self.context.load_cert_chain(pki.cert, pki.key)
        self.scheme = "https" if self.context else "http"
        self.url = f"{self.scheme}://{self.http}"

    @property
    def etcd_url(self):
        return f"{self.scheme}://{self.etcd}"

    def urlopen(self, url, body=None, headers=None, method=None):
        message = urllib.request.Request(url, body.encode() if isinstance(body, str) else body, headers or {},
                                         method=method)
        return urllib.request.urlopen(message, timeout=PATIENCE_S, context=self.context)

    def open_v3(self, path, headers=None, /, **fields):
        """A request to etcd's JSON API, in which bytes become base64."""
        body = json.dumps(fields, default=lambda data: base64.b64encode(data).decode())
        return self.urlopen(f"{self.etcd_url}/v3/{path}", body, headers)

    def v3(self, path, headers=None, /, **fields):
        """The first message of the response."""
        with self.open_v3(path, headers, **fields) as response:
            message = json.loads(response.readline())
        return message.get("result", message)


class Node(Member):
    """conure-launch. `settings` are configuration keys; it gets them as "flags", from a "file" or from the
    "environment", as `source` says."""

    def __init__(self, build, *flags, has_etcd=True, source="flags", **options):
        super().__init__(build, *flags, **options)
        self.source, self.config = source, self.folder / f"{self.name}.yaml"
        self.release = None  # the folder with other programs to run than those of `build`
        if not has_etcd:
            self.etcd = None

    def configuration(self):
        own = {"node_id": self.name, "data_dir": self.data, "raft_addr": self.raft, "http_addr": self.http,
               "etcd_addr": self.etcd}
        return {key: value for key, value in (own | self.settings).items() if value is not None}

    def command(self):
        launch, settings = f"{self.release or self.build}/conure-launch", self.configuration().items()
        if self.source == "file":
            text = "".join(f"{key}: {value}\n" for key, value in settings)
            content = re.sub(r"(?m)(?<=_addr: )\[.*\]:\d+$", r'"\g<0>"', text).encode()  # IPv6 needs quotes
            if not self.config.exists() or self.config.read_bytes() != content:  # a starting node may be reading it
                self.config.write_bytes(content)
            return [launch, "--config", self.config, *self.flags]
        flags = [f"--{key.replace('_', '-')}={value}" for key, value in settings if self.source == "flags"]
        return [launch, *flags, *self.flags]

    def variables(self):
        settings = self.configuration() if self.source == "environment" else {}
        return super().variables() | {f"CONURE_{key.upper()}": str(value) for key, value in settings.items()}

    def is_ready(self):
        """Each front end learns by itself that the node has joined and caught up, so each listener is asked."""
        probes = (self.http, "/readyz"), (self.admin_socket, "/readyz"), (self.etcd, "/readyz?exclude=non_learner")
        return all(request(address, f"GET {target}", context=self.context)[0] == 200
                   for address, target in probes if address)

    @property
    def admin_socket(self):
        return self.data / "run/admin.sock"

    def pid(self, daemon):
        return int((self.data / f"run/{daemon}.lock").read_text())

    def restore(self, backup, *flags):
        """Creates the data directory, and returns what the command prints."""
        command = [f"{self.build}/conure-launch", "restore", backup, f"--node-id={self.name}",
                   f"--data-dir={self.data}", f"--raft-addr={self.raft}", *flags]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert done.returncode == 0, done.stdout
        return done.stdout

    # ---- on the admin socket, which needs no token ----

    def shell(self, *words):
        """What conure-repl prints. A failure raises subprocess.CalledProcessError."""
        return output_of(f"{self.build}/conure-repl", f"--data-dir={self.data}", f"--timeout={PATIENCE_S}s", *words)

    def admin_get(self, target):
        status, body = request(self.admin_socket, f"GET {target}")
        if status != 200:
            raise OSError(f"GET {target}: {status} {body}")
        return body.decode()

    def status(self):
        return json.loads(self.admin_get("/status"))

    def is_leader(self):
        return self.status()["is_leader"]

    def voters(self):
        return sum(member["suffrage"] == "voter" for member in json.loads(self.admin_get("/raft/config"))["servers"])

    def figures(self):
        return figures(self.admin_get("/metrics"))

    # ---- on the HTTP port; an error status raises urllib.error.HTTPError ----

    def open(self, target, body=None, method=None, token=None):
        return self.urlopen(self.url + target, body, bearer(token), method)

    def ask(self, method, target, body=None, token=None):
        with self.open(target, body, method, token) as response:
            return response.read().decode(errors="surrogateescape")

    def put(self, key, value):
        """Returns the revision."""
        with self.open(f"/kv?key={urllib.parse.quote(key, safe='')}", value, "PUT") as response:
            return int(response.headers["ETag"].strip('"'))

    def get(self, key):
        """The value, or None."""
        try:
            return self.ask("GET", f"/kv?key={urllib.parse.quote(key, safe='')}")
        except urllib.error.HTTPError as error:
            if error.code != 404:
                raise
            return None

    def grant(self):
        """The id of a new lease, which outlasts a test."""
        return json.loads(self.ask("POST", "/leases?ttl=5000s"))["id"]

    def lease_of(self, key):
        """The lease of a key that exists, or None."""
        line = self.ask("GET", f"/kv?prefix={urllib.parse.quote(key, safe='')}&leases=true&limit=1").splitlines()[0]
        found = json.loads(line)
        assert found.get("key") == key, line
        return json.loads(self.ask("GET", f"/leases/{found['lease']}")) if "lease" in found else None


class EtcdNode(Member):
    """The same interface, as far as etcd has it. `members` are those of its initial cluster."""
    FLAGS = {"tls_cert": "cert-file", "tls_key": "key-file", "tls_client_ca": "trusted-ca-file"}

    def __init__(self, *flags, program="etcd", **options):
        super().__init__(None, *flags, **options)
        self.program, self.members = program, [self]

    def peer_url(self):
        return f"http://{self.settings.get('raft_advertise_addr', self.raft)}"

    def identity(self):
        return [f"--name={self.name}", f"--data-dir={self.data}", f"--initial-advertise-peer-urls={self.peer_url()}",
                "--initial-cluster=" + ",".join(f"{each.name}={each.peer_url()}" for each in self.members)]

    def command(self):
        tls = [f"--{flag}={self.settings[key]}" for key, flag in self.FLAGS.items() if key in self.settings]
        return [self.program, *self.identity(), f"--listen-peer-urls=http://{self.raft}",
                f"--listen-client-urls={self.etcd_url}", f"--advertise-client-urls={self.etcd_url}",
                *tls, *["--client-cert-auth"] * ("tls_client_ca" in self.settings), *self.flags]

    def is_ready(self):
        return request(self.etcd, "GET /health", context=self.context)[0] == 200

    def restore(self, snapshot, program="etcdctl"):
        output_of(program, "snapshot", "restore", snapshot, *self.identity())

    def is_leader(self):
        status = self.v3("maintenance/status")
        return status["leader"] == status["header"]["member_id"]

    def voters(self):
        return sum(not member.get("isLearner") for member in self.v3("cluster/member/list")["members"])

    def figures(self):
        return figures(request(self.etcd, "GET /metrics", context=self.context)[1].decode())

#!/usr/bin/python3
"""Does the work of one cell with one process of curl, as main.go does with the Go clients.

usage: curl.py CLIENT URL CA WORK CALLERS CALLS BYTES

curl gets all transfers at its start. The first is the bystander's watch, and the bystander's puts are among the calls.
"""
import base64
import json
import pathlib
import random
import subprocess
import sys
import tempfile

from support.lib.timing import PATIENCE_S, wait_for
from system.fast_clients.cells import LEASE, MESSAGES

TIMED_OUT = 28  # an exit code of curl
TRANSFERS_MAX = 100  # at once; for more, curl would open a second connection of HTTP/2
RESULT = "%{stderr}%{urlnum} %{exitcode} %{http_code} %{size_download} %{num_connects} %{errormsg}\\n"
GIVES_UP_S = {"watches": 0.02, "deadlines": 0.003, "abandoned": 0.05}  # curl cannot cancel a transfer otherwise


def encoded(**fields):
    return json.dumps(fields, default=lambda data: base64.b64encode(data).decode())


class HttpApi:
    """A request is its method, its target, its body, and the least size of its response."""
    LAST_EVENT = '"last"'

    def put(self, key, value):
        return "PUT", f"/kv/{key}", value, 1

    def get(self, key, size):
        return "GET", f"/kv/{key}", "", size

    def list(self, size):
        return "GET", "/kv?prefix=list/", "", size

    def snapshot(self, size):
        return "GET", "/backup", "", size

    def renew(self):
        return "POST", f"/leases/{LEASE}", "", 1

    def stream(self):
        return "GET", "/watch?prefix=list/&initial=true&keys_only=true&until=now", "", 40 * MESSAGES

    def watch(self, key):
        return "GET", f"/watch?key={key}", "", 0


class JsonApi:
    LAST_EVENT = base64.b64encode(b"last").decode()

    def put(self, key, value):
        return "POST", "/v3/kv/put", encoded(key=key.encode(), value=value.encode()), 1

    def get(self, key, size):
        return "POST", "/v3/kv/range", encoded(key=key.encode()), size * 4 // 3

    def list(self, size):
        return "POST", "/v3/kv/range", encoded(key=b"list/", range_end=b"list0"), size * 4 // 3

    def snapshot(self, size):
        return "POST", "/v3/maintenance/snapshot", "{}", size * 4 // 3

    def renew(self, count=1):
        return "POST", "/v3/lease/keepalive", f"{encoded(ID=LEASE)}\n" * count, 100 * count

    def stream(self):
        return self.renew(MESSAGES)

    def watch(self, key):
        return "POST", "/v3/watch", encoded(create_request={"key": key.encode()}), 0


def requests_of(api, work, size):
    small, whole_list = [api.put("written", "v" * size)] + 3 * [api.get("small", size)], [api.list(size)]
    return {"small": small, "renewals": [api.renew()], "watches": [api.watch("small")], "deadlines": small,
            "messages": [api.stream()], "lists": whole_list, "small_reads": whole_list, "abandoned": whole_list,
            "values": [api.get("large", size)], "snapshot": [api.snapshot(size)], "uploads": small[:1]}[work]


class Curl:
    def __init__(self, folder, client, url, ca):
        self.folder, self.url, self.bodies = folder, url, {}
        self.is_http2 = client.endswith("2")
        self.options = ["http2" if self.is_http2 else "http1.1", f"cacert {ca}", "noproxy *", "silent",
                        f'write-out "{RESULT}"']

    def transfer(self, request, *options):
        """Its lines in curl's configuration."""
        method, target, body, _ = request
        if body and body not in self.bodies:
            self.bodies[body] = self.folder / f"body{len(self.bodies)}"
            self.bodies[body].write_text(body)
        data = [f"data-binary @{self.bodies[body]}"] if body else []
        return "\n".join([*self.options, f"request {method}", f'url "{self.url}{target}"', *data, *options])

    def start(self, name, transfers, *flags):
        if self.is_http2 and self.url.startswith("http:"):  # curl 7.88 fails if a later transfer has this option
            transfers[0] += "\nhttp2-prior-knowledge"
        (self.folder / name).write_text("\nnext\n".join(transfers))
        return subprocess.Popen(["curl", "--disable", "--no-progress-meter", "--config", self.folder / name, *flags],
                                stderr=subprocess.PIPE, text=True)


def plan(api, work, callers, calls, size):
    """Each transfer after the watch: its request, its options, and whether curl may give it up."""
    requests, limit_s = requests_of(api, work, size), GIVES_UP_S.get(work)
    for number in range(calls):
        seconds = random.uniform(0.001, limit_s) if limit_s else PATIENCE_S
        options = [f"max-time {seconds:.3f}", *["limit-rate 100M"] * (work == "small_reads")]
        yield random.choice(requests), options, bool(limit_s)
        if number % callers == 0:
            yield api.put("bystander", "v"), [f"max-time {PATIENCE_S}"], False


def count_connections(process, planned):
    """Checks the result of each transfer. Returns how many connections they have opened."""
    connections = 0
    for _ in planned:
        line = process.stderr.readline().strip()
        number, code, status, size, connects = map(int, line.split()[:5])
        if not number:
            sys.exit(f"the bystander's watch has ended: {line}")
        (method, target, _, size_min), _, may_time_out = planned[number - 1]
        if not (code == TIMED_OUT and may_time_out or (code, status) == (0, 200) and size >= size_min):
            sys.exit(f"{method} {target}: exit code {code}, status {status}, {size} bytes {' '.join(line.split()[5:])}")
        connections += connects
    return connections


def run(curl, api, work, callers, calls, size):
    callers = min(callers, TRANSFERS_MAX - 1)
    planned, events = list(plan(api, work, callers, calls, size)), curl.folder / "events"
    transfers = [curl.transfer(api.watch("bystander"), f"output {events}", "no-buffer"),
                 *(curl.transfer(request, "output /dev/null", *options) for request, options, _ in planned)]
    process = curl.start("work", transfers, "--parallel", "--parallel-max", str(callers + 1),
                         *["--parallel-immediate"] * (not curl.is_http2))

    def has_last_event():
        if process.poll() is not None:
            sys.exit(f"the bystander's watch has ended: {process.stderr.read()}")
        curl.start("last", [curl.transfer(api.put("bystander", "last"), "output /dev/null")]).communicate()
        return api.LAST_EVENT in events.read_text()

    try:
        connections = count_connections(process, planned)
        wait_for("the last event of the bystander's watch", has_last_event)
    finally:
        process.kill()
    # With HTTP/1.1, curl gives a transfer up by closing its connection.
    if connections > (0 if curl.is_http2 else callers + calls * (work in GIVES_UP_S)):
        sys.exit(f"a connection was closed: curl has opened {connections} beside that of the watch")


def main(client, url, ca, work, *numbers):
    with tempfile.TemporaryDirectory() as folder:
        api = JsonApi() if "json" in client else HttpApi()
        run(Curl(pathlib.Path(folder), client, url, ca), api, work, *map(int, numbers))


if __name__ == "__main__":
    main(*sys.argv[1:])

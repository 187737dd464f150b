#!/usr/bin/python3
"""Plays the incidents of deploy/docs/monitoring.md on three nodes with mTLS, and runs the page's commands.

usage: incidents.py [--no-console] [--print] BUILD DOCUMENT

README.md describes the page's events, and how output is compared. --print shows what each command prints.
"""
import argparse
import asyncio
import contextlib
import os
import re
import subprocess
import sys
import tempfile
import threading
import time

from system.docs import examples
from system.docs.workload import EDITED_KEY, Workload
from support.lib.cluster import HOSTS, Cluster
from support.lib.node import STABLE_LEADER
from support.lib.pki import Pki
from support.lib.timing import PATIENCE_S

AN_HOUR_AGO = "--since 1h"


def matches(expected, printed):
    """Figures and the widths of columns may differ. Only a line "..." stands for other lines, so the order counts."""
    def lines_of(text):
        return examples.without_figures(text).splitlines()
    pattern = "".join("(.*\n)*" if line == "..." else re.escape(line) + "\n" for line in lines_of(expected))
    return re.fullmatch(pattern, "".join(line + "\n" for line in lines_of(printed))) is not None


def start_tunnel(node):
    """Returns a URL at which the browser reaches the node, because headless Chromium cannot choose a certificate."""
    async def copy(reader, writer):
        with contextlib.suppress(OSError), contextlib.closing(writer):
            while part := await reader.read(65536):
                writer.write(part)

    async def serve(reader, writer):
        node_reader, node_writer = await asyncio.open_connection(*node.http.split(":"), ssl=node.context)
        await asyncio.gather(copy(reader, node_writer), copy(node_reader, writer))

    loop = asyncio.new_event_loop()
    server = loop.run_until_complete(asyncio.start_server(serve, "127.0.0.1", 0))
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return f"http://localhost:{server.sockets[0].getsockname()[1]}"


class Console:
    """Each method takes the steps that the page describes."""

    def __init__(self, browser, nodes, token):
        self.browser, self.url = browser, start_tunnel(nodes[0])
        browser.open(f"{self.url}/console/icon.svg")
        browser.driver.execute_script("sessionStorage.setItem('token', arguments[0])", token)

    def show(self, view, *arguments):
        view(self, *arguments)
        assert not (errors := self.browser.errors()), errors
        self.browser.open("about:blank")

    def await_row(self, selector, *texts):
        def text():
            return "".join(row.get_attribute("textContent") for row in self.browser.all(selector))
        self.browser.wait(lambda: all(each in text() for each in texts), f"{selector} has {texts}")

    def growth(self, since):
        self.browser.open(f"{self.url}/#/keys?since={since}")
        for folder in "/", "registry/jobs/":
            link = f"main .shares tbody tr:first-child a[title='{folder}']"
            self.browser.find(link)
            self.await_row("main .shares tbody tr:first-child", "cert:job-controller")
            self.browser.click(link)

    def load(self, _):
        """The lister uses another node than the console."""
        self.browser.open(f"{self.url}/#/cluster")
        self.await_row("[aria-label='Busiest clients'] tbody tr:first-child", "cert:inventory", "/registry/pods/")
        self.await_row("[aria-label='Busiest prefixes'] tbody tr:first-child", "/registry/pods/")

    def versions(self, _):
        self.browser.open(f"{self.url}/#/keys/{EDITED_KEY}")
        self.browser.click("summary", "Earlier versions")
        self.await_row(".versions tbody tr:nth-child(2)", "token:alice", '"db":"test"')
        self.await_row(".versions tbody tr:nth-child(3)", "token:deploy", '"db":"prod"')
        self.browser.open(f"{self.url}/#/changes/config/")
        self.await_row(".lines li:nth-child(2)", EDITED_KEY, "token:alice")


INCIDENTS = {"a controller creates jobs without end": Workload.start_controller,
             "a client lists all pods in a loop": Workload.start_lister, "alice makes a bad edit": Workload.edit_badly}
VIEWS = {"the console shows the growth": Console.growth, "the console shows the load": Console.load,
         "the console shows the versions": Console.versions}


def run_until_expected(command, expected, environment):
    """`top` reports the last seconds, so it may take some until it shows an incident. Other commands run once."""
    until = time.monotonic() + PATIENCE_S
    while True:
        done = subprocess.run(["bash", "-o", "pipefail", "-c", command], env=environment, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE_S)
        if not done.returncode and matches(expected, done.stdout):
            return done.stdout
        if " top" not in command or time.monotonic() > until:
            raise AssertionError(f"{command}\n--- expected\n{expected}"
                                 f"--- printed, with exit code {done.returncode}\n{done.stdout}")
        time.sleep(0.5)


def play(options, stack):
    pki = Pki(stack.enter_context(tempfile.TemporaryDirectory(prefix="conure-incidents-")), HOSTS)
    cluster = Cluster(options.build, *STABLE_LEADER, hosts=[], has_key=True, pki=pki)
    for number, host in enumerate(HOSTS, 1):
        cluster.add(name=f"node{number}", host=host)
    first = stack.enter_context(cluster).nodes[0]
    token = first.shell("token", "create", "operator", "--all")
    environment = os.environ | {"PATH": f"{os.path.abspath(options.build)}:{os.environ['PATH']}", "CONURE_TOKEN": token,
                                "CONURE_SERVER": first.url, "CONURE_CACERT": pki.ca, "CONURE_CLIENT_CERT": pki.cert,
                                "CONURE_CLIENT_KEY": pki.key}
    console = None
    if not options.no_console:
        from system.console.browser import Browser  # only this needs Selenium
        console = Console(stack.enter_context(Browser()), cluster.nodes, token)
    workload = stack.enter_context(Workload(cluster))
    workload.start_ordinary()
    calm = first.v3("kv/range", key=b"\0")["header"]["revision"]
    unplayed = set(INCIDENTS) | set(VIEWS)
    for prompt, command, lines in examples.split(options.document, "incidents"):
        if prompt:
            printed = run_until_expected(command.replace(AN_HOUR_AGO, f"--since {calm}"), "".join(lines), environment)
            print(f"{prompt} {command}\n{printed if options.print else ''}", end="", flush=True)
        elif command:
            unplayed.remove(command)
            if command in INCIDENTS:
                INCIDENTS[command](workload)
            elif console:
                console.show(VIEWS[command], calm)
    assert not unplayed, f"the page lacks the events {unplayed}"


def main():
    parser = argparse.ArgumentParser(description=__doc__, usage=argparse.SUPPRESS,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--no-console", action="store_true")
    parser.add_argument("--print", action="store_true")
    parser.add_argument("build")
    parser.add_argument("document")
    with contextlib.ExitStack() as stack:
        play(parser.parse_args(), stack)


if __name__ == "__main__":
    sys.exit(main())

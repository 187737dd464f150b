#!/usr/bin/python3
"""Takes the pictures of the README and the tour from a real cluster: the console in Chromium, and the shell in tmux.

usage: PYTHONPATH=tests CONURE_BIN=build tests/system/console/pictures.py [FOLDER]

Besides the browser, it needs the packages tmux and pngquant. Look at the pictures before you commit them.
"""

import html
import json
import os
import subprocess
import sys
from pathlib import Path
from urllib.parse import quote

from browser import Browser
from support.lib.timing import wait_for
from page_test import BUILD, make_cluster

FOLDER = Path(__file__).resolve().parents[3] / "deploy/docs/pictures"
WIDTH = 1100
CONFIGURATION = """\
currency: EUR
checkout:
  timeout: {timeout}s
  retries: 3
"""
# What is typed, and a text with which its output ends.
SESSION = [("scan config/ --keys", "config/shop.yaml"), ("log config/da\t", "token:deploy"),
           ("diff config/sh\t", "+  timeout"), ("members", "node3")]
TERMINAL = """<body style="margin: 0; background: #1b2228; color: #e4e9ed">
<pre style="margin: 0; padding: 16px; font: 15px/1.35 'DejaVu Sans Mono'">{}</pre>"""


def fill(node):
    """Returns the token of alice."""
    alice, deploy, web = (node.shell("token", "create", name, "--all") for name in ("alice", "deploy", "web"))

    def put_all(values, token):
        puts = [{"put": {"key": key, "value": value}} for key, value in values.items()]
        node.ask("POST", "/txn", json.dumps({"then": puts}), token=token)

    put_all({f"jobs/{number}": "done " * 200 for number in range(900)}, web)
    put_all({f"sessions/{number * 7919}": "cart " * 80 for number in range(600)}, web)
    put_all({f"services/web-{number}": f"10.0.0.{number}:8080" for number in range(1, 13)}, web)
    for name in "billing", "mail", "search", "shop":
        put_all({f"config/{name}.yaml": CONFIGURATION.format(timeout=30)}, deploy)
    put_all({"config/database": "db1.example.com"}, deploy)
    put_all({"config/database": "test-db.example.com"}, alice)
    node.ask("DELETE", "/kv/config/mail.yaml", token=deploy)
    put_all({"config/shop.yaml": CONFIGURATION.format(timeout=3)}, alice)
    return alice


def record_shell(node, token):
    """The screen of a terminal after SESSION."""
    environment = os.environ | {"CONURE_SERVER": node.url, "CONURE_TOKEN": token, "XDG_STATE_HOME": str(node.folder)}

    def tmux(*words):
        return subprocess.check_output(["tmux", "-S", node.folder / "tmux", *words], env=environment, text=True)

    def is_done(count, text):
        outputs = tmux("capture-pane", "-p").split("conure>")
        return len(outputs) == count + 2 and text in outputs[-2]

    tmux("new-session", "-d", "-x", "116", "-y", "40", f"{BUILD}/conure-repl")
    try:
        wait_for("the prompt", lambda: is_done(0, ""))
        for count, (line, text) in enumerate(SESSION, 1):
            tmux("send-keys", "-l", line + "\r")
            wait_for(line, lambda: is_done(count, text))
        return tmux("capture-pane", "-p").rstrip()
    finally:
        tmux("kill-server")


def take_pictures(browser, node, token, folder):
    def show(address, height):
        browser.resize(WIDTH, height)
        browser.open(f"{node.url}/#/{address}")

    def save(name):
        path = folder / f"{name}.png"
        browser.save_picture(str(path))
        subprocess.run(["pngquant", "--force", "--strip", "--nofs", "--output", path, "64", path], check=True)

    browser.open(f"{node.url}/console/icon.svg")
    browser.driver.execute_script("sessionStorage.setItem('token', arguments[0])", token)

    show("keys/config/shop.yaml", 790)
    browser.click("summary", "Earlier versions")
    browser.find(".difference .removed")
    save("key")

    show("changes/config/", 400)
    browser.find(".lines .deleted")
    save("changes")

    show("keys?order=size", 490)
    browser.find(".shares tr", "jobs/")
    save("sizes")

    show("cluster", 610)
    browser.find(".store", "Free pages")
    save("cluster")

    browser.open("data:text/html;charset=utf-8," + quote(TERMINAL.format(html.escape(record_shell(node, token)))))
    browser.resize(WIDTH, browser.find("pre").size["height"])
    save("shell")


def main():
    folder = Path(sys.argv[1]) if len(sys.argv) > 1 else FOLDER
    with make_cluster(3) as cluster, Browser() as browser:
        take_pictures(browser, cluster.nodes[0], fill(cluster.nodes[0]), folder)


if __name__ == "__main__":
    main()

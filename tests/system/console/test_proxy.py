#!/usr/bin/python3
"""The console behind a real nginx, at its root and under sub-paths. Pages of other origins stay locked out."""

import os
import shutil
import subprocess

from editor_test import EditorTest
from support.lib.http_client import fetch
from support.lib.ports import free_port
from support.lib.testing import run_tests
from support.lib.timing import wait_for

NGINX = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
CONFIGURATION = """
daemon off; master_process off; pid nginx.pid; events {}
http {
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path cgi; uwsgi_temp_path cgi; scgi_temp_path cgi;
  server {
    listen 127.0.0.1:PORT;
    location / { proxy_pass NODE; }
    location /tools/db/ { proxy_pass NODE/; }
    location /stripped { rewrite ^/stripped/?(.*) /$1 break; proxy_pass NODE; }
    location /doubled { proxy_pass NODE/; }
    location /small/ { proxy_pass NODE/; client_max_body_size 1; }
    location = /page { default_type text/html; return 200 "another page"; }
  }
}"""

# What a page can try: a simple request, and one with the console's header.
WRITE = """
const [url, done] = arguments, body = JSON.stringify({then: [{put: {key: 'foreign', value: ''}}]});
Promise.allSettled([{mode: 'no-cors'}, {headers: {'X-Conure-Page': '1'}}]
  .map(options => fetch(url, {method: 'POST', body, ...options}))).then(() => done());"""


class ProxyTest(EditorTest):
    flags = ("--http-hosts", "known.test")
    # Unlike localhost, these are no secure origins, so the browser sends no Sec-Fetch-Site.
    browser_flags = ("--host-resolver-rules=MAP *.test 127.0.0.1", "--no-proxy-server")

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.port, folder = free_port(), cls.cluster.folder
        node = f"http://{cls.node.http}"
        with open(f"{folder}/nginx.conf", "w") as file:
            file.write(CONFIGURATION.replace("PORT", str(cls.port)).replace("NODE", node))
        nginx = cls.enterClassContext(subprocess.Popen([NGINX, "-p", folder, "-c", "nginx.conf", "-e", "nginx.log"]))
        cls.addClassCleanup(nginx.terminate)
        wait_for("nginx", lambda: fetch(f"http://127.0.0.1:{cls.port}/readyz"))

    def delete_through(self, host, path):
        self.node.put("color", "red")
        self.browser.open(f"http://{host}:{self.port}{path}#/keys/color")
        self.browser.find("[role=treeitem]", "color")
        self.browser.wait(lambda: self.value() == "red", "the value in the editor")
        self.browser.click(".panel .danger", "Delete")

    def test_console_reads_and_writes(self):
        for host, path in ("localhost", "/"), ("known.test", "/tools/db"), ("localhost", "/stripped"):
            with self.subTest(host + path):
                self.delete_through(host, path)
                self.browser.find(".notice", "Deleted color")
                self.assertIsNone(self.node.get("color"))
                self.assertEqual(self.browser.driver.execute_script("return location.pathname"), path.rstrip("/") + "/")
                self.assertEqual(self.browser.driver.execute_script(
                    "return performance.getEntriesByType('resource').map(({name}) => name)"
                    ".filter(name => name.includes('?') && !name.startsWith(location.href.split('#')[0]))"), [])

    def test_page_names_the_missing_setting(self):
        self.delete_through("unknown.test", "/")  # as after DNS rebinding
        self.browser.find(".notice.error", "'unknown.test': add the name to http_hosts")
        self.assertEqual(self.node.get("color"), "red")
        self.delete_through("localhost", "/small/")
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice.error", "client_max_body_size")
        self.browser.open(f"http://localhost:{self.port}/doubled/")
        self.browser.find("body", "location /NAME/ { proxy_pass http://NODE/; }")

    def test_foreign_pages_cannot_write(self):
        for page, target in ("127.0.0.1", "known.test"), ("other.test", "known.test"), ("127.0.0.1", "localhost"):
            self.browser.open(f"http://{page}:{self.port}/page")
            self.browser.driver.execute_async_script(WRITE, f"http://{target}:{self.port}/txn")
            self.assertIsNone(self.node.get("foreign"))
            self.browser.errors()  # the refusal
        self.browser.driver.execute_async_script(WRITE, "/txn")  # the same from the console's origin
        self.assertEqual(self.node.get("foreign"), "")


if __name__ == "__main__":
    run_tests()

#!/usr/bin/python3
"""Runs properties.js in the browser, on the source files of the console. CONURE_TEST_SEED repeats a run."""

import http.server
import os
import random
import threading
import unittest

from browser import Browser, WAIT_S
from support.lib.testing import run_tests

HERE = os.path.dirname(os.path.abspath(__file__))
ROUNDS = 1000
LONG = 1 << 20  # letters


class Sources(http.server.SimpleHTTPRequestHandler):
    extensions_map = {".js": "text/javascript"}

    def __init__(self, *arguments):
        super().__init__(*arguments, directory=os.path.join(HERE, "../../../httpd/console"))

    def translate_path(self, path):
        return HERE + path if path == "/properties.js" else super().translate_path(path)

    def log_message(self, *_):
        pass


class PropertiesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        server = cls.enterClassContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Sources))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.shutdown)
        cls.browser = cls.enterClassContext(Browser())
        cls.browser.driver.set_script_timeout(WAIT_S)
        cls.browser.open(f"http://127.0.0.1:{server.server_port}/core/")

    def failures(self, call):
        return self.browser.driver.execute_async_script(
            f"import('/properties.js').then(module => module.{call}).catch(error => [error.stack]).then(arguments[0])")

    def test_properties_hold_for_random_input(self):
        seed = int(os.environ.get("CONURE_TEST_SEED", random.getrandbits(31)))
        print(f"seed {seed}", flush=True)
        self.assertEqual(self.failures(f"check({seed}, {ROUNDS})"), [])

    def test_work_is_linear(self):
        self.assertEqual(self.failures(f"checkLongInputs({LONG})"), [])


if __name__ == "__main__":
    run_tests()

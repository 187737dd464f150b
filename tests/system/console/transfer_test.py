"""What the tests of export and import have in common: a folder for files, the shell, and the first dialogs."""

import os
import subprocess
import tempfile

from selenium.webdriver.common.keys import Keys

from editor_test import EditorTest
from page_test import BUILD


class FilesTest(EditorTest):
    def setUp(self):
        super().setUp()
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="conure-transfer-"))
        self.browser.command("Browser.setDownloadBehavior", behavior="allow", downloadPath=self.folder)

    def repl(self, *words):
        """The output of the shell, which has all rights."""
        program = [os.path.join(BUILD, "conure-repl"), "--data-dir", self.node.data]
        return subprocess.run([*program, *words], capture_output=True, check=True, text=True).stdout

    def write(self, name, text):
        path = os.path.join(self.folder, name)
        with open(path, "wb") as file:
            file.write(text.encode() if isinstance(text, str) else text)
        return path

    def export(self, address, name):
        """Returns the path of the file, which must get this name."""
        self.open(f"#/keys/{address}")
        self.browser.click("main button", "Export")
        path = os.path.join(self.folder, name)
        self.browser.wait(lambda: os.path.exists(path) and os.path.getsize(path), "the file")
        return path

    def choose(self, folder, path):
        self.open(f"#/keys/{folder}")
        self.browser.click("main button", "Import")
        self.browser.find("#import-file").send_keys(path)
        self.browser.click("dialog .primary")

    def replace(self, selector, text):
        self.browser.find(selector).send_keys(Keys.CONTROL + "a")
        self.type(Keys.BACKSPACE, text)

    def preview(self, folder, path):
        """Accepts the proposed folders."""
        self.choose(folder, path)
        self.browser.find("#import-to").send_keys(Keys.ENTER)

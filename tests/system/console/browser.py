"""A real Chromium that shows the console of a real node."""

import os
import pathlib
import shutil

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.common.by import By
from selenium.webdriver.support.ui import WebDriverWait

WAIT_S = 120
FAILURES = pathlib.Path(__file__).with_name("failures.js").read_text()
# Without them, Chromium asks servers of its makers for updates and settings.
QUIET = ["--headless=new", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync"]


class Browser:
    """Also a context manager. Elements are found by CSS selectors.

    When a page is left or the browser is closed, `check` fails the test if the page has hidden a failure."""

    def __init__(self, width=1280, height=800, is_dark=False, flags=(), home=None):
        """With `home`, it presents the client certificate that is installed in that directory, without asking."""
        options, environment = webdriver.ChromeOptions(), None
        if home:
            environment = os.environ | {"HOME": str(home)}
            options.add_experimental_option("prefs", {"profile.content_settings.exceptions.auto_select_certificate": {
                "https://127.0.0.1:*,*": {"setting": {"filters": [{}]}}}})
        for argument in QUIET + list(flags) + (["--no-sandbox"] if os.geteuid() == 0 else []):
            options.add_argument(argument)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        options.binary_location = shutil.which("chromium")
        self.driver = webdriver.Chrome(options=options, service=Service(shutil.which("chromedriver"), env=environment))
        self.command("Page.addScriptToEvaluateOnNewDocument", source=FAILURES)
        self.resize(width, height)
        self.command("Emulation.setEmulatedMedia",
                     features=[{"name": "prefers-color-scheme", "value": "dark" if is_dark else "light"}])

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        try:
            if not kind:
                self.check()
        finally:
            self.driver.quit()

    def command(self, name, **parameters):
        return self.driver.execute_cdp_cmd(name, parameters)

    def resize(self, width, height):
        self.command("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
                     mobile=width < 600)

    def open(self, address):
        try:
            self.check()
        finally:
            self.driver.get(address)

    def wait(self, condition, what="the condition"):
        """Waits until the function returns something, and returns it."""
        # Elements are replaced while the page changes.
        return WebDriverWait(self.driver, WAIT_S, 0.05, [StaleElementReferenceException]).until(
            lambda _: condition(), f"timeout: {what}")

    def all(self, selector):
        return self.driver.find_elements(By.CSS_SELECTOR, selector)

    def find(self, selector, text=None):
        """Waits for the first visible element, perhaps with this text."""
        def search():
            return next((element for element in self.all(selector)
                         if element.is_displayed() and (text is None or text in element.text)), None)
        return self.wait(search, f"{selector} {text or ''}")

    def click(self, selector, text=None):
        self.find(selector, text).click()

    def save_picture(self, path):
        self.driver.save_screenshot(path)

    def errors(self):
        """What the page has written to the console of the browser since the last call, such as exceptions. Without the
        requests that have failed, which Chromium lists, too: nodes are killed, and a key may not exist."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["source"] != "network"]

    def unexplained(self):
        """The failed requests and the exceptions for which the page has shown no message yet (failures.js)."""
        return self.driver.execute_script("return window.unexplained ?? []")

    def check(self):
        failures = self.unexplained()
        self.wait(lambda: not failures or not self.unexplained(), f"a message about {failures[:5]}")
        errors = self.errors()
        assert not errors, errors

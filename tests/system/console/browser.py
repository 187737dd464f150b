"""A real browser that shows the console of a real node: Chromium, or Firefox with CONURE_BROWSER=firefox."""

import json
import os
import pathlib
import shutil
import unittest

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.firefox.service import Service as FirefoxService
from selenium.webdriver.remote.webelement import WebElement
from selenium.webdriver.support.ui import WebDriverWait

WAIT_S = 120
FAILURES = pathlib.Path(__file__).with_name("failures.js").read_text()
# Without them, Chromium asks servers of its makers for updates and settings.
QUIET = ["--headless=new", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync"]
# Firefox then resolves no name but localhost, and cannot reach the servers of its makers through a proxy either.
OFFLINE = {"network.dns.disabled": True, "network.proxy.type": 0}


class AnyBrowser:
    """Also a context manager. Elements are found by CSS selectors.

    When a page is left or the browser is closed, `check` fails the test if the page has hidden a failure."""

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        try:
            if not kind:
                self.check()
        finally:
            self.driver.quit()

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

    def unexplained(self):
        """The failed requests and the exceptions for which the page has shown no message yet (failures.js)."""
        return self.driver.execute_script("return window.unexplained ?? []")

    def check(self):
        failures = self.unexplained()
        self.wait(lambda: not failures or not self.unexplained(), f"a message about {failures[:5]}")
        errors = self.errors()
        assert not errors, errors


class Chromium(AnyBrowser):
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

    def command(self, name, **parameters):
        return self.driver.execute_cdp_cmd(name, parameters)

    def resize(self, width, height):
        self.command("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
                     mobile=width < 600)

    def errors(self):
        """What the page has written to the console of the browser since the last call, such as exceptions. Without the
        requests that have failed, which Chromium lists, too: nodes are killed, and a key may not exist."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["source"] != "network"]


class FirefoxElement(WebElement):
    def send_keys(self, *keys):
        """Firefox releases keys such as Control only at the end of a call, not at Keys.NULL."""
        for part in "".join(keys).split(Keys.NULL):
            super().send_keys(part)


class Firefox(AnyBrowser):
    """WebDriver BiDi takes the place of Chromium's DevTools protocol. A test that needs more of that is skipped."""

    def __init__(self, width=1280, height=800, flags=(), **others):
        import websocket  # only the part `firefox` installs it
        if flags or others:
            raise unittest.SkipTest("needs Chromium's options")
        options = webdriver.FirefoxOptions()
        options.add_argument("--headless")
        for name, value in OFFLINE.items():
            options.set_preference(name, value)
        options.set_capability("webSocketUrl", True)
        options.binary_location = shutil.which("firefox-esr")
        self.driver = webdriver.Firefox(options=options, service=FirefoxService("geckodriver", log_path=os.devnull))
        self.driver._web_element_cls = FirefoxElement
        address = self.driver.capabilities["webSocketUrl"]
        self.socket, self.log = websocket.create_connection(address, WAIT_S, suppress_origin=True), []
        self.send("session.subscribe", events=["log.entryAdded"])
        self.command("Page.addScriptToEvaluateOnNewDocument", source=FAILURES)
        self.resize(width, height)

    def send(self, method, **parameters):
        self.socket.send(json.dumps({"id": 1, "method": method, "params": parameters}))
        while (message := json.loads(self.socket.recv()))["type"] == "event":
            self.log.append(message["params"]["text"])
        assert message["type"] == "success", message
        return message["result"]

    def command(self, name, **parameters):
        if name == "Page.addScriptToEvaluateOnNewDocument":
            function = f"() => {{ if (origin === 'null') return;\n{parameters['source']}\n}}"  # not in about:blank
            return self.send("script.addPreloadScript", functionDeclaration=function)
        if name == "Page.removeScriptToEvaluateOnNewDocument":
            return self.send("script.removePreloadScript", **parameters)
        if name == "Browser.setDownloadBehavior":
            return self.send("browser.setDownloadBehavior",
                             downloadBehavior={"type": "allowed", "destinationFolder": parameters["downloadPath"]})
        raise unittest.SkipTest(f"needs Chromium's command {name}")

    def resize(self, width, height):
        self.send("browsingContext.setViewport", context=self.driver.current_window_handle,
                  viewport={"width": width, "height": height})

    def errors(self):
        self.send("session.status")  # earlier events arrive before the response
        found, self.log = self.log, []
        return found


Browser = {"chromium": Chromium, "firefox": Firefox}[os.environ.get("CONURE_BROWSER", "chromium")]

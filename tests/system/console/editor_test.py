"""What the tests of the tree and of the editor have in common: typing and saving a value."""

from selenium.webdriver.common.keys import Keys

from page_test import PageTest

# A notice closes after 12 seconds, which a slow machine may need to press its button.
LASTING_NOTICES = """{
  const later = setTimeout;
  window.setTimeout = (fn, ms, ...rest) => ms === 12000 ? 0 : later(fn, ms, ...rest);
}"""


class EditorTest(PageTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.browser.command("Page.addScriptToEvaluateOnNewDocument", source=LASTING_NOTICES)

    def focused(self):
        return self.browser.driver.switch_to.active_element

    def type(self, *keys):
        self.focused().send_keys(*keys)

    def focus_editor(self):
        self.browser.find(".editor")
        self.browser.driver.execute_script("document.querySelector('.CodeMirror').CodeMirror.focus()")

    def edit(self, text):
        self.focus_editor()
        self.type(Keys.CONTROL + "a")
        self.type(text)

    def save(self):
        self.type(Keys.CONTROL + "s")
        self.browser.find("dialog[open] .difference")
        self.type(Keys.ENTER)

    def value(self):
        return self.browser.driver.execute_script(
            "return document.querySelector('.CodeMirror')?.CodeMirror.getValue() ?? ''")

    def wait_for_value(self, key, value):
        self.browser.wait(lambda: self.node.get(key) == value, f"{key} is {value}")

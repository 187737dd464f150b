#!/usr/bin/python3
"""What the user types or chooses arrives whole."""

import http.server
import threading
import time

from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys

from editor_test import EditorTest
from support.lib.testing import run_tests
from test_properties import Sources

# Seconds before and within a composition. The syntax check runs 0.25 s after the last input.
PAUSES = (0, 0), (0.22, 0.1)


class TypingTest(EditorTest):
    def press(self, *keys):
        """Unlike type(), this does not touch the focus or the caret."""
        ActionChains(self.browser.driver).send_keys(*keys).perform()

    def press_with_control(self, key):
        ActionChains(self.browser.driver).key_down(Keys.CONTROL).send_keys(key).key_up(Keys.CONTROL).perform()

    def begin(self, key, value):
        """Opens the key, with the caret at the end of its value."""
        revision = self.node.put(key, value)
        self.open(f"#/keys/{key}")
        self.browser.find(".panel [role=status]", f"revision {revision}")
        self.browser.click(".CodeMirror, .editor > textarea")
        self.press_with_control(Keys.END)
        # 20 ms after it gets the focus, CodeMirror ends any composition. Timers run in their order.
        self.browser.driver.execute_async_script("setTimeout(arguments[0], 20)")

    def expect_saved(self, key, value):
        self.press_with_control("s")
        self.browser.click("dialog[open] button", "Save")
        self.browser.find(".notice", f"Saved {key}")
        self.assertEqual(self.node.get(key), value)

    # ---- input methods ----

    def compose(self, text, **replaced):
        self.browser.command("Input.imeSetComposition", text=text, selectionStart=len(text), selectionEnd=len(text),
                             **replaced)

    def insert(self, text):
        """Ends a composition with this text. Without a composition, it acts like an emoji picker."""
        self.browser.command("Input.insertText", text=text)

    def type_with_pauses(self, before, dead_key, letter, after):
        for first, second in PAUSES:
            self.press(before)
            time.sleep(first)
            self.compose(dead_key)
            time.sleep(second)
            self.insert(letter)
            self.press(after)

    def test_dead_keys_in_each_format(self):
        for key, value in ("dead.yaml", "a: "), ("dead.json", "1"), ("dead.txt", ""):
            with self.subTest(key):
                self.begin(key, value)
                self.type_with_pauses("Caf", "´", "é", " ok ")
                self.expect_saved(key, value + len(PAUSES) * "Café ok ")
        self.begin("dead.bin", "\0")
        self.type_with_pauses(" 41 ", "c", "c3", " a9")
        self.expect_saved("dead.bin", "\0" + len(PAUSES) * "Aé")

    def test_dead_keys_in_the_text_area(self):
        self.browser.command("Network.enable")
        self.browser.command("Network.setBlockedURLs", urls=["*/codemirror.js"])
        self.addCleanup(self.browser.command, "Network.setBlockedURLs", urls=[])
        self.begin("plain.yaml", "a: ")
        self.browser.find(".editor > textarea")
        self.type_with_pauses("Caf", "´", "é", " ok ")
        self.compose("に")
        self.expect_saved("plain.yaml", "a: " + len(PAUSES) * "Café ok " + "に")

    def test_long_composition_outlasts_checks_and_a_change_of_another_client(self):
        self.begin("long.json", '"a"')
        self.compose("に")
        self.browser.find(".panel .problem", "Line 1")
        self.node.put("long.json", '"b"')
        self.browser.find(".notice button", "Compare")
        self.compose("にほん")
        self.insert("日本")
        for syllable in "한글":  # each composition begins as soon as the last one ends
            self.compose("ㅎ")
            self.insert(syllable)
        self.assertEqual(self.value(), '"a"日本한글')
        self.browser.find(".editor .wrong", '"a"日本한글')

    def test_open_composition_is_saved_and_kept(self):
        self.begin("open", "a")
        self.compose("か")
        self.expect_saved("open", "aか")
        self.compose("き")
        self.browser.click("button", "Save")
        self.browser.click("dialog[open] button", "Save")
        self.wait_for_value("open", "aかき")
        self.begin("left", "b")
        self.compose("く")
        self.browser.driver.back()
        self.browser.wait(lambda: self.value() == "aかき", "the other key")
        self.browser.driver.forward()
        self.browser.wait(lambda: self.value() == "bく", "the draft")

    def test_open_composition_survives_another_part_or_format(self):
        value = 2001 * "a\n"
        self.begin("parts", value)
        self.compose("か")
        self.browser.click("button[aria-label='Next part']")
        self.browser.click(".CodeMirror")
        self.compose("き")
        self.browser.click("select[aria-label=Format] option", "Hex")
        self.expect_saved("parts", 2000 * "a\n" + "かa\nき")

    def test_input_without_keys(self):
        self.begin("picked", "teh")
        self.compose("the", replacementStart=2, replacementEnd=5)  # autocorrection; "1\n" precedes the line
        self.insert("the")
        for text in "👩‍💻", "\u00a0", "two\nlines":
            self.insert(text)
            self.press("-")
        self.expect_saved("picked", "the👩‍💻-\u00a0-two\nlines-")

    def test_composition_beside_tabs_and_invisible_characters(self):
        self.begin("beside", "\t\n\u00a0\n\t\t\na\u200b")
        for keys in [], [Keys.UP, Keys.HOME, Keys.RIGHT], [Keys.UP, Keys.HOME, Keys.LEFT], [Keys.DOWN, Keys.END]:
            self.press(*keys)
            self.compose("´")
            self.insert("é")
        self.expect_saved("beside", "\té\n\u00a0é\n\té\t\na\u200bé")

    def test_input_replaces_a_selection_that_is_longer_than_the_screen(self):
        for key, steps in ("composed", ["´"]), ("inserted", []):
            self.begin(key, 500 * "line\n")
            self.press_with_control("a")
            for step in steps:
                self.compose(step)
            self.insert("é")
            self.expect_saved(key, "é")
            # Chromium tries to keep the style of lines that it deletes, and reports that the policy forbids that.
            self.assertEqual([error for error in self.browser.errors() if "Applying inline style" not in error], [])

    # ---- merging ----

    def test_editor_gets_the_chosen_lines(self):
        for base, mine, theirs, choice, preview, merged in (
                ("a=1\nb=2", "\nmine=3", "a=1\nb=2\ntheirs=4", "Both", "theirs=4\nmine=3",
                 "a=1\nb=2\ntheirs=4\nmine=3"),
                ("\ufeffa\r\nb", "2", "\ufeffa\r\nc\r\n", "Their lines", "c", "\ufeffa\r\nc\r\n")):
            self.begin("merged", base)
            self.press(mine)
            self.node.put("merged", theirs)
            self.browser.click(".notice button", "Compare")
            self.browser.click("dialog .choice", choice)
            self.assertEqual(self.browser.find("dialog .choice:has(:checked) pre").text, preview)
            self.browser.click("dialog button", "Merge both")
            self.browser.wait(lambda: self.value() == merged.lstrip("\ufeff").replace("\r", ""), "the merged text")
            if merged != theirs:
                self.expect_saved("merged", merged)
        self.assertFalse(self.browser.find("button", "Save").is_enabled())  # the bytes are theirs

    def test_binary_value_of_another_client_is_shown_as_hex(self):
        self.begin("binary", "a")
        self.press("b")
        self.node.put("binary", b"\xff")
        self.browser.click(".notice button", "Compare")
        self.browser.click("dialog button", "Take theirs")
        self.browser.wait(lambda: self.value() == "ff", "their value")

    def test_line_breaks_and_byte_order_marks(self):
        cases = [  # the base, my text, their text, the choice in each conflict, and the result
            ("", "m", "t", "both", "t\nm"),
            ("", "m\r\n", "t", "both", "t\r\nm\r\n"),
            ("a", "m", "t\n", "both", "t\nm"),
            ("a", "m\n", "t", "theirs", "t"),
            ("a\nb", "a", "a\nt", "both", "a\nt"),
            ("a\nb", "a", "a\nt\n", "mine", "a"),
            ("a\r\nb", "a\r\nb\r\nm", "a\r\nb\r\nt", "both", "a\r\nb\r\nt\r\nm"),
            ("a\rb", "a\rb\rm", "a\rb\rt", "both", "a\rb\rt\rm"),
            ("a\nb\nc", "m\nb\nc", "t\nb\nc\nd", "mine", "m\nb\nc\nd"),
            ("a\nb\nc", "m\nb\nc\n", "t\nb\nc", "theirs", "t\nb\nc\n"),
            ("a\nb", "m\nb", "a\nb\nt", None, "m\nb\nt"),
            ("\ufeffa\n", "\ufeffm\n", "\ufefft\n", "both", "\ufefft\nm\n"),
            ("a\n", "m\na\n", "\ufeffa\n", None, "\ufeffm\na\n"),
        ]
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Sources))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.browser.open(f"http://127.0.0.1:{server.server_port}/core/")
        for *texts, choice, merged in cases:
            self.assertEqual(self.browser.driver.execute_script("""
                const [texts, choice] = arguments;
                return import('/core/merge.js').then(({mergeTexts}) => [mergeTexts(...texts).textOf([choice])])""",
                                                                texts, choice), [merged], texts)

    # ---- the time field ----

    def test_time_is_typed_slowly(self):
        self.open("#/keys?at=2021-03-04T05:06:07Z")
        field = self.browser.find(".moment input[type=datetime-local]")
        self.browser.wait(lambda: field.get_property("value"), "the time")
        self.browser.driver.execute_script("""
            const now = fetch; // each response arrives after the next key
            window.fetch = (...request) => new Promise(resolve => setTimeout(resolve, 150)).then(() => now(...request));
            arguments[0].focus();""", field)
        for key in "112520261045":  # the month, the day, the year, the hour and the minute
            self.press(key)
            time.sleep(0.1)
        self.assertRegex(field.get_property("value"), "^2026-11-25T(10|22):45:07")
        self.assertRegex(self.browser.driver.current_url, "at=2026-11-2")
        self.browser.driver.back()
        self.browser.wait(lambda: ":45:" not in field.get_property("value"), "the time before the minute")


if __name__ == "__main__":
    run_tests()

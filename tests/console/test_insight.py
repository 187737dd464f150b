#!/usr/bin/python3
"""Who changed a key, what fills the store and who loads it; long keys and binary values."""

import json

from lib.testing import run_tests
from page_test import PageTest

LONG = "long/kube-system-with-a-long-name/controller-manager-of-the-first-deployment-5d78c9869d-"
UID = "0f8fad5b-d9cb-469f-a165-70867728950e"  # its length is printable

# For each element, the letters that are not cut off.
VISIBLE = """
return [...document.querySelectorAll(arguments[0])].map(element => {
  const texts = document.createTreeWalker(element, NodeFilter.SHOW_TEXT), range = new Range();
  let visible = '';
  for (let text; (text = texts.nextNode());) {
    let edge = Infinity;
    for (let box = text.parentElement; box; box = box.parentElement)
      if (getComputedStyle(box).display !== 'inline')
        edge = Math.min(edge, box.getBoundingClientRect().right + 1);
    for (let at = 0; at < text.length; at++) {
      range.setStart(text, at);
      range.setEnd(text, at + 1);
      visible += range.getBoundingClientRect().right <= edge ? text.data[at] : '';
    }
  }
  return visible;
});"""


def field(number, *parts):
    """A length-delimited field of Protocol Buffers."""
    content = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    length = len(content)
    varint = [length] if length < 128 else [length & 127 | 128, length >> 7]
    return bytes([number << 3 | 2, *varint]) + content


def pod(image):
    metadata = field(1, field(1, "web"), field(3, "default"), field(4), field(5, UID),
                     b"\x38\x81\x01", field(11, field(1, "app"), field(2, "<b>")))
    return b"k8s\0" + field(1, field(1, "v1"), field(2, "Pod")) + field(2, metadata, field(2, field(2, image)))


class InsightTest(PageTest):
    def put_all(self, values, token=None):
        puts = [{"put": {"key": key, "value": value}} for key, value in values.items()]
        self.node.ask("POST", "/txn", json.dumps({"then": puts}), token=token)

    def texts(self, selector):
        return self.browser.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])]"
            ".map(row => row.innerText.replace(/\\s+/g, ' ').trim())", selector)

    def wait_for_texts(self, selector, expected):
        self.browser.wait(lambda: self.texts(selector) == expected, f"{selector} is {expected}")


class KubernetesTest(InsightTest):
    def wait_for_ends(self, selector, ends):
        def shown():
            return [text[-5:] for text in self.browser.driver.execute_script(VISIBLE, selector)]
        self.browser.wait(lambda: shown() == ends, f"{selector} shows {ends}")

    def test_long_keys_show_the_part_that_differs(self):
        ends = ["abcde", "fghij", "klmno"]
        self.put_all({LONG + end: "" for end in ends})
        self.open("#/keys/" + LONG[:LONG.rindex("/") + 1])
        self.wait_for_ends("[aria-level='3'] .name", ends)
        self.wait_for_ends(".contents .name", ends)
        self.browser.find("input[type=search]").send_keys("manager")
        self.wait_for_ends("ul.rows a", ends)

    def test_binary_value_shows_its_text(self):
        self.node.put("binary/pod", pod("nginx:1.26"))
        self.node.put("binary/pod", pod("nginx:1.27"))
        self.node.put("binary/other", b"\xff\0ab\0gr\xc3\xbc\xc3\x9fe\x01\x02more text")
        self.open("#/keys/binary/pod")
        self.assertEqual(self.browser.find(".strings pre").text.splitlines(),
                         ["v1 Pod", "web", "default", UID, "app <b>", "nginx:1.27"])
        self.browser.click("summary", "Earlier versions")
        self.browser.find(".difference .removed", "nginx:1.26")
        self.open("#/keys/binary/")
        self.browser.find(".contents .preview", "binary grüße more text")


if __name__ == "__main__":
    run_tests()

#!/usr/bin/python3
"""Who changed a key, what fills the store and who loads it; long keys and binary values."""

import json

from support.lib.testing import run_tests
from page_test import PageTest

LONG = "long/kube-system-with-a-long-name/controller-manager-of-the-first-deployment-5d78c9869d-"
UID = "0f8fad5b-d9cb-469f-a165-70867728950e"  # its length is printable

# For each element, the letters that are visible.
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
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.admin = None
        cls.admin = cls.create(id="admin", read=[""], write=[""], tokens=True)
        cls.job = cls.create(id="job", read=[""], write=[""])

    @classmethod
    def create(cls, **token):
        return json.loads(cls.node.ask("POST", "/tokens", json.dumps(token), token=cls.admin))["token"]

    def put_all(self, values, token):
        puts = [{"put": {"key": key, "value": value}} for key, value in values.items()]
        self.node.ask("POST", "/txn", json.dumps({"then": puts}), token=token)

    def texts(self, selector):
        return self.browser.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])]"
            ".map(row => row.innerText.replace(/\\s+/g, ' ').trim())", selector)

    def wait_for_texts(self, selector, expected):
        self.browser.wait(lambda: self.texts(selector) == expected, f"{selector} is {expected}")

    def wait_for_ends(self, selector, ends):
        def shown():
            return [text[-5:] for text in self.browser.driver.execute_script(VISIBLE, selector)]
        self.browser.wait(lambda: shown() == ends, f"{selector} shows {ends}")

    def test_long_keys_show_the_part_that_differs(self):
        ends = ["abcde", "fghij", "klmno"]
        self.put_all({LONG + end: "" for end in ends}, self.admin)
        self.open_with(self.admin, "#/keys/" + LONG[:LONG.rindex("/") + 1])
        self.wait_for_ends("[aria-level='3'] .name", ends)
        self.wait_for_ends(".contents .name", ends)
        self.browser.find("input[type=search]").send_keys("manager")
        self.wait_for_ends("ul.rows a", ends)

    def test_binary_value_shows_its_text(self):
        self.node.ask("PUT", "/kv/binary/pod", pod("nginx:1.26"), token=self.admin)
        self.node.ask("PUT", "/kv/binary/pod", pod("nginx:1.27"), token=self.admin)
        self.node.ask("PUT", "/kv/binary/other", b"\xff\0ab\0gr\xc3\xbc\xc3\x9fe\x01\x02more text", token=self.admin)
        self.open_with(self.admin, "#/keys/binary/pod")
        self.assertEqual(self.browser.find(".strings pre").text.splitlines(),
                         ["v1 Pod", "web", "default", UID, "app <b>", "nginx:1.27"])
        self.browser.click("summary", "Earlier versions")
        self.browser.find(".difference .removed", "nginx:1.26")
        self.open("#/keys/binary/")
        self.browser.find(".contents .preview", "binary grüße more text")

    def scans(self):
        return self.browser.driver.execute_script(
            "return performance.getEntriesByType('resource').filter(({name}) => name.includes('/usage?')).length")

    def test_versions_and_changes_name_the_author(self):
        self.put_all({"who/color": "red"}, self.admin)
        self.put_all({"who/color": "black"}, self.job)
        authors = ["by token:job", "by token:admin"]
        self.open_with(self.admin, "#/changes/who/")
        self.wait_for_texts(".lines .author", authors)
        self.open("#/keys/who/color")
        self.browser.click("summary", "Earlier versions")
        self.wait_for_texts(".versions .author", authors)

    def test_sizes_are_measured_once_and_can_be_descended(self):
        self.put_all({"du/only/a/1": "x" * 89, "du/only/<b>/1": "x" * 187, "du/only/<b>/2": "x" * 287}, self.admin)
        self.open_with(self.admin, "#/keys/du/?order=size")
        rows = ["only/<b>/ 500 bytes 2 keys", "only/a/ 100 bytes 1 key"]
        self.wait_for_texts(".shares tbody tr", rows)
        self.put_all({"du/only/a/2": "x" * 89}, self.admin)
        self.browser.click(".shares a", "<b>")
        self.wait_for_texts(".shares tbody tr", ["2 300 bytes 1 key", "1 200 bytes 1 key"])
        self.browser.click(".path a", "du/")
        self.wait_for_texts(".shares tbody tr", rows)
        self.assertEqual(self.scans(), 2)
        self.browser.click("button", "Measure again")
        self.browser.find(".shares tr", "200 bytes")
        self.open("#/keys/du/only/")
        self.browser.find(".contents tr", "folder with 2 keys")

    def test_sizes_lead_to_keys_with_colons(self):
        self.put_all({"c/cache:user:1": "x" * 86, "c/cache:user:2": "x" * 86, "c/config/a": "x" * 140}, self.admin)
        self.open_with(self.admin, "#/keys/c/?order=size")
        self.wait_for_texts(".shares tbody tr", ["cache: 200 bytes 2 keys", "config/ 150 bytes 1 key"])
        self.browser.click(".shares a", "cache:")
        self.browser.click(".shares a", "user:")
        self.wait_for_texts(".shares tbody tr", ["1 100 bytes 1 key", "2 100 bytes 1 key"])
        self.browser.click("button", "By name")
        self.browser.find(".contents tr", "cache:user:1")

    def test_growth_names_the_prefix_and_the_author(self):
        self.put_all({"grow/old/1": "x" * 900, "grow/gone": "x"}, self.admin)
        since = self.node.status()["applied_index"]
        self.put_all({"grow/jobs/1": "x" * 89, "grow/jobs/2": "x" * 89}, self.job)
        self.node.ask("DELETE", "/kv/grow/gone", token=self.admin)
        self.open_with(self.admin, f"#/keys/grow/?since={since}")
        jobs = "jobs/ +200 bytes +2 keys 200 bytes by token:job"
        self.wait_for_texts(".shares tbody tr", [jobs, "gone −10 bytes −1 key 0 bytes"])
        self.browser.click("button", "1 day")  # before the history begins
        self.browser.find(".shares tr", "old/")
        self.browser.driver.execute_script("document.querySelector('.orders input').value = '2020-06-15T12:00:01'")
        self.browser.click(".orders button", "Show")
        self.browser.wait(lambda: "since=2020-06" in self.browser.driver.current_url, "the chosen time")

    def test_cluster_shows_the_store_and_the_busiest_client(self):
        self.put_all({f"busy/pods/{number}": "x" for number in range(200)}, self.admin)
        self.open_with(self.admin, "#/cluster")
        self.browser.find(".store", "Free pages")
        self.browser.find(".store", "You can undo changes made since")

        def is_first():
            self.node.ask("GET", "/kv?prefix=busy/pods/", token=self.job)
            return self.texts(".load tbody tr:first-child th") == ["token:job 127.0.0.1 busy/pods/", "busy/pods/"]
        self.browser.wait(is_first, "the client and its prefix")

    def test_token_with_prefixes_sees_only_their_sizes(self):
        self.put_all({"team/a/1": "xx", "team/b/1": "xx", "team/c/1": "xx", "web1": "x"}, self.admin)
        self.open_with(self.create(id="team", read=["team/a/", "team/c/", "web"]), "#/keys?order=size")
        self.wait_for_texts(".shares tbody tr", ["team/ 20 bytes 2 keys", "web1 5 bytes 1 key"])
        self.open("#/cluster")
        self.browser.find(".node")
        self.assertEqual(self.texts(".store:not([hidden]), .load:not([hidden]), .problem:not(:empty)"), [])


if __name__ == "__main__":
    run_tests()

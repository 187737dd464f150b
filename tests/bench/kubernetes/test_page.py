#!/usr/bin/env python3
"""Checks the statistics and the writer of the performance page with made-up figures. It starts no server."""
import json
import pathlib
import shutil
import tempfile
import unittest
import xml.etree.ElementTree

import method
import page
import report
from run import ROOT, in_turns


def row(setup, workload, ours, theirs=(100, 200, 100, 100, 100)):
    slow = {"conure": 2, "etcd": 30}
    stores = {store: dict.fromkeys(report.COLUMNS, [slow[store]] * 5) | {"per_second": [*rounds]}
              for store, rounds in (("conure", ours), ("etcd", theirs))}
    return {"setup": setup, **method.SETUPS[setup], "workload": workload, "stores": stores}


def made_up():
    options = method.LEAST | dict.fromkeys(method.UNCHANGED) | {"setups": method.PUBLISHED, "stores": page.STORES}
    return {"about": {"conure": "1.0", "etcd": "3.5", "machine": "2 cores", "minutes": 1, "options": options},
            "rows": [row("cluster", "get", [300, 300, 90, 5000, 400]), row("small", "get", [200, 400, 200, 200, 200]),
                     row("small", "count", [900] * 5), row("small", "list", [30, 80, 50, 110, 20]),
                     row("cold", "cold", [900] * 5), row("cold", "warm", [900] * 5)]}


class Statistics(unittest.TestCase):
    def test_numbers(self):
        self.assertEqual([*map(report.number, (0, 0.456, 1, 9.996, 12.34, 999.6, 22613))],
                         ["0", "0.46", "1.00", "10.0", "12.3", "1,000", "22,600"])

    def test_turns(self):
        """The first store changes, every round counts, and a failure is not repeated until it passes."""
        stores, turns = [type("Store", (), {"name": name})() for name in "abc"], []

        def measure(store):
            turns.append(store.name)
            return {"get": {"error": "late"} if len(turns) == 5 else {"per_second": len(turns)}}
        found, = in_turns(stores, 4, measure)
        self.assertEqual("".join(turns), "abc" "bca" "ab" "ab")
        self.assertEqual(found["stores"], {"a": {"per_second": [1, 6, 7, 9]}, "b": {"per_second": [2, 4, 8, 10]},
                                           "c": {"per_second": [3], "error": "late"}})


class Writer(unittest.TestCase):
    def setUp(self):
        self.root, self.made_up = pathlib.Path(tempfile.mkdtemp()), made_up()
        self.addCleanup(shutil.rmtree, self.root)
        for file in page.PAGE, page.DATA:
            (self.root / file).parent.mkdir(parents=True)
        for file in page.PAGE, page.README:
            shutil.copy(ROOT / file, self.root / file)

    def files(self):
        return {str(path.relative_to(self.root)): path.read_text(encoding="utf-8")
                for path in self.root.rglob("*") if path.is_file()}

    def test_figures(self):
        self.assertEqual(page.publish(self.made_up, self.root), [])
        files = self.files()
        for text in ("| get | 300<br>(90.0–5,000) | 100<br>(100–200) | **3.00**<br>(0.90–50.0) | 2.00<br>",
                     "| cold: p99 of updates, ms | 2.00 (2.00–2.00) | 30.0 (30.0–30.0) |",
                     "| get (3 nodes, TLS, 50,000 objects): requests per second | 1 of 5 | 300 | 100 |\n"
                     "| list (1 node, 5,000 objects): requests per second | 4 of 5 | 50.0 | 100 |\n\n<!-- end losses"):
            self.assertIn(text, files[page.PAGE])
        self.assertRegex(files[page.README], r"3.00 times etcd 3.5 .* 2.00 times on one .*\n.* 0.40 times \(list;")
        self.assertEqual(json.loads(files[page.DATA])["rows"], self.made_up["rows"])
        page.publish(self.made_up, self.root)
        self.assertEqual(self.files(), files)

    def test_chart_shows_a_loss(self):
        *_, panel = xml.etree.ElementTree.fromstring(page.render(self.made_up, self.root)[page.CHART])
        equal = int(panel.find("{*}rect").get("width"))
        self.assertEqual([0 < int(dot.get("cx")) < equal for dot in panel.findall("{*}circle")], [False, False, True])

    def test_refusals(self):
        before = self.files()
        options = [{"rounds": 4}, {"seconds": 1.9}, {"cold_seconds": 14}, {"objects": 100}, {"only": "get"},
                   {"tls": "off"}, {"setups": ["small"]}, {"stores": ["conure"]}]
        changes = [*(lambda run, each=each: run["about"]["options"].update(each) for each in options),
                   lambda run: run["about"].pop("minutes"),
                   lambda run: run["rows"][1]["stores"]["etcd"].update(error="timed out")]
        for change in changes:
            change(run := made_up())
            self.assertEqual(len(page.publish(run, self.root)), 1, run["about"])
            self.assertEqual(self.files(), before)

    def test_manual_shows_the_published_run(self):
        run = json.loads((ROOT / page.DATA).read_text())
        self.assertEqual([*method.objections(run)], [])
        for file, text in page.render(run, ROOT).items():
            self.assertEqual((ROOT / file).read_text(encoding="utf-8"), text, f"run.py --publish --results {page.DATA}")


if __name__ == "__main__":
    unittest.main()

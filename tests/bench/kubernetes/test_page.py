#!/usr/bin/env python3
"""Checks the statistics and the writer of the performance page with made-up figures. It starts no server."""
import argparse
import collections
import contextlib
import itertools
import json
import pathlib
import shutil
import tempfile
import unittest
import xml.etree.ElementTree

import estimate
import large_tables
import method
import page
import processes
import report
import stages
import verdict
from run import ROOT, Benchmark


def row(setup, workload, ours, theirs=(100, 200, 100, 100, 100)):
    slow = {"conure": 2, "etcd": 30}
    stores = {store: dict.fromkeys(report.COLUMNS | report.COSTS, [slow[store]] * 5) | {"per_second": [*rounds]}
              for store, rounds in (("conure", ours), ("etcd", theirs))}
    return {"setup": setup, **method.SETUPS[setup], "workload": workload, "stores": stores}


def file_row(workload, **sizes):
    stores = {store: {"data_mb": [3], "size_mb": [size]} for store, size in sizes.items()}
    return {"setup": "files", **method.SETUPS["files"], "workload": workload, "stores": stores}


def estimated(workload, ours, theirs, **others):
    """Each store has a total and stages, for each round."""
    stores = {store: {"cpu_us": [total for total, _ in rounds], "stages": [each for _, each in rounds]}
              for store, rounds in {"conure": ours, "etcd": theirs, **others}.items()}
    return {"setup": "large", "estimate": True, "workload": workload, "stores": stores}


def large_rows():
    for workload, link in [("put, one client", method.LINKS[1]), *(("get", each) for each in method.LINKS[:2])]:
        yield row("large", f"{workload}; {link}", [50 * link.connections] * 5, [100] * 5)
    for link in method.LINKS:
        yield estimated(f"get; {link}", [(20, {"etcdd": 10 * (1 + link.tls), "storaged": 4})], [(80, {"writer": 15})])
        yield estimated(f"put 500 KB; {link}", [(160, {"raftd": 10})], [(240, {"apply": 60})])


def made_up():
    options = method.LEAST | dict.fromkeys(method.UNCHANGED) | {"setups": method.PUBLISHED, "stores": page.STORES,
                                                                "pods": True}
    return {"about": {"conure": "1.0", "etcd": "3.5", "machine": "2 cores", "minutes": 1, "options": options},
            "rows": [row("cluster", "get", [300, 300, 90, 5000, 400]), row("small", "get", [200, 400, 200, 200, 200]),
                     row("small", "count", [900] * 5), row("small", "list", [30, 80, 50, 110, 20]),
                     row("relist", "list", []), row("relist", "pod get", []),
                     *large_rows(), row("cold", "cold", [900] * 5), row("cold", "warm", [900] * 5),
                     row("quiet", "idle", []), row("quiet", "ten writes a second", []),
                     file_row("100 bytes, fresh", conure=4, short=4, etcd=5)]}


class Statistics(unittest.TestCase):
    def test_numbers(self):
        self.assertEqual([*map(report.number, (0, 0.456, 1, 9.996, 12.34, 999.6, 22613))],
                         ["0", "0.46", "1.00", "10.0", "12.3", "1,000", "22,600"])

    def test_turns(self):
        """Each round has new stores in another order and counts, and a failure is not repeated until it passes."""
        turns = {"get": [], "keys only": []}

        class WithoutServers(Benchmark):
            def __init__(self):
                self.options = argparse.Namespace(stores=[*"abc"], previous=None, only="", rounds=4)
                self.workloads = [{"name": name, "tags": ""} for name in (*turns, "count")]

            def filled(self, names, _):
                return contextlib.nullcontext({type("Store", (), {"name": name})(): {} for name in names})

            def measure(self, store, _, workload):
                turns[workload].append(store)
                turn = len(turns[workload])
                return {"error": "late"} if (workload, turn) == ("get", 6) else {"per_second": turn}
        found, _ = WithoutServers().closed_loop({"setup": "small"})
        self.assertEqual(["".join(store.name for store in each) for each in turns.values()],
                         ["abc" "bac" "ab" "ab", "abc" "bac" "cab" "acb"])
        self.assertEqual(len(set(turns["keys only"])), 12)
        self.assertEqual(found["stores"], {"a": {"per_second": [1, 5, 7, 9]}, "b": {"per_second": [2, 4, 8, 10]},
                                           "c": {"per_second": [3], "error": "late"}})

    def test_comparison_with_another_build(self):
        stores = {"conure": {"per_second": [8, 9], "cpu_us": [30, 20], "etcdd_us": [4, 4]},
                  "previous": {"per_second": [10, 10], "cpu_us": [20, 20], "etcdd_us": [8, 8]}}
        line, = report.comparison({"rows": [{"setup": "small", "workload": "get", "stores": stores}]}, "previous")
        self.assertEqual(" ".join(line.split()),
                         "small get 0.85 (0.80–0.90) CPU 1.25 (1.00–1.50) etcdd 0.50 (0.50–0.50) "
                         "SLOWER in every round")

    def test_comparison_at_a_fixed_rate(self):
        stores = {"conure": {"p50_ms": [1], "p99_ms": [9]}, "previous": {"p50_ms": [2], "p99_ms": [3]}}
        line, = report.comparison({"rows": [{"setup": "relist", "workload": "pod get", "stores": stores}]}, "previous")
        self.assertEqual(" ".join(line.split()), "relist pod get median 0.50 (0.50–0.50) p99 3.00 (3.00–3.00)")

    def test_busiest_thread(self):
        """It need not be in the busiest program, nor have existed at the start."""
        before = {("conure-etcdd", ""): 10, ("conure-etcdd", "1"): 9, ("conure-storaged", ""): 0}
        after = {("conure-etcdd", ""): 14, ("conure-etcdd", "1"): 11, ("conure-etcdd", "2"): 2,
                 ("conure-storaged", ""): 3.5, ("conure-storaged", "3"): 3}
        self.assertEqual(processes.stages(before, after, 100_000),
                         {"etcdd_us": 40, "storaged_us": 35, "thread_us": 30, "busiest": "storaged"})


class Estimate(unittest.TestCase):
    def test_each_thread_is_a_stage(self):
        """Two processes of one program have two workers; a third has ended."""
        before = {("conure-etcdd", ""): 10, ("conure-etcdd", "1"): 9, ("conure-etcdd", "5"): 1}
        after = {("conure-etcdd", ""): 27, ("conure-etcdd", "1"): 11, ("conure-etcdd", "2"): 3,
                 ("conure-etcdd", "3"): 5, ("conure-etcdd", "4"): 6}
        self.assertEqual(stages.of_threads(before, after, {1: "conure-etcdd", 2: "conure-etcdd"}), (17, {
            "etcdd": 3, "etcdd #2": 2, "etcdd worker": 6, "etcdd worker #2": 5, "etcdd ended threads": 1}))

    def test_goroutines(self):
        stacks = [(8, "syscall.write", "transport.(*loopyWriter).run"), (2, "runtime/pprof.profileWriter"),
                  (3, "runtime.gcAssistAlloc", "schedule.(*fifo).run"), (4, "schedule.(*fifo).run"),
                  (1, "backend.(*backend).run"), (2, "transport.(*http2Server).HandleStreams.func1")]
        line = "-----------+-------------------\n"
        samples = stages.count_samples("Type: samples\n" + line + "".join(
            f"{count:10}   " + "\n             ".join(frames) + "\n" + line for count, *frames in stacks))
        self.assertEqual(samples, collections.Counter(writer=8, profiler=2, parallel=5, apply=5))
        self.assertEqual(stages.of_goroutines(40, samples, 8), (36, {"writer": 2, "apply": 10}))

    def test_every_round_counts(self):
        """The costly round raises the mean, and a stage that a round lacks took no time in it."""
        found = estimated("get", [(20, {"etcdd": 10})] * 2 + [(80, {"etcdd": 40, "raftd": 30})],
                          [(80, {"writer": 30})] * 3)
        self.assertEqual(estimate.stages(found["stores"]["conure"]), [("etcdd", 20), ("raftd", 10)])
        self.assertEqual((estimate.ratio(found), estimate.ratio_to_perfect(found)), (1.5, 0.5))
        self.assertEqual(estimate.ratios_of_rounds(found), [3, 3, 0.75])
        self.assertEqual(report.outcome(found["stores"]["conure"]), "bound 20.0 µs; total 40.0; etcdd 20.0, raftd 10.0")

    def test_tables(self):
        """One thread limits ConureDB's gets, and all cores together limit its puts."""
        run = {"rows": [*large_rows()]}
        self.assertEqual(large_tables.ratios(run).splitlines()[-2:], [
            "| get | **1.50** | 1.00 | **1.50** | 1.00 | **0.75** | 0.50 | **0.75** | 0.50 |",
            "| put 500 KB" + " | **3.00** | 1.50" * 4 + " |"])
        self.assertIn("| get; 1 connection, TLS | 20.0 | 20.0 etcdd | 80.0 | 15.0 writer | **0.75** | 0.75–0.75 |",
                      large_tables.stages(run))
        self.assertIn("| put | 2.00<br>(2.00–2.00) | 30.0<br>", large_tables.single_client(run))

    def test_previous_build(self):
        found = estimated("get; 1 connection", [(20, {"etcdd": 10})], [(80, {"writer": 15})],
                          previous=[(30, {"etcdd": 20})])
        self.assertEqual([text.splitlines()[-1] for text in large_tables.for_terminal({"rows": [found]})], [
            "| get | **1.50** | 1.00 |", "| get | 0.75 → 1.50 | 0.50 → 1.00 |", "| get | 20.0 → 10.0 | 2.00 |"])
        del found["stores"]["etcd"]
        self.assertEqual(len([*large_tables.for_terminal({"rows": [found]})]), 1)


class Writer(unittest.TestCase):
    def setUp(self):
        self.root, self.made_up = pathlib.Path(tempfile.mkdtemp()), made_up()
        self.addCleanup(shutil.rmtree, self.root)
        for file in page.PAGE, page.DATA:
            (self.root / file).parent.mkdir(parents=True)
        for file in page.PAGE, page.README, page.TABLES:
            shutil.copy(ROOT / file, self.root / file)

    def files(self):
        return {str(path.relative_to(self.root)): path.read_text(encoding="utf-8")
                for path in self.root.rglob("*") if path.is_file()}

    def test_figures(self):
        self.assertEqual(page.publish(self.made_up, self.root), [])
        files = self.files()
        for text in ("| get | 300<br>(90.0–5,000) | 100<br>(100–200) | "
                     "**3.00**<br>(0.90–50.0) | **0.07**<br>2.00 / 30.0 |",
                     "| cold: p99 of updates, ms | 2.00 (2.00–2.00) | 30.0 (30.0–30.0) |",
                     "| get (3 nodes, TLS, 20,000 objects): requests per second | 1 of 5 | 300 | 100 |\n"
                     "| list (1 node, 5,000 objects): requests per second | 4 of 5 | 50.0 | 100 |\n"
                     "| get; 1 connection: requests per second | 5 of 5 | 50.0 | 100 |\n\n<!-- end losses"):
            self.assertIn(text, files[page.TABLES])
        self.assertIn("on 2 cores, ConureDB is about 2.4 times as fast as etcd 3.5, and needs 7% of its CPU time",
                      files[page.README])
        self.assertRegex(files[page.PAGE], r"3.00 times .* 0.07 of .*\n.* are 2.00 and 0.07\. .* is 0.40, .* is 0.07\.")
        self.assertEqual(json.loads(files[page.DATA])["rows"], self.made_up["rows"])
        page.publish(self.made_up, self.root)
        self.assertEqual(self.files(), files)

    def test_costs_and_their_losses(self):
        get, *_, idle, writing, _ = (each["stores"]["conure"] for each in self.made_up["rows"])
        get["cpu_us"], idle["pss_mib"], writing["daily_gb"] = [15, 15, 60, 6, 15], [40] * 5, [8, 8, 8, 31, 32]
        self.made_up["rows"].append(file_row("100 bytes, 90% deleted", conure=40, short=3, etcd=4))
        texts = page.render(self.made_up, self.root)
        self.assertIn("(0.90–50.0) | **0.50**<br>15.0 / 30.0 |", texts[page.TABLES])
        self.assertIn("the highest ratio of CPU time is 0.50.", texts[page.PAGE])
        self.assertIn(">0.50</text>", texts[page.CHART])
        lines = (texts[page.PAGE] + texts[page.TABLES]).splitlines()
        for line in ("| idle: memory, MiB | 40.0 (40.0–40.0) | 30.0 (30.0–30.0) |",
                     "| 100 bytes, 90% deleted | 3.00 | 4.00 | 40.0 (10.0×) | 3.00 (0.75×) |",
                     "| get (3 nodes, TLS, 20,000 objects): CPU time per request, µs | 1 of 5 | 15.0 | 30.0 |",
                     "| idle: memory, MiB | 5 of 5 | 40.0 | 30.0 |",
                     "| ten writes a second: written to disk, GB per day | 2 of 5 | 8.00 | 30.0 |"):
            self.assertIn(line, lines)

    def test_summary_names_exactly_the_losses(self):
        *_, measured, guessed = page.summary(self.made_up).splitlines()
        self.assertEqual(measured.split("**")[-2], "etcd is faster at list (1 node); and one client's puts and single "
                         "gets (on one connection without TLS).")
        self.assertRegex(guessed, r"^\*\*On 8 cores, etcd is probably faster at some reads\*\*, according to .*\)\.$")
        for name, us in ("one namespace", 20), ("get 500 KB", 30), ("compare-and-swap", 15.01):
            self.made_up["rows"].append(estimated(f"{name}; 1 connection", [(us, {"etcdd": us})],
                                                  [(80, {"writer": 15})]))
        self.made_up["about"]["later"] = {"large": self.made_up["about"] | {"etcd": "3.6"}}
        self.assertRegex(page.summary(self.made_up), r"at some reads\*\*, .* against etcd 3.6\.$")
        self.assertIn("is 0.75 for single gets, 0.75 for lists of pods and 0.50 for gets of 500 KB.",
                      verdict.estimated_reads(self.made_up))
        self.made_up["rows"].append(estimated("put with prev_kv; 1 connection", [(20, {"raftd": 20})],
                                              [(80, {"apply": 15})]))
        self.assertIn("at some reads and writes**", verdict.estimated(self.made_up))

    def test_speed_in_words(self):
        self.assertEqual([*map(verdict.speed, (0.7, 0.97, 1.8, 1.95, 2.2))], [
            f"about {words}as fast as" for words in ("0.7 times ", "", "1.8 times ", "twice ", "2.2 times ")])

    def test_long_lists(self):
        self.assertIn("| list | 2.00 | 30.0 |\n| pod get | 2.00 / 2.00 | 30.0 / 30.0 |",
                      page.render(self.made_up, self.root)[page.TABLES])
        slow = row("relist", "list", [])
        slow["stores"]["conure"]["p50_ms"] = [40] * 5
        self.assertEqual(verdict.measured({"rows": [slow]}), " **etcd is faster at long lists beside writes.**")

    def test_no_losses(self):
        run = {"rows": [row("small", "get", [900] * 5)]}
        self.assertEqual(verdict.measured(run), "")
        self.assertIn("ConureDB is probably at least as fast", verdict.estimated(run))
        self.assertIn("shows none", verdict.estimated_reads(run))

    def test_each_set_of_links_has_its_own_words(self):
        sets = [each for size in range(1, 5) for each in itertools.combinations(method.LINKS, size)]
        self.assertEqual(len({*map(verdict.conditions, sets)}), 15)
        self.assertEqual(verdict.conditions(method.LINKS[:3]), "except on one connection with TLS")

    def test_chart_shows_a_loss(self):
        *_, panel = xml.etree.ElementTree.fromstring(page.render(self.made_up, self.root)[page.CHART])
        equal = int(panel.find("{*}rect").get("width"))
        self.assertEqual([0 < int(dot.get("cx")) < equal for dot in panel.findall("{*}circle")], [False, False, True])

    def test_refusals(self):
        before = self.files()
        options = [{"rounds": 4}, {"seconds": 0.9}, {"cold_seconds": 14}, {"objects": 100}, {"only": "get"},
                   {"tls": "off"}, {"setups": ["small"]}, {"stores": ["conure"]}, {"cold_rounds": 2},
                   {"quiet_seconds": 9}, {"large_rounds": 2}, {"connections": 1}, {"large_part": "estimate"},
                   {"cpus": "0"}, {"pods": False}]
        changes = [*(lambda run, each=each: run["about"]["options"].update(each) for each in options),
                   lambda run: run["about"].update(unfinished=["cold"]),
                   lambda run: run["rows"][1]["stores"]["etcd"].update(error="timed out")]
        for change in changes:
            change(run := made_up())
            self.assertEqual(len(page.publish(run, self.root)), 1, run["about"])
            self.assertEqual(self.files(), before)

    def test_partial_run(self):
        def merged(**options):
            about = made_up()["about"] | {"conure": "1.1"}
            about["options"] |= {"setups": ["cold"]} | options
            rows = [row("cold", phase, [777] * 5) for phase in ("cold", "warm")]
            return method.merge(self.made_up, {"about": about, "rows": rows})
        for options in {"cold_rounds": 2}, {"cold_rounds": 4}, {"objects": 100}, {"setups": ["mixed"]}:
            self.assertTrue(page.publish(merged(**options), self.root), options)
        self.assertEqual(page.publish(merged(), self.root), [])
        for text in ("ConureDB 1.0 and etcd 3.5, on 2 cores.\nThe setup `cold` has its own run: ConureDB 1.1 and",
                     "| cold: objects listed per second | 777 ", "| get | 300<br>"):
            self.assertIn(text, self.files()[page.PAGE] + self.files()[page.TABLES])
        self.assertEqual(len(json.loads(self.files()[page.DATA])["rows"]), len(self.made_up["rows"]))

    def test_partial_run_completes_an_unfinished_one(self):
        rest = {"about": made_up()["about"], "rows": [each for each in self.made_up["rows"] if each["setup"] == "cold"]}
        rest["about"]["options"]["setups"] = self.made_up["about"]["unfinished"] = ["cold"]
        self.assertEqual([*method.objections(self.made_up)], ["the setup cold has not ended"])
        self.assertEqual([*method.objections(method.merge(self.made_up, rest))], [])
        rest["about"]["unfinished"] = ["cold"]
        self.assertEqual([*method.objections(method.merge(self.made_up, rest))], ["the setup cold has not ended"])

    def test_manual_shows_the_published_run(self):
        run = json.loads((ROOT / page.DATA).read_text())
        self.assertEqual([*method.objections(run)], [])
        for file, text in page.render(run, ROOT).items():
            self.assertEqual((ROOT / file).read_text(encoding="utf-8"), text, f"run.py --publish --results {page.DATA}")


if __name__ == "__main__":
    unittest.main()

#!/usr/bin/env python3
"""Checks the rule about growth with given figures, so it measures nothing."""
import unittest

from bench.breadth.report import Cost, Row, Samples, has_failed, problems


def server(usual: list[float], tenfold: list[float]) -> Samples:
    return Samples(False, [Cost(server_s=each) for each in usual], [Cost(server_s=each) for each in tenfold])


def is_reported(ours: Samples, peer: Samples | None = None) -> bool:
    rows = [Row("scan", 100, ours, "etcdctl", peer)]
    assert has_failed(rows) == bool(problems(rows))
    return has_failed(rows)


class Growth(unittest.TestCase):
    def test_limit_is_15_times(self):
        self.assertEqual([is_reported(server([2], [cost])) for cost in (2, 20, 30, 30.2, 200)],
                         [False, False, False, True, True])

    def test_one_disturbed_round_decides_nothing(self):
        self.assertFalse(is_reported(server([1, 0.1, 1], [10, 10, 90])))
        self.assertTrue(is_reported(server([1, 9, 1], [20, 20, 5])))

    def test_client_counts_and_waiting_does_not(self):
        self.assertTrue(is_reported(Samples(False, [Cost(1, 1, 1)], [Cost(30, 1, 1)])))
        self.assertFalse(is_reported(Samples(False, [Cost(1, 1, 1)], [Cost(1, 1, 99)])))

    def test_pause_is_judged_by_the_clock(self):
        self.assertTrue(is_reported(Samples(True, [Cost(1, 1, 1)], [Cost(1, 1, 99)])))

    def test_peer_neither_excuses_nor_accuses(self):
        self.assertTrue(is_reported(server([1], [20]), server([1], [99])))
        self.assertFalse(is_reported(server([1], [10]), server([0.01], [1])))

    def test_known_growth_is_reported_and_excuses_no_wrong_result(self):
        row = Row("token", 90, server([1], [20]), known_growth="all are sent")
        self.assertEqual(problems([row]), ["token: 10 times the work costs 20.0 times as much; all are sent"])
        self.assertFalse(has_failed([row]))
        row.error = "a token is missing"
        self.assertTrue(has_failed([row]))

    def test_report_names_the_case(self):
        rows = [Row("scan", 2000, server([0.01], [0.2]), "etcdctl", server([0.1], [0.8])),
                Row("copy", 10, Samples(), error="a key is missing")]
        self.assertEqual(problems(rows), ["scan: 10 times the work costs 20.0 times as much; the limit is 15",
                                          "copy: a key is missing"])
        self.assertEqual([row.line() for row in rows],
                         ["| scan | 2,000 | 10.0 | 200 |  | **20.0** | etcdctl | 800 | 8.0 | 0.25 |",
                          "| copy | 10 | **failed** |  |  |  |  |  |  |  |"])


unittest.main()

"""Run with: python3 -B -m unittest discover benches/failover"""

import math
import unittest

import ledger

TIMELINE = ledger.Timeline(fault=102, checked_until=105, end=200)


def run(host, scheduled, start, *, target=False, **last_lines):
    """Returns the ledger lines of a run. `last_lines` gives the time of the last line of each event."""
    events = [(start, "main")] + [(start, "target")] * target + [(time, event) for event, time in last_lines.items()]
    return "".join(f"{time} {host}-{start} {host} {scheduled} {event}\n" for time, event in events)


def measure(*runs, recorded=None, host_disabled=True):
    return ledger.measure(ledger.parse("".join(runs)), TIMELINE, recorded, host_disabled)


KILLED_TARGET = run("a", 100, 100.5, target=True, main=103)


class LedgerTest(unittest.TestCase):
    def test_a_clean_takeover_has_no_violations(self):
        metrics = measure(KILLED_TARGET, run("b", 101, 110, main=114, done=114))
        self.assertEqual((metrics.overlap, metrics.duplicates, metrics.needless_kills, metrics.takeover), (0, 0, 0, 8))

    def test_a_surviving_grandchild_counts_as_overlap(self):
        metrics = measure(run("a", 100, 100, target=True, main=103, grandchild=112), run("b", 110, 110, main=114))
        self.assertEqual((metrics.overlap, metrics.main_overlap), (2, 0))

    def test_three_concurrent_runs_count_each_second_once(self):
        self.assertEqual(ledger.overlap_seconds([(0, 10), (2, 6), (4, 8), (10, 12)]), 6)

    def test_each_further_start_of_a_scheduled_time_is_a_duplicate(self):
        self.assertEqual(measure(KILLED_TARGET, run("b", 100, 110), run("c", 100, 120)).duplicates, 2)

    def test_a_miss_has_neither_a_run_nor_a_record(self):
        self.assertEqual(measure(KILLED_TARGET, run("b", 101, 110), recorded={102, 104}).unrecorded, [103, 105])
        self.assertIsNone(measure(KILLED_TARGET).unrecorded)

    def test_only_the_target_on_a_disabled_host_may_be_killed(self):
        self.assertEqual(measure(KILLED_TARGET, host_disabled=False).needless_kills, 1)
        self.assertEqual(measure(KILLED_TARGET, run("b", 110, 110, main=111)).needless_kills, 1)

    def test_a_run_that_is_active_at_the_end_was_not_killed(self):
        self.assertEqual(measure(KILLED_TARGET, run("b", 198, 198, main=199.9)).needless_kills, 0)

    def test_only_a_later_start_on_another_host_is_a_takeover(self):
        self.assertEqual(measure(run("b", 90, 90), KILLED_TARGET, run("a", 110, 110)).takeover, math.inf)
        self.assertIsNone(measure(KILLED_TARGET, host_disabled=False).takeover)

    def test_a_host_that_returns_can_take_over_from_itself(self):
        runs = ledger.parse(KILLED_TARGET + run("a", 110, 110))
        self.assertEqual(ledger.measure(runs, TIMELINE, None, host_disabled=True, host_returns=True).takeover, 8)

    def test_an_incomplete_last_line_is_ignored(self):
        self.assertEqual(len(ledger.parse(KILLED_TARGET + "110 b-110 b")), 1)

    def test_a_ledger_without_a_target_is_not_measured(self):
        with self.assertRaises(ValueError):
            measure(run("a", 100, 100))

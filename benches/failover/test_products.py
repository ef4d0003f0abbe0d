"""Run with: python3 -B -m unittest discover benches/failover"""

import unittest

from products import Cronstable


class CronstableLog(unittest.TestCase):
    def test_starts_and_skips_count_and_other_lines_do_not(self):
        log = (
            "INFO:cronstable:Job set id: v1:f627 (1 job)\n"
            "100.01 Starting job job\n"
            "100.02 Job job spawned\n"
            "101.00 Job job: still running and concurrencyPolicy is Forbid\n"
            "102.50 cluster: this node lost scheduled-job leadership\n"
            "104.00 Job job skipped: its cluster concurrency slot is held by host2\n"
        )
        self.assertEqual(Cronstable.logged_times(log), {100, 101, 104})

    def test_late_lines_count_for_earlier_times(self):
        log = "102.10 Starting job job\n102.20 Job job: still running and concurrencyPolicy is Forbid\n"
        self.assertEqual(Cronstable.logged_times(log), {101, 102})

    def test_a_reported_stall_covers_its_period(self):
        log = "120.57 job job: the scheduler fell behind by 12s (a slow pass, stall, suspend, or clock change)\n"
        self.assertEqual(Cronstable.logged_times(log), set(range(108, 120)))

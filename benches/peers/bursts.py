#!/usr/bin/env python3
"""Compares the p99 start lateness of cronlatch with APScheduler's, as the median of three interleaved runs.

bursts.py TARGET

Each run starts a new scheduler and database. The schedulers run as root, and the jobs as root or as another user.

The targets for the ratio, at 100 and 1,000 jobs, are 0.4 and 0.6 as another user, and 1.5 and 1.8 as root.
"""

import itertools
import math
import os
import statistics
import sys
import time
from dataclasses import dataclass

from boxed import Boxed

RUNS = 3
BASELINE = "apscheduler"
SCHEDULERS = (BASELINE, "cronlatch-postgres", "cronlatch-sqlite")
USERS = ("nobody", "root")


@dataclass(frozen=True)
class Case:
    jobs: int
    period_seconds: int
    bursts: int


CASES = (Case(100, 2, 5), Case(1000, 8, 3))

STARTUP_SECONDS = 6

# A timer may fire a little early.
EARLY_SECONDS = 0.1


def p99_ms(late_seconds: list[float], due: int) -> float:
    """A job that never started counts as infinitely late."""
    position = due * 99 // 100
    return 1000 * sorted(late_seconds)[position] if position < len(late_seconds) else math.inf


def measure(target: str, scheduler: str, case: Case) -> float:
    """Returns the p99 of all bursts together."""
    period = case.period_seconds
    first = int(time.time()) + STARTUP_SECONDS
    due_times = [first + number * period for number in range(case.bursts)]
    seconds = ",".join(map(str, sorted(due % 60 for due in due_times)))
    with Boxed(target, f"schedulers/{scheduler}", case.jobs, f"{seconds} * * * * *") as boxed:
        if time.time() > first - 1:
            raise SystemExit(f"{scheduler} was not ready a second before its first burst")
        time.sleep(due_times[-1] + period - time.time())
        starts = boxed.starts()
    late = [start - due for due in due_times for start in starts if 0 <= start - due + EARLY_SECONDS < period]
    return p99_ms(late, case.jobs * case.bursts)


def main(target: str) -> None:
    os.environ["KEEP_LATE_JOBS"] = "1"
    print("| user | jobs | scheduler | p99, ms | ratio |")
    print("|---|---|---|---|---|")
    for user, case in itertools.product(USERS, CASES):
        os.environ["JOB_USER"] = user
        runs = [{name: measure(target, name, case) for name in SCHEDULERS} for _ in range(RUNS)]
        medians = {name: statistics.median(run[name] for run in runs) for name in SCHEDULERS}
        for name, p99 in medians.items():
            print(f"| {user} | {case.jobs:,} | {name} | {p99:,.0f} | {p99 / medians[BASELINE]:.2f} |", flush=True)


if __name__ == "__main__":
    main(sys.argv[1])

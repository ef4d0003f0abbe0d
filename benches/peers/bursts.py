#!/usr/bin/env python3
"""Compares the p99 start lateness of cronlatch with APScheduler's, as the median of three interleaved runs.

bursts.py TARGET

Each run starts a new scheduler and database. Its first burst is reported separately, because cronlatch claims only jobs
that have run before ahead of their run slots.
"""

import math
import statistics
import sys
import time
from dataclasses import dataclass

from boxed import Boxed

RUNS = 3
BASELINE = "apscheduler"
SCHEDULERS = (BASELINE, "cronlatch-postgres", "cronlatch-sqlite")


@dataclass(frozen=True)
class Case:
    jobs: int
    period_seconds: int
    later_bursts: int


CASES = (Case(100, 2, 5), Case(1000, 3, 3))

STARTUP_SECONDS = 6

# A timer may fire a little early.
EARLY_SECONDS = 0.1


def p99_ms(late_seconds: list[float], due: int) -> float:
    """A job that never started counts as infinitely late."""
    position = due * 99 // 100
    return 1000 * sorted(late_seconds)[position] if position < len(late_seconds) else math.inf


def measure(target: str, scheduler: str, case: Case) -> tuple[float, float]:
    """Returns the p99 of the first burst, and that of all later ones."""
    period = case.period_seconds
    first = int(time.time()) + STARTUP_SECONDS
    due_times = [first + number * period for number in range(case.later_bursts + 1)]
    seconds = ",".join(map(str, sorted(due % 60 for due in due_times)))
    with Boxed(target, f"schedulers/{scheduler}", case.jobs, f"{seconds} * * * * *") as boxed:
        if time.time() > first - 1:
            raise SystemExit(f"{scheduler} was not ready a second before its first burst")
        time.sleep(due_times[-1] + period - time.time())
        starts = boxed.starts()
    bursts = [[start - due for start in starts if 0 <= start - due + EARLY_SECONDS < period] for due in due_times]
    later = [late for burst in bursts[1:] for late in burst]
    return p99_ms(bursts[0], case.jobs), p99_ms(later, case.jobs * case.later_bursts)


def compare(own_ms: float, baseline_ms: float) -> str:
    """APScheduler drops a job that is a second late. There is no ratio if it has dropped too many."""
    ratio = f"{own_ms / baseline_ms:.2f}" if math.isfinite(baseline_ms) else "none"
    return f"{own_ms:,.0f} | {ratio}"


def main(target: str) -> None:
    print("| jobs | scheduler | first burst, ms | ratio | later bursts, ms | ratio |")
    print("|---|---|---|---|---|---|")
    for case in CASES:
        runs = [{name: measure(target, name, case) for name in SCHEDULERS} for _ in range(RUNS)]
        medians = {name: [statistics.median(run[name][part] for run in runs) for part in (0, 1)] for name in SCHEDULERS}
        for name in SCHEDULERS:
            pairs = zip(medians[name], medians[BASELINE], strict=True)
            cells = " | ".join(compare(own, baseline) for own, baseline in pairs)
            print(f"| {case.jobs:,} | {name} | {cells} |", flush=True)


if __name__ == "__main__":
    main(sys.argv[1])

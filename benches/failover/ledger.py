"""Computes the metrics of one trial from the ledger that `job` writes. The same rules apply to every product.

A process counts as alive from its first line to its last, so durations are accurate to the job's 0.1 s interval.
"""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import pairwise

ROLES = ("main", "child", "grandchild")
# A run whose main process wrote a line this recently when the trial ended was still running, not killed.
STILL_RUNNING_SECONDS = 2.0


@dataclass
class Run:
    host: str
    scheduled: int
    # The times of the run's lines, by event.
    events: dict[str, list[float]] = field(default_factory=dict)

    @property
    def start(self) -> float:
        return self.events["main"][0]

    def lifetime(self, roles: Iterable[str]) -> tuple[float, float]:
        return self.start, max(self.events[role][-1] for role in roles if role in self.events)


@dataclass(frozen=True)
class Timeline:
    fault: float
    # Scheduled times are checked up to here. The product has until `end` to record them.
    checked_until: float
    end: float


@dataclass(frozen=True)
class Metrics:
    overlap: float
    main_overlap: float
    duplicates: int
    # None if the product keeps no history.
    unrecorded: list[int] | None
    needless_kills: int
    # None if the fault needs no takeover, and infinite if there was none.
    takeover: float | None
    # The longest gap between two lines of one process. A large value means that the machine was overloaded.
    longest_stall: float


def parse(text: str) -> list[Run]:
    """Returns the runs in the order of their starts. An incomplete last line is ignored."""
    runs: dict[str, Run] = {}
    for line in text.split("\n")[:-1]:
        time, run, host, scheduled, event = line.split()
        runs.setdefault(run, Run(host, int(scheduled))).events.setdefault(event, []).append(float(time))
    return sorted(runs.values(), key=lambda run: run.start)


def find_target(runs: list[Run]) -> Run | None:
    return next((run for run in runs if "target" in run.events), None)


def overlap_seconds(intervals: Iterable[tuple[float, float]]) -> float:
    """Returns the total time that two or more of the intervals cover."""
    changes = sorted(change for start, end in intervals for change in ((start, 1), (end, -1)))
    total, active = 0.0, 0
    for (time, change), (next_time, _) in pairwise(changes):
        active += change
        if active > 1:
            total += next_time - time
    return total


def measure(
    runs: list[Run], timeline: Timeline, recorded: set[int] | None, host_disabled: bool, host_returns: bool = False
) -> Metrics:
    target = find_target(runs)
    if target is None:
        raise ValueError("the ledger has no target run")
    started = {run.scheduled for run in runs}
    due = range(math.ceil(target.start), math.floor(timeline.checked_until) + 1)
    killed = [
        run
        for run in runs
        if "done" not in run.events and run.events["main"][-1] < timeline.end - STILL_RUNNING_SECONDS
    ]
    successors = [run.start for run in runs if run.start > timeline.fault and (host_returns or run.host != target.host)]
    gaps = (b - a for run in runs for times in run.events.values() for a, b in pairwise(times))
    return Metrics(
        overlap=overlap_seconds(run.lifetime(ROLES) for run in runs),
        main_overlap=overlap_seconds(run.lifetime(["main"]) for run in runs),
        duplicates=len(runs) - len(started),
        unrecorded=None if recorded is None else [time for time in due if time not in started | recorded],
        needless_kills=sum(not (host_disabled and run is target) for run in killed),
        takeover=min(successors, default=math.inf) - timeline.fault if host_disabled else None,
        longest_stall=max(gaps, default=0.0),
    )

"""Measures how busy the machine is."""

import os
from collections import deque
from pathlib import Path
from statistics import fmean

CPUS = os.sched_getaffinity(0)
# The store tests share PostgreSQL servers, whose connection limits bound the useful parallelism.
CORES = min(len(CPUS), 4)


class Load:
    """The recent load on the CPUs that this process may use.

    The load average is of no use here: it lags by a minute and covers all CPUs.
    """

    SAMPLE_SECONDS = 0.05
    # One second, because the jobs of most tests are all due at the start of a second.
    SAMPLES = 20
    MAX_BUSY = 0.75
    MAX_RUNNABLE_PER_CORE = 1.5

    def __init__(self) -> None:
        self.busy: deque[int] = deque(maxlen=self.SAMPLES)
        self.total: deque[int] = deque(maxlen=self.SAMPLES)
        self.runnable: deque[int] = deque(maxlen=self.SAMPLES)

    def sample(self) -> None:
        rows = {name: values for name, *values in map(str.split, Path("/proc/stat").read_text().splitlines())}
        # A container's /proc/stat may number its CPUs differently.
        own = [rows.get(f"cpu{cpu}", rows["cpu"]) for cpu in CPUS]
        ticks = [sum(int(row[column]) for row in own) for column in range(8)]
        _user, nice, _system, idle, iowait, *_ = ticks
        # Work at a lower priority, such as the lints of .ci/run, yields to the tests.
        spare = idle + iowait + (nice if os.nice(0) <= 0 else 0)
        self.busy.append(sum(ticks) - spare)
        self.total.append(sum(ticks))
        self.runnable.append(int(rows["procs_running"][0]) - 1)

    def has_capacity(self) -> bool:
        """Whether the CPUs are partly idle, or busy with so few threads that another one would hardly wait."""
        is_idle = self.busy[-1] - self.busy[0] < self.MAX_BUSY * (self.total[-1] - self.total[0])
        return is_idle or fmean(self.runnable) < self.MAX_RUNNABLE_PER_CORE * CORES

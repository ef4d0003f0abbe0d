#!/usr/bin/env python3
"""Measures what a scheduler uses while none of its 10,000 jobs is due.

idle.py TARGET SCHEDULER SECONDS
"""

import json
import sys
import time
from pathlib import Path

from boxed import Boxed

JOBS = 10_000
# After that many jobs were stored a database tidies up once (autovacuum), and cronlatch checks each job for lateness
# once; that is not idling.
SETTLING = 200


def processor_ms(process):
    """That of children that have ended included."""
    # The clock of another process's processor time, as clock_getcpuclockid(3) makes it: /proc has ticks of 10 ms only.
    own = time.clock_gettime_ns((~process << 3) | 2) / 1e6
    fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    return own + 10 * sum(map(int, fields[13:15]))


def used_since(before, processes):
    return sum(processor_ms(process) - before.get(process, 0) for process in processes)


def resident_mb(processes):
    """What several of them share is counted once: as the most that one of them shares."""
    private, shared = 0, [0]
    for process in processes:
        lines = Path(f"/proc/{process}/smaps_rollup").read_text().splitlines()[1:]
        kb = {name: int(size) for name, size, _ in map(str.split, lines)}
        own = kb["Private_Clean:"] + kb["Private_Dirty:"]
        private += own
        shared.append(kb["Rss:"] - own)
    return (private + max(shared)) / 1024


def main(target, scheduler, seconds):
    seconds = int(seconds)
    twelve_hours_away = f"0 {(time.gmtime().tm_hour + 12) % 24} * * *"
    with Boxed(target, f"schedulers/{scheduler}", JOBS, twelve_hours_away) as boxed:
        time.sleep(SETTLING)
        before = {process: processor_ms(process) for processes in boxed.processes() for process in processes}
        time.sleep(seconds)
        result = {
            part: {
                "cpu_ms_a_minute": used_since(before, processes) * 60 / seconds,
                "resident_mb": resident_mb(processes),
            }
            for part, processes in zip(("scheduler", "database"), boxed.processes())
            if processes
        }
        started = boxed.folder / "started_in_ms"
        if started.exists():
            result["started_in_ms"] = int(started.read_text())
    Path(target, "results", f"idle-{scheduler}.json").write_text(json.dumps(result))


main(*sys.argv[1:])

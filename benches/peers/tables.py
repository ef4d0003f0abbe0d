#!/usr/bin/env python3
"""Prints what was measured as Markdown.

tables.py TARGET
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

SCHEDULERS = {
    "cronlatch-postgres": "cronlatch, PostgreSQL",
    "cronlatch-sqlite": "cronlatch, SQLite",
    "cron": "Debian cron",
    "apscheduler": "APScheduler",
    "cronstable": "cronstable",
    "cronstable-etcd": "cronstable, etcd",
    "node-cron": "node-cron",
    "graphile-worker": "graphile-worker",
    "pg_cron": "pg_cron",
}
LOCKS = {
    "cronlatch-postgres": "cronlatch, PostgreSQL",
    "cronlatch-sqlite": "cronlatch, SQLite",
    "etcd": "etcd",
}


def table(heading, rows):
    columns = len(heading.split("|"))
    print(f"| {heading} |", "|---" * columns + "|", *(f"| {' | '.join(row)} |" for row in rows), "", sep="\n")


def punctuality(lines):
    """Median, 99 %, worst, and how many never started; of one or two starts just these."""
    measured = [json.loads(line) for line in lines]
    late = sorted(each for one in measured for each in one["late_ms"])
    due = sum(one["due"] for one in measured)
    shown = late if len(late) < 3 else [late[len(late) // 2], late[len(late) * 99 // 100], late[-1]]
    missing = "" if len(late) == due else f", {100 * (due - len(late)) / due:.0f} % missing"
    return " / ".join(f"{each:,.0f}" for each in shown) + missing


def lateness(results):
    for scheduler, label in SCHEDULERS.items():
        files = [results / f"lateness-{scheduler}-{jobs}.jsonl" for jobs in (1, 100, 1000)]
        if any(file.exists() for file in files):
            yield [label, *(punctuality(file.read_text().splitlines()) if file.exists() else "" for file in files)]


def idle(results):
    for scheduler, label in SCHEDULERS.items():
        file = results / f"idle-{scheduler}.json"
        if file.exists():
            used = json.loads(file.read_text())
            parts = [used[part] for part in ("scheduler", "database") if part in used]
            cpu = " + ".join(f"{part['cpu_ms_a_minute']:,.0f}" for part in parts)
            yield [label, cpu, " + ".join(f"{part['resident_mb']:,.0f}" for part in parts)]


def starting(results):
    for scheduler in ("cronlatch-postgres", "cronlatch-sqlite"):
        file = results / f"idle-{scheduler}.json"
        if file.exists():
            yield f"{json.loads(file.read_text())['started_in_ms']} ms ({SCHEDULERS[scheduler].split()[-1]})"


def locks(results):
    for service, label in LOCKS.items():
        file = results / f"locks-{service}.json"
        if file.exists():
            yield [label, *(f"{rate:,.0f}" for rate in json.loads(file.read_text()).values())]


def machine():
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())[1]
    return f"{model}, {os.cpu_count()} cores"


def versions(target):
    programs = [target / "cronlatch", *sorted(Path("/usr/lib/postgresql").glob("*/bin/postgres"))[-1:]]
    for program in programs:
        said = subprocess.run([program, "--version"], check=True, text=True, stdout=subprocess.PIPE).stdout
        yield said.partition(" (Debian")[0].strip()
    for name, version in re.findall(r"([\w-]+)(?:==?|@)(\d\S*)", Path(__file__).with_name("install").read_text()):
        yield f"{name} {version}"
    yield "cronstable " + re.search(r"cronstable==(\S+)", Path(__file__).with_name("cronstable.txt").read_text())[1]


def main(target):
    target = Path(target)
    results = target / "results"
    print("Start after the instant in ms: median / 99 % / worst\n")
    table("due at once | 1 job | 100 jobs | 1,000 jobs", lateness(results))
    print("Idle with 10,000 jobs (+ the database's server)\n")
    table("| CPU ms a minute | resident MB", idle(results))
    print("From its start to `daemon.started` with 10,000 jobs:", ", ".join(starting(results)), "\n")
    print("Locks taken and given back a second, over HTTP\n")
    table("| 1 client | 16 clients", locks(results))
    print(f"{machine()}; {', '.join(versions(target))}")
    missing = (target / "installed" / "missing").read_text()
    print(f"\nCould not be installed:\n{missing}" if missing else "", end="")


main(*sys.argv[1:])

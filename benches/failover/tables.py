"""Formats the results of a benchmark run as Markdown.

Usage: python3 -B tables.py RESULTS_DIRECTORY
"""

import json
import statistics
import sys
from pathlib import Path

from faults import FAULTS, Fault
from ledger import Metrics
from products import PRODUCTS, Product


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):.1f} / {max(values):.1f}"


def overlap(seconds: list[float]) -> str:
    overlaps = [value for value in seconds if value > 0]
    return f"{len(overlaps)} ({statistics.median(overlaps):.0f} s)" if overlaps else "0"


def takeover(trials: list[Metrics], fault: Fault) -> str:
    """A start after the end of the fault is not a takeover."""
    needed = [trial.takeover for trial in trials if trial.takeover is not None]
    times = [time for time in needed if time < fault.repaired_after]
    parts = [spread(times)] if times else []
    if len(times) < len(needed):
        parts.append(f"none in {len(needed) - len(times)}")
    return "; ".join(parts) or "-"


def cells(trials: list[Metrics], product: type[Product], fault: Fault) -> list[str]:
    return [
        overlap([trial.overlap for trial in trials]),
        overlap([trial.main_overlap for trial in trials]),
        str(sum(trial.duplicates for trial in trials)) if product.has_scheduler else "-",
        str(sum(len(trial.unrecorded or []) for trial in trials)) if product.has_scheduler else "-",
        str(sum(trial.needless_kills for trial in trials)),
        takeover(trials, fault),
    ]


COLUMNS = ["Overlaps", "Of main processes", "Duplicate starts", "Unrecorded misses", "Needless kills", "Takeover, s"]

LEGEND = """\
Overlaps: trials (median duration); the next column ignores child processes. Takeover: median / maximum.
The other columns are totals. A dash means that the column does not apply."""


def row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |"


def report(directory: Path) -> str:
    results = {path.parent.name: json.loads(path.read_text()) for path in sorted(directory.glob("*/result.json"))}
    lines = [row("Fault", "Product", "Trials", *COLUMNS), "|---" * (3 + len(COLUMNS)) + "|"]
    for fault in FAULTS:
        for product in PRODUCTS:
            selected = [
                result for result in results.values() if (result["fault"], result["product"]) == (fault, product)
            ]
            trials = [Metrics(**result["metrics"]) for result in selected if "metrics" in result]
            if selected:
                count = str(len(trials)) if len(trials) == len(selected) else f"{len(trials)} of {len(selected)}"
                values = cells(trials, PRODUCTS[product], FAULTS[fault]) if trials else ["-"] * len(COLUMNS)
                lines.append(row(fault, product, count, *values))
    lines += ["", LEGEND]
    if measured := [result for result in results.values() if "metrics" in result]:
        lines.append(f"Versions: {'; '.join(sorted({result['version'] for result in measured}))}.")
        stalls = [result["metrics"]["longest_stall"] for result in measured]
        lines.append(f"Longest pause of a job: {max(stalls):.1f} s. Far more than 0.1 s means an overloaded machine.")
    lines += [f"\nNot measured: {name}: {result['error']}" for name, result in results.items() if "error" in result]
    return "\n".join(lines)


if __name__ == "__main__":
    print(report(Path(sys.argv[1])))

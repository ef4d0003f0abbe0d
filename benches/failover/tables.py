"""Formats the results of a benchmark run as Markdown.

Usage: python3 -B tables.py RESULTS_DIRECTORY
"""

import json
import math
import statistics
import sys
from collections.abc import Callable
from pathlib import Path

from faults import FAULTS
from ledger import Metrics
from products import PRODUCTS


def spread(values: list[float]) -> str:
    return "0" if max(values) == 0 else f"{statistics.median(values):.1f} / {max(values):.1f}"


def takeover(trials: list[Metrics]) -> str:
    needed = [trial.takeover for trial in trials if trial.takeover is not None]
    times = [time for time in needed if math.isfinite(time)]
    parts = [spread(times)] if times else []
    if len(times) < len(needed):
        parts.append(f"none in {len(needed) - len(times)}")
    return "; ".join(parts) or "-"


def unrecorded(trials: list[Metrics]) -> str:
    counts = [len(trial.unrecorded) for trial in trials if trial.unrecorded is not None]
    return str(sum(counts)) if counts else "no history"


COLUMNS: dict[str, Callable[[list[Metrics]], str]] = {
    "Overlap, s": lambda trials: spread([trial.overlap for trial in trials]),
    "Main processes only, s": lambda trials: spread([trial.main_overlap for trial in trials]),
    "Duplicate starts": lambda trials: str(sum(trial.duplicates for trial in trials)),
    "Unrecorded misses": unrecorded,
    "Needless kills": lambda trials: str(sum(trial.needless_kills for trial in trials)),
    "Takeover, s": takeover,
}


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
                lines.append(
                    row(fault, product, count, *(cell(trials) if trials else "-" for cell in COLUMNS.values()))
                )
    lines += ["", "Seconds are the median / maximum of the trials. Counts are totals."]
    if measured := [result for result in results.values() if "metrics" in result]:
        lines.append(f"Versions: {'; '.join(sorted({result['version'] for result in measured}))}.")
        stalls = [result["metrics"]["longest_stall"] for result in measured]
        lines.append(f"Longest gap between the ledger lines of one process (0.1 s if idle): {spread(stalls)} s.")
    lines += [f"\nNot measured: {name}: {result['error']}" for name, result in results.items() if "error" in result]
    return "\n".join(lines)


if __name__ == "__main__":
    print(report(Path(sys.argv[1])))

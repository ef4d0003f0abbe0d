"""Records the results of the parts. All of a user's clones share the record.

A result is valid for every commit in which the part has the same command and covers the same files.
"""

import json
import os
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

from parts import Part


@dataclass(frozen=True)
class Result:
    part: str
    command: str
    # The digest of the files that the part covers.
    digest: str
    commit: str
    has_passed: bool
    seconds: int
    log: str


def directory() -> Path:
    return Path(os.environ["CRONLATCH_TEST_CACHE"]) / "release-check"


def record_path() -> Path:
    return directory() / "results-by-digest.jsonl"


def read_results() -> list[Result]:
    """Oldest first."""
    path = record_path()
    results = []
    for number, line in enumerate(path.read_text().splitlines() if path.exists() else [], start=1):
        try:
            results.append(Result(**json.loads(line)))
        except (ValueError, TypeError):
            sys.exit(f"tests/release-check: line {number} of {path} is damaged; delete that line")
    return results


def record(result: Result) -> None:
    with record_path().open("a") as file:
        file.write(json.dumps(asdict(result)) + "\n")


def history_of(part: Part) -> list[Result]:
    return [result for result in read_results() if result.part == part.name]


def valid_results(part: Part, commit: str) -> list[Result]:
    digest = part.scope.digest(commit)
    return [result for result in history_of(part) if result.digest == digest and result.command == part.command]


def has_passed(part: Part, commit: str) -> bool:
    results = valid_results(part, commit)
    return bool(results) and results[-1].has_passed


def summarize(result: Result) -> str:
    return f"{'passed' if result.has_passed else 'FAILED'} on {result.commit[:8]} in {result.seconds / 60:.0f} min"


def describe(part: Part, commit: str) -> str:
    """Gives the part's latest valid result, or else its latest outdated one."""
    results = valid_results(part, commit)
    if not results:
        history = history_of(part)
        return f"outdated; {summarize(history[-1])}" if history else "not run"
    text = summarize(results[-1])
    failures = [result for result in results if not result.has_passed]
    if failures and results[-1].has_passed:
        text += ", but had FAILED before"
    return f"{text}; see {failures[-1].log}" if failures else text

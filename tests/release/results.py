"""Records which commit passed which part. All of a user's clones share the record."""

import json
import os
import sys
from dataclasses import asdict, dataclass
from pathlib import Path


@dataclass(frozen=True)
class Result:
    part: str
    commit: str
    has_passed: bool
    seconds: int
    command: str
    log: str
    # The value of --seeds.
    seeds: int | None


def directory() -> Path:
    return Path(os.environ["CRONLATCH_TEST_CACHE"]) / "release-check"


def read_results() -> list[Result]:
    """Oldest first."""
    path = directory() / "results.jsonl"
    results = []
    for number, line in enumerate(path.read_text().splitlines() if path.exists() else [], start=1):
        try:
            results.append(Result(**json.loads(line)))
        except (ValueError, TypeError):
            sys.exit(f"tests/release-check: line {number} of {path} is damaged; delete that line")
    return results


def record(result: Result) -> None:
    with (directory() / "results.jsonl").open("a") as file:
        file.write(json.dumps(asdict(result)) + "\n")


def history_of(part: str, commit: str) -> list[Result]:
    return [result for result in read_results() if result.part == part and result.commit == commit]


def latest_by_command(part: str, commit: str) -> dict[str, bool]:
    """Whether each of the part's commands passed when it last ran. It has several if --seeds was used."""
    return {result.command: result.has_passed for result in history_of(part, commit)}


def has_passed(part: str, commit: str) -> bool:
    """A pass on other seeds does not make up for a failure."""
    latest = latest_by_command(part, commit)
    return bool(latest) and all(latest.values())


def describe(part: str, commit: str) -> str:
    """Gives the part's latest result on this commit, or else on any other."""
    own = history_of(part, commit)
    results = own or [result for result in read_results() if result.part == part]
    if not results:
        return "not run"
    latest = results[-1]
    text = f"{'passed' if latest.has_passed else 'FAILED'} on {latest.commit[:8]} in {latest.seconds / 60:.0f} min"
    if not own:
        return f"not run on this commit; {text}"
    failures = [result for result in own if not result.has_passed]
    if failures and latest.has_passed:
        text += ", but had FAILED before" if has_passed(part, commit) else ", but FAILED on other seeds"
    if failures and failures[-1].seeds is not None:
        text += f" (--seeds {failures[-1].seeds})"
    return f"{text}; see {failures[-1].log}" if failures else text

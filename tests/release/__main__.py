"""Runs the parts of the release check that have no valid pass. Start it with tests/release-check."""

import argparse
import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from parts import Part, all_parts, gate_parts
from results import Result, describe, directory, has_passed, record
from sources import git


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("tests/release-check", epilog="See docs/internals/testing.md.", allow_abbrev=False)
    parser.add_argument("parts", nargs="*", metavar="PART", help="a part or a group; default: the release gate")
    parser.add_argument("--all", action="store_true", help="select the weekly parts as well as the release gate")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--status", action="store_true", help="print the recorded results instead of running the parts")
    mode.add_argument("--list", action="store_true", help="print each part's name and command")
    parser.add_argument("--seeds", type=int, metavar="NUMBER", help="derive the seeds from NUMBER, not from the code")
    options = parser.parse_intermixed_args()
    if options.all and options.parts:
        parser.error("give either --all or the names of parts")
    return options


def select(options: argparse.Namespace, commit: str) -> list[Part]:
    def matches(part: Part, text: str) -> bool:
        return part.name == text or part.name.startswith(f"{text}-")

    parts = all_parts(commit, options.seeds)
    if not options.parts:
        return parts if options.all else gate_parts()
    for text in options.parts:
        if not any(matches(part, text) for part in parts):
            names = ", ".join(part.name for part in parts)
            sys.exit(f"tests/release-check: there is no part {text!r}; the parts are: {names}")
    return [part for part in parts if any(matches(part, text) for text in options.parts)]


def require_checkout_of(commit: str) -> None:
    if changes := git("status", "--porcelain"):
        sys.exit(f"tests/release-check: only committed files are checked; commit or stash these changes:\n{changes}")
    if git("rev-parse", "HEAD") != commit:
        sys.exit("tests/release-check: the commit changed during the check; run it in a clone that you do not edit")


def require_full_privileges() -> None:
    probe = [sys.executable, "-B", "tests/runner/requirements.py", "root with namespaces", "root with containers"]
    if unmet := subprocess.check_output(probe, text=True):
        sys.exit(f"tests/release-check: tests would be skipped without: {unmet}; run it as root in a virtual machine")


def environment() -> dict[str, str]:
    """Leaves out the variables that could shorten a test or select other seeds."""
    kept = ("CRONLATCH_TEST_CACHE", "CRONLATCH_TEST_DIR", "CRONLATCH_TEST_KEEP", "CRONLATCH_TEST_PG_BIN")
    return {name: value for name, value in os.environ.items() if name in kept or not name.startswith("CRONLATCH_")}


def execute(command: str, log: Path) -> bool:
    """Shows and saves the command's output. An interruption stops all of its processes."""
    # `tee` outlives the signal, so that the command can still print while it cleans up.
    script = ["bash", "-o", "pipefail", "-c", f'{{ {command}; }} 2>&1 | env --ignore-signal=TERM tee "$0"', str(log)]
    with subprocess.Popen(script, env=environment(), stdin=subprocess.DEVNULL, start_new_session=True) as process:
        try:
            return process.wait() == 0
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGTERM)


def run_part(part: Part, commit: str) -> None:
    require_checkout_of(commit)
    print(f"\n##### {part.name}: {part.command}")
    log = directory() / commit[:8] / f"{part.name}-{time.strftime('%Y%m%d-%H%M%S')}.log"
    log.parent.mkdir(parents=True, exist_ok=True)
    started = time.monotonic()
    succeeded = execute(part.command, log)
    seconds = round(time.monotonic() - started)
    require_checkout_of(commit)
    record(Result(part.name, part.command, part.scope.digest(commit), commit, succeeded, seconds, str(log)))


def main() -> int:
    options = parse_arguments()
    commit = git("rev-parse", "HEAD")
    parts = select(options, commit)
    if options.list:
        print("\n".join(f"{part.name:22}{part.command}" for part in parts))
        return 0
    if not options.status:
        require_full_privileges()
        require_checkout_of(commit)
        for part in parts:
            if not has_passed(part, commit):
                run_part(part, commit)
    for part in parts:
        print(f"{part.name:22}{describe(part, commit)}")
    passed = sum(has_passed(part, commit) for part in parts)
    print(f"Commit {commit[:8]} has passed {passed} of {len(parts)} selected parts.")
    return 0 if passed == len(parts) else 1


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit("tests/release-check: interrupted; run the same command to resume with the unfinished part")

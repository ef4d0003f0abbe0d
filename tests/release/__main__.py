"""Runs the parts of the release check that the current commit has not passed. Start it with tests/release-check."""

import argparse
import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from parts import all_parts
from results import Result, describe, directory, has_passed, latest_by_command, record


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("tests/release-check", epilog="See docs/internals/testing.md.", allow_abbrev=False)
    parser.add_argument("parts", nargs="*", metavar="PART", help="a part, or a group such as `mutants`; default: all")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--status", action="store_true", help="print the recorded results instead of running the parts")
    mode.add_argument("--list", action="store_true", help="print each part's name and command")
    parser.add_argument("--seeds", type=int, metavar="NUMBER", help="derive the seeds from NUMBER, not from the commit")
    return parser.parse_intermixed_args()


def git(*arguments: str) -> str:
    result = subprocess.run(["git", *arguments], stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit("tests/release-check: results are recorded by commit, so run it in a Git checkout")
    return result.stdout.rstrip()


def select(parts: dict[str, str], wanted: list[str]) -> dict[str, str]:
    def matches(name: str, text: str) -> bool:
        return name == text or name.startswith(f"{text}-")

    for text in wanted:
        if not any(matches(name, text) for name in parts):
            sys.exit(f"tests/release-check: there is no part {text!r}; the parts are: {', '.join(parts)}")
    return {name: parts[name] for name in parts if not wanted or any(matches(name, text) for text in wanted)}


def require_checkout_of(commit: str) -> None:
    if changes := git("status", "--porcelain"):
        sys.exit(f"tests/release-check: a result counts only for a commit; commit or stash these changes:\n{changes}")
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


def run_part(name: str, command: str, commit: str, seeds: int | None) -> None:
    require_checkout_of(commit)
    print(f"\n##### {name}: {command}")
    log = directory() / commit[:8] / f"{name}-{time.strftime('%Y%m%d-%H%M%S')}.log"
    log.parent.mkdir(parents=True, exist_ok=True)
    started = time.monotonic()
    succeeded = execute(command, log)
    require_checkout_of(commit)
    record(Result(name, commit, succeeded, round(time.monotonic() - started), command, str(log), seeds))


def main() -> int:
    options = parse_arguments()
    commit = git("rev-parse", "HEAD")
    parts = select(all_parts(int(commit, 16) if options.seeds is None else options.seeds), options.parts)
    if options.list:
        print("\n".join(f"{name:22}{command}" for name, command in parts.items()))
        return 0
    if not options.status:
        require_full_privileges()
        require_checkout_of(commit)
        for name, command in parts.items():
            if not latest_by_command(name, commit).get(command):
                run_part(name, command, commit, options.seeds)
    for name in parts:
        print(f"{name:22}{describe(name, commit)}")
    passed = sum(has_passed(name, commit) for name in parts)
    print(f"Commit {commit[:8]} has passed {passed} of {len(parts)} selected parts.")
    return 0 if passed == len(parts) else 1


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit("tests/release-check: interrupted; run the same command to resume with the unfinished part")

"""Builds the test binaries and runs their tests in lanes. Start it with tests/run.

libtest has one fixed thread count per process and cannot skip a test at run time. Here each
lane has its own parallelism, which for process tests follows the load of the machine, and a
test marked `#[ignore = "needs ..."]` runs when this machine meets the requirement. No test is
ever retried.
"""

import argparse
import os
import re
import signal
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path

from accounting import measure
from binaries import build, ignore_reasons, list_tests
from execution import run, run_lane
from lanes import divide
from report import Report
from requirements import Test, describe
from toolbox import Toolbox

# Tests by the name of their target.
Selection = dict[str, list[Test]]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run", epilog="See docs/internals/testing.md.", allow_abbrev=False)
    parser.add_argument("filters", nargs="*", metavar="FILTER", help="run tests whose full name contains FILTER")
    parser.add_argument("--skip", action="append", default=[], metavar="FILTER", help="leave out the matching tests")
    parser.add_argument("--long", action="store_true", help="run the long forms and the PostgreSQL version matrix")
    parser.add_argument("--list", action="store_true", help="print the full names instead of running the tests")
    parser.add_argument("--nocapture", action="store_true", help="show the output of passing tests")
    return parser.parse_intermixed_args()


def prefer_memory_filesystem() -> None:
    """Keeps test data on tmpfs, where a slow fsync cannot exhaust the tests' short timeouts."""
    if "CRONLATCH_TEST_DIR" in os.environ or not os.access("/dev/shm", os.W_OK):
        return
    shm = os.statvfs("/dev/shm")
    if not shm.f_flag & os.ST_NOEXEC and shm.f_bavail * shm.f_frsize >= 6 << 30:
        os.environ["CRONLATCH_TEST_DIR"] = os.environ["TMPDIR"] = "/dev/shm"


def select(binaries: dict[str, str], filters: list[str], skipped: list[str]) -> Selection:
    names = {target: list_tests(binary) for target, binary in binaries.items()}
    for text in filters + skipped:
        if not any(text in f"{target}/{name}" for target in names for name in names[target]):
            sys.exit(f"tests/run: no test name contains {text!r}; see tests/run --list")

    def is_selected(name: str) -> bool:
        return any(text in name for text in filters or [""]) and not any(text in name for text in skipped)

    selection = {}
    for target, binary in binaries.items():
        reasons = ignore_reasons(binary)
        tests = [describe(name, reasons.get(name)) for name in names[target]]
        selection[target] = [test for test in tests if is_selected(f"{target}/{test.name}")]
    return selection


def build_optimised(selection: Selection) -> dict[str, str]:
    """Ten million inputs and thousands of simulations need an optimised build."""
    optimised = ("--config=profile.dev.opt-level=1", "--target-dir=target/optimised")
    binaries = build("--test=fuzz", *optimised) if selection["fuzz"] else {}
    if any(test.name.startswith("simulation::") for tests in selection.values() for test in tests):
        binaries |= build("--lib", *optimised)
    return binaries


def tools_of(tests: Iterable[Test]) -> frozenset[str]:
    return frozenset(tool for test in tests if test.can_run for tool in test.tools)


def steps(
    options: argparse.Namespace, binaries: dict[str, str], selection: Selection, toolbox: Toolbox
) -> Iterator[tuple[str, Callable[[], Report]]]:
    """Yields the title and the work of each lane, and of the commands that follow the lanes."""

    def command(title: str, tools: Iterable[str], *arguments: str) -> tuple[str, Callable[[], Report]]:
        return title, partial(run, title, list(arguments), toolbox.environment(frozenset(tools)))

    flags = ["--nocapture"] if options.nocapture else []
    runnable = {target: [test for test in tests if test.can_run] for target, tests in selection.items()}
    for target, tests in runnable.items():
        for lane, members in divide(target, tests):
            yield f"{target}: {lane.name}", partial(run_lane, lane, binaries[target], flags, members, toolbox)
    if not options.filters:
        yield command("documentation examples", [], "cargo", "test", "--locked", "--doc")
    matrix = [test for test in runnable["integration"] if re.match(r"store::.*\bpostgres(_\w+)?::", test.name)]
    if options.long and matrix:
        cases = [binaries["integration"], "--include-ignored", "--exact", *(test.name for test in matrix)]
        yield command("PostgreSQL versions", tools_of(matrix), "tests/postgres-versions", *cases)
    if options.long and not options.filters:
        installed = tools_of(runnable["integration"])
        yield command("benchmarks, untimed", installed, "cargo", "test", "--locked", "--bench=*")


def main() -> int:
    for number in (signal.SIGTERM, signal.SIGHUP):
        # Unwind as for Ctrl-C, which kills the tests that have their own sessions.
        signal.signal(number, signal.default_int_handler)
    options = parse_arguments()
    binaries = build()
    if options.long:
        os.environ["CRONLATCH_TEST_LONG"] = "1"
    else:
        prefer_memory_filesystem()
    selection = select(binaries, options.filters, options.skip)
    by_full_name = {f"{target}/{test.name}": test for target, tests in selection.items() for test in tests}
    if options.list:
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # For `tests/run --list | head`.
        print("\n".join(by_full_name))
        return 0
    if options.long:
        binaries |= build_optimised(selection)

    report = Report(ignored={name: test.reason for name, test in by_full_name.items() if not test.can_run})
    with tempfile.TemporaryDirectory(prefix="cronlatch-tools-") as directory:
        toolbox = Toolbox(tools_of(by_full_name.values()), Path(directory))
        toolbox.variables["CRONLATCH_TEST_UNIT_TESTS"] = binaries["cronlatch"]
        for title, work in steps(options, binaries, selection, toolbox):
            report.merge(measure(title, work))
    if not report.passed and not report.errors:
        report.errors.append("FAILED: every selected test is ignored")
    report.show()
    return 1 if report.errors else 0


if __name__ == "__main__":
    sys.exit(main())

"""Builds the test binaries and runs their tests in lanes. Start it with tests/run.

libtest has one fixed thread count per process and cannot skip a test at run time. Here each
lane has its own parallelism, which for process tests follows the load of the machine, and a
test marked `#[ignore = "needs ..."]` runs when this machine meets the requirement. No test is
ever retried.
"""

import argparse
import os
import re
import shlex
import signal
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from accounting import children_cpu_seconds, measure
from binaries import ROOT, build, build_optimised, installed_copy
from execution import run, run_lane
from failures import Failures
from lanes import divide
from report import Report
from requirements import Test
from selection import (
    CARGO_TESTS,
    Selection,
    all_tests,
    apply_filters,
    by_full_name,
    is_process_test,
    is_quick,
    restrict,
)
from toolbox import Toolbox


@dataclass(frozen=True)
class Step:
    """A lane, or a command that follows the lanes."""

    title: str
    target: str
    tests: list[Test]
    work: Callable[[], Report]


def executable(text: str) -> Path:
    path = Path(text).absolute()
    if not path.is_file() or not os.access(path, os.X_OK):
        raise argparse.ArgumentTypeError(f"{path} is not an executable file; build one with `cargo build --release`")
    return path


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run", epilog="See docs/internals/testing.md.", allow_abbrev=False)
    parser.add_argument("filters", nargs="*", metavar="FILTER", help="run tests whose full name contains FILTER")
    parser.add_argument("--skip", action="append", default=[], metavar="FILTER", help="leave out the matching tests")
    length = parser.add_mutually_exclusive_group()
    length.add_argument("--quick", action="store_true", help="run only the fast tests, for use after each edit")
    length.add_argument("--long", action="store_true", help="run the long forms and the PostgreSQL version matrix")
    parser.add_argument("--binary", type=executable, metavar="FILE", help="run the process tests against this program")
    parser.add_argument("--failed", action="store_true", help="run only the tests that failed when they last ran")
    parser.add_argument("--no-run", action="store_true", help="only build the tests and install their tools")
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


def select(binaries: dict[str, str], options: argparse.Namespace, failures: Failures) -> Selection:
    selection = apply_filters(all_tests(binaries), options.filters, options.skip)
    if options.quick:
        selection = restrict(selection, is_quick)
    if options.binary:
        selection = restrict(selection, is_process_test)
    if not by_full_name(selection):
        sys.exit("tests/run: --skip, --quick or --binary leaves out every test that matches; see tests/run --list")
    if options.failed:
        failed = failures.read()
        selection = restrict(selection, lambda target, test: f"{target}/{test.name}" in failed)
        if not by_full_name(selection):
            sys.exit("tests/run: none of these tests failed when it last ran; --long and --binary have separate lists")
    return selection


def optimised_binaries(selection: Selection) -> dict[str, str]:
    """Ten million inputs and thousands of simulations need an optimised build."""
    binaries = build_optimised("--test=fuzz") if selection["fuzz"] else {}
    if any(test.name.startswith("simulation::") for tests in selection.values() for test in tests):
        binaries |= build_optimised("--lib")
    return binaries


def tools_of(tests: Iterable[Test]) -> frozenset[str]:
    return frozenset(tool for test in tests for tool in test.tools)


def steps(
    options: argparse.Namespace, binaries: dict[str, str], runnable: Selection, toolbox: Toolbox
) -> Iterator[Step]:
    def command(title: str, target: str, tests: list[Test], *arguments: str) -> Step:
        return Step(title, target, tests, partial(run, title, list(arguments), toolbox.environment(tools_of(tests))))

    flags = ["--nocapture"] if options.nocapture else []
    for target, binary in binaries.items():
        for lane, tests in divide(target, runnable[target]):
            yield Step(f"{target}: {lane.name}", target, tests, partial(run_lane, lane, binary, flags, tests, toolbox))
    matrix = [test for test in runnable["integration"] if re.match(r"store::.*\bpostgres(_\w+)?::", test.name)]
    if options.long and matrix:
        cases = [binaries["integration"], "--include-ignored", "--exact", *(test.name for test in matrix)]
        yield command("PostgreSQL versions", "integration", matrix, "tests/postgres-versions", *cases)
    for test in runnable["cargo"]:
        yield command(f"cargo: {test.name}", "cargo", [test], "cargo", "test", "--locked", CARGO_TESTS[test.name][0])


def take_steps(planned: Iterable[Step], failures: Failures) -> Report:
    report = Report()
    # A store case is in two steps with --long, and must pass in both.
    failed: set[str] = set()
    for step in planned:
        result = measure(step.title, step.work)
        if result.errors:
            failed |= {f"{step.target}/{test.name}" for test in step.tests if test.name not in result.passed_names}
        failures.update((f"{step.target}/{test.name}" for test in step.tests), failed)
        report.merge(result)
    return report


def repeat_command(options: argparse.Namespace) -> str:
    length = ["--long"] if options.long else ["--quick"] if options.quick else []
    binary = ["--binary", str(options.binary)] if options.binary else []
    return shlex.join(["tests/run", "--failed", *length, *binary])


def build_and_run(options: argparse.Namespace, cleanup: ExitStack) -> int:
    for variable in ("CRONLATCH_TEST_BINARY", "CRONLATCH_TEST_LONG"):
        # Only the options decide these.
        os.environ.pop(variable, None)
    if options.binary:
        os.environ["CRONLATCH_TEST_BINARY"] = str(cleanup.enter_context(installed_copy(options.binary)))
    binaries = build("--lib", "--test=integration") if options.quick else build()
    if options.long:
        os.environ["CRONLATCH_TEST_LONG"] = "1"
    else:
        prefer_memory_filesystem()
    failures = Failures(is_long=options.long, has_other_binary=bool(options.binary))
    selection = select(binaries, options, failures)
    if options.list:
        cleanup.close()
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # For `tests/run --list | head`.
        print("\n".join(by_full_name(selection)))
        return 0
    runnable = restrict(selection, lambda _, test: test.can_run)
    if not by_full_name(runnable):
        reasons = sorted({test.reason for test in by_full_name(selection).values()})
        sys.exit(f"tests/run: every selected test is ignored ({'; '.join(reasons)})")
    if options.long:
        binaries |= optimised_binaries(runnable)
    directory = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="cronlatch-tools-"))
    toolbox = Toolbox(tools_of(by_full_name(runnable).values()), Path(directory))
    toolbox.variables["CRONLATCH_TEST_UNIT_TESTS"] = binaries["cronlatch"]
    if options.no_run:
        return 0

    report = Report(ignored={name: test.reason for name, test in by_full_name(selection).items() if not test.can_run})
    report.timings.append(f"building and installing: {children_cpu_seconds():.0f} CPU seconds")
    report.merge(take_steps(steps(options, binaries, runnable, toolbox), failures))
    report.timings.append(f"total: {children_cpu_seconds():.0f} CPU seconds")
    if report.errors:
        report.errors.append(f"To repeat the failed tests, run: {repeat_command(options)}")
    report.show()
    return 1 if report.errors else 0


def main() -> int:
    for number in (signal.SIGTERM, signal.SIGHUP):
        # Unwind as for Ctrl-C, which kills the tests that have their own sessions.
        signal.signal(number, signal.default_int_handler)
    options = parse_arguments()
    os.chdir(ROOT)
    with ExitStack() as cleanup:
        return build_and_run(options, cleanup)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit("tests/run: interrupted")

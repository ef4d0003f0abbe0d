"""Decides which tests to run. A test's full name is `TARGET/NAME`."""

import sys
from collections.abc import Callable

from binaries import ignore_reasons, list_tests
from lanes import lane_of
from requirements import Test, describe

# Tests by the name of their target.
Selection = dict[str, list[Test]]

# Cargo runs these itself. Each counts as one test of the target `cargo`, with these arguments and requirements.
CARGO_TESTS = {
    "documentation_examples": ("--doc", None),
    "benchmarks": ("--bench=*", "needs --long and PostgreSQL"),
}

QUICK = ("cronlatch/", "integration/config::", "integration/docs::", "integration/layers::", "integration/store::")
QUICK_SIMULATIONS = ("simulation::saved_scenarios",)


def all_tests(binaries: dict[str, str]) -> Selection:
    selection = {}
    for target, binary in binaries.items():
        reasons = ignore_reasons(binary)
        selection[target] = [describe(name, reasons.get(name)) for name in list_tests(binary)]
    selection["cargo"] = [describe(name, reason) for name, (_, reason) in CARGO_TESTS.items()]
    return selection


def by_full_name(selection: Selection) -> dict[str, Test]:
    return {f"{target}/{test.name}": test for target, tests in selection.items() for test in tests}


def restrict(selection: Selection, condition: Callable[[str, Test], bool]) -> Selection:
    """`condition` gets the target and the test."""
    return {target: [test for test in tests if condition(target, test)] for target, tests in selection.items()}


def apply_filters(selection: Selection, filters: list[str], skipped: list[str]) -> Selection:
    for text in filters + skipped:
        if not any(text in name for name in by_full_name(selection)):
            sys.exit(f"tests/run: no test name contains {text!r}; see tests/run --list")

    def is_selected(target: str, test: Test) -> bool:
        name = f"{target}/{test.name}"
        return any(text in name for text in filters or [""]) and not any(text in name for text in skipped)

    return restrict(selection, is_selected)


def is_quick(target: str, test: Test) -> bool:
    """Quick tests need no tool, which also leaves out those on PostgreSQL."""
    if test.name.startswith("simulation::") and not test.name.startswith(QUICK_SIMULATIONS):
        return False
    return f"{target}/{test.name}".startswith(QUICK) and test.can_run and not test.tools


def is_process_test(target: str, test: Test) -> bool:
    """Whether the test belongs to a suite that runs the program. The mutants need the debug build's strings."""
    if target != "integration" or test.name.startswith("mutants::"):
        return False
    in_threads = (
        "config::account::",
        "import::",
        "million::",
        "pooler::",
        "schedule::systemd::",
        "soak::",
        "store::pause_windows::",
    )
    return lane_of(target, test).least is not None or test.name.startswith(in_threads)

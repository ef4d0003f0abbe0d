"""Decides which tests run together, and how many at a time."""

from collections.abc import Iterator
from dataclasses import dataclass

from load import CORES
from requirements import Test


@dataclass(frozen=True)
class Lane:
    """Tests that can run together. A test joins the first lane with a prefix of its name."""

    name: str
    most: int
    prefixes: tuple[str, ...] = ("",)
    # If set, each test has its own process, and more than this many run only while the CPUs have capacity.
    least: int | None = None


# These must stay in a lane of threads. A lane's template would lack their patched migrations.
STORE_MUTANTS = tuple(f"mutants::{module}::" for module in ("batches", "postgres", "races", "rust", "sql", "sqlite"))

UNIT_LANE = Lane("cpu", CORES)
INTEGRATION_LANES = (
    Lane("cpu", CORES, ("config::", "import::", "layers::", "protocol::", "schedule::", "simulation::")),
    Lane("database", 2 * CORES, ("pooler::", "store::", *STORE_MUTANTS)),
    # Process tests that keep a core busy and would starve the heartbeats of other tests.
    Lane(
        "load",
        CORES + 1,
        (
            "daemon::output::a_flood",
            "daemon::output::a_log_that_nobody_reads",
            "daemon::leaks::",
            "fleet::",
            "http::chromium::",
            "http::conformity::",
            "http::exclusion::",
            "http::fuzz::",
            "http::proxied::chromium",
            "http::renewal_margin::",
            "http::metrics::continuous_scraping",
            "patroni::",
            "real_work::apparmor::",
            "real_work::docker",
            "real_work::limits::",
            "real_work::podman",
            "shim::",
        ),
        least=min(CORES + 1, 2 * CORES - 1),
    ),
    Lane("exclusive", 1, ("million::", "mutants::rules::", "soak::")),
    Lane("chaos", 2 * CORES, ("selftest::",), least=2 * CORES - 1),
    # One process, because these tests share a build and the runs of the unmutated program.
    Lane("mutants", CORES + 1, ("mutants::chaos::",)),
    Lane("waiting", 8 * CORES, least=2 * CORES),
)


def lanes_of(target: str) -> tuple[Lane, ...]:
    return INTEGRATION_LANES if target == "integration" else (UNIT_LANE,)


def lane_of(target: str, test: Test) -> Lane:
    return next(lane for lane in lanes_of(target) if test.name.startswith(lane.prefixes))


def divide(target: str, tests: list[Test]) -> Iterator[tuple[Lane, list[Test]]]:
    for lane in lanes_of(target):
        if members := [test for test in tests if lane_of(target, test) is lane]:
            yield lane, members

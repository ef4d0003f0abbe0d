"""Builds the test binaries and runs their tests in lanes. Start it with tests/run.

libtest has one thread count per process and cannot skip a test at run time. This runner
adds both: each lane has its own thread count, and a test marked `#[ignore = "needs ..."]`
runs when this machine meets the requirement. No test is ever retried.
"""

import argparse
import functools
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

# Tests share PostgreSQL servers, whose connection limits bound the useful parallelism.
CORES = min(len(os.sched_getaffinity(0)), 4)


@dataclass(frozen=True)
class Lane:
    """Tests that can run together. A test joins the first lane with a prefix of its name."""

    name: str
    threads: int
    prefixes: tuple[str, ...] = ("",)


UNIT_LANE = Lane("cpu", CORES)
INTEGRATION_LANES = (
    Lane("cpu", CORES, ("config::", "import::", "layers::", "protocol::", "schedule::")),
    Lane("database", 2 * CORES, ("pooler::", "store::")),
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
            "shim::",
        ),
    ),
    Lane("exclusive", 1, ("million::", "mutants::", "soak::")),
    Lane("chaos", 2 * CORES, ("selftest::",)),
    Lane("waiting", 6 * CORES),
)


@functools.cache
def root_can(command: str) -> bool:
    """Tries a privileged operation, which a container may deny even to root."""
    probe = ["sh", "-c", command]
    return os.geteuid() == 0 and subprocess.run(probe, capture_output=True, check=False).returncode == 0


# Every permitted reason in `#[ignore = "..."]`, and whether such a test can run here.
REQUIREMENTS: dict[str, Callable[[], bool]] = {
    "needs root": lambda: os.geteuid() == 0,
    "needs root with namespaces": lambda: root_can("unshare --mount --net --pid --fork true"),
    "needs root with containers": lambda: root_can(
        "unshare --mount --pid --fork true && test -L /bin"
        " && grep -Eq ' (cgroup2 rw|cgroup rw.*name=systemd)' /proc/mounts"
    ),
    "needs a non-root user": lambda: os.geteuid() != 0,
    "needs a host without journald": lambda: not Path("/run/systemd/journal/socket").exists(),
    "needs Exim": lambda: Path("/usr/sbin/exim4").exists(),
    "needs --long": lambda: "CRONLATCH_TEST_LONG" in os.environ,
    "subprocess of another test": lambda: False,
}


@dataclass
class Report:
    """The results so far."""

    passed: int = 0
    failed: int = 0
    ignored: dict[str, str] = field(default_factory=dict)
    errors: list[str] = field(default_factory=list)

    def show(self) -> None:
        """Repeats the failures, because a CI log may keep only its end."""
        print("\n=== summary")
        for name, reason in self.ignored.items():
            print(f"ignored ({reason}): {name}")
        for error in self.errors:
            print(error)
        print(f"{self.passed} passed, {self.failed} failed, {len(self.ignored)} skipped")


def output_of(*command: str) -> str:
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"tests/run: `{' '.join(command[:3])}` exited with status {result.returncode}")
    return result.stdout


def build(*arguments: str) -> dict[str, str]:
    """Returns the path of each test binary by target name."""
    output = output_of("cargo", "test", "--no-run", "--locked", "--message-format=json-render-diagnostics", *arguments)
    artifacts = (json.loads(line) for line in output.splitlines())
    tests = (item for item in artifacts if item.get("executable") and item["profile"]["test"])
    return dict(sorted((item["target"]["name"], item["executable"]) for item in tests))


def list_tests(binary: str, *arguments: str) -> list[str]:
    return re.findall(r"^(\S+): test$", output_of(binary, "--list", *arguments), re.MULTILINE)


def unmet_requirements(binary: str) -> dict[str, str]:
    """Returns the tests that cannot run here, with the reason."""
    names = list_tests(binary, "--ignored")
    # libtest prints a reason only when asked to run the ignored test.
    output = output_of(binary, "--exact", *names) if names else ""
    reasons = dict(re.findall(r"^test (\S+) .*\.\.\. ignored, (.*)$", output, re.MULTILINE))
    for name in names:
        if reasons.get(name) not in REQUIREMENTS:
            sys.exit(f"tests/run: the #[ignore] reason of {name} must be one of: {', '.join(REQUIREMENTS)}")
    return {name: reason for name, reason in reasons.items() if not REQUIREMENTS[reason]()}


def run(title: str, command: list[str], report: Report, expected: int | None = None) -> None:
    """Runs a command that prints libtest results and adds them to the report."""
    print(f"\n=== {title}")
    started = time.monotonic()
    lines = []
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace") as process:
        for line in process.stdout or ():
            print(line, end="")
            lines.append(line)
    output = "".join(lines)
    counts = re.findall(r"^test result: \w+\. (\d+) passed; (\d+) failed", output, re.MULTILINE)
    passed = sum(int(count) for count, _ in counts)
    report.passed += passed
    report.failed += sum(int(count) for _, count in counts)
    if process.returncode != 0 or expected not in (None, passed):
        for failure in re.split(r"^(?=---- .* stdout ----$)", output, flags=re.MULTILINE)[1:]:
            report.errors.extend(line[:1000] for line in failure.splitlines()[:12])
        report.errors.extend(re.findall(r"^test \S+ \.\.\. FAILED$", output, re.MULTILINE))
        report.errors.append(f"FAILED: {title} (exit status {process.returncode}, {passed} passed)")
    print(f"--- {title}: {time.monotonic() - started:.0f} s")


def run_lanes(target: str, binary: str, names: list[str], flags: list[str], report: Report) -> None:
    for lane in INTEGRATION_LANES if target == "integration" else (UNIT_LANE,):
        members = [name for name in names if name.startswith(lane.prefixes)]
        names = [name for name in names if not name.startswith(lane.prefixes)]
        if members:
            command = [binary, "--include-ignored", f"--test-threads={lane.threads}", *flags, "--exact", *members]
            if "CRONLATCH_TEST_LONG" not in os.environ:
                # A hung test fails its lane. libtest names every test that runs for over a minute.
                command = ["timeout", "--foreground", "--verbose", "20m", *command]
            run(f"{target}: {lane.name}, {lane.threads} at a time", command, report, len(members))


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run", epilog="See docs/testing.md.", allow_abbrev=False)
    parser.add_argument("filters", nargs="*", metavar="FILTER", help="run tests whose full name contains FILTER")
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


def main() -> int:
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # For `tests/run --list | head`.
    options = parse_arguments()
    binaries = build()
    if options.long:
        os.environ["CRONLATCH_TEST_LONG"] = "1"
    else:
        prefer_memory_filesystem()

    def is_selected(name: str) -> bool:
        return any(text in name for text in options.filters or [""])

    selected = {
        target: [name for name in list_tests(binary) if is_selected(f"{target}/{name}")]
        for target, binary in binaries.items()
    }
    full_names = [f"{target}/{name}" for target, names in selected.items() for name in names]
    for text in options.filters:
        if not any(text in name for name in full_names):
            sys.exit(f"tests/run: no test name contains {text!r}; see tests/run --list")
    if options.list:
        print("\n".join(full_names))
        return 0
    if options.long and selected["fuzz"]:
        # Ten million inputs need an optimised build, which is allowed less time per input.
        binaries |= build("--test=fuzz", "--config=profile.dev.opt-level=1", "--target-dir=target/fuzz")
        os.environ["CRONLATCH_TEST_LONGEST_MS"] = "500"

    report = Report()
    for target, names in selected.items():
        unmet = unmet_requirements(binaries[target])
        report.ignored |= {f"{target}/{name}": unmet[name] for name in names if name in unmet}
        runnable = [name for name in names if name not in unmet]
        run_lanes(target, binaries[target], runnable, ["--nocapture"] if options.nocapture else [], report)
    if not options.filters:
        run("documentation examples", ["cargo", "test", "--locked", "--doc"], report)
    matrix = [name for name in selected["integration"] if re.match(r"store::.*\bpostgres(_\w+)?::", name)]
    if options.long and matrix:
        run("PostgreSQL versions", ["tests/postgres-versions", binaries["integration"], "--exact", *matrix], report)
    if options.long and not options.filters:
        run("benchmarks, untimed", ["cargo", "test", "--locked", "--bench=*"], report)
    if not report.passed and not report.errors:
        report.errors.append("FAILED: every selected test is ignored")
    report.show()
    return 1 if report.errors else 0


if __name__ == "__main__":
    sys.exit(main())

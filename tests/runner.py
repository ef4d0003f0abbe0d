"""Builds the test binaries and runs their tests in lanes. Start it with tests/run.

libtest has one fixed thread count per process and cannot skip a test at run time. Here each
lane has its own parallelism, which for process tests follows the load of the machine, and a
test marked `#[ignore = "needs ..."]` runs when this machine meets the requirement. No test is
ever retried.
"""

import argparse
import functools
import json
import os
import re
import select
import signal
import subprocess
import sys
import tempfile
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from statistics import fmean

CPUS = os.sched_getaffinity(0)
# The store tests share PostgreSQL servers, whose connection limits bound the useful parallelism.
CORES = min(len(CPUS), 4)

# Only a hang should reach this limit, so it applies to one test and not to a lane. Long runs have no limit.
HANG_SECONDS = 15 * 60

# How long a process test takes to start its servers and daemons.
START_SECONDS = 0.5


@dataclass(frozen=True)
class Lane:
    """Tests that can run together. A test joins the first lane with a prefix of its name."""

    name: str
    most: int
    prefixes: tuple[str, ...] = ("",)
    # If set, each test has its own process, and more than this many run only while the CPUs have capacity.
    least: int | None = None


STORE_MUTANTS = tuple(f"mutants::{module}::" for module in ("cases", "postgres", "rust", "sql", "sqlite"))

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


class Load:
    """The recent load on the CPUs that this process may use.

    The load average is of no use here: it lags by a minute and covers all CPUs.
    """

    SAMPLE_SECONDS = 0.05
    # One second, because the jobs of most tests are all due at the start of a second.
    SAMPLES = 20
    MAX_BUSY = 0.75
    MAX_RUNNABLE_PER_CORE = 1.5

    def __init__(self) -> None:
        self.busy: deque[int] = deque(maxlen=self.SAMPLES)
        self.total: deque[int] = deque(maxlen=self.SAMPLES)
        self.runnable: deque[int] = deque(maxlen=self.SAMPLES)

    def sample(self) -> None:
        rows = {name: values for name, *values in map(str.split, Path("/proc/stat").read_text().splitlines())}
        # A container's /proc/stat may number its CPUs differently.
        own = [rows.get(f"cpu{cpu}", rows["cpu"]) for cpu in CPUS]
        ticks = [sum(int(row[column]) for row in own) for column in range(8)]
        _user, nice, _system, idle, iowait, *_ = ticks
        # Work at a lower priority, such as the lints of .ci/run, yields to the tests.
        spare = idle + iowait + (nice if os.nice(0) <= 0 else 0)
        self.busy.append(sum(ticks) - spare)
        self.total.append(sum(ticks))
        self.runnable.append(int(rows["procs_running"][0]) - 1)

    def has_capacity(self) -> bool:
        """Whether the CPUs are partly idle, or busy with so few threads that another one would hardly wait."""
        is_idle = self.busy[-1] - self.busy[0] < self.MAX_BUSY * (self.total[-1] - self.total[0])
        return is_idle or fmean(self.runnable) < self.MAX_RUNNABLE_PER_CORE * CORES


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
    "needs --long and root with containers": lambda: (
        REQUIREMENTS["needs --long"]() and REQUIREMENTS["needs root with containers"]()
    ),
    "needs --long on x86-64": lambda: REQUIREMENTS["needs --long"]() and os.uname().machine == "x86_64",
    "subprocess of another test": lambda: False,
    "a tool for debugging": lambda: False,
}


@dataclass
class Report:
    """The results so far."""

    passed: int = 0
    failed: int = 0
    ignored: dict[str, str] = field(default_factory=dict)
    errors: list[str] = field(default_factory=list)

    def add(self, title: str, output: str, status: int, expected: int | None) -> bool:
        """Adds the output of libtest. Returns whether it exited normally and the expected number of tests passed."""
        counts = re.findall(r"^test result: \w+\. (\d+) passed; (\d+) failed", output, re.MULTILINE)
        passed = sum(int(count) for count, _ in counts)
        self.passed += passed
        self.failed += sum(int(count) for _, count in counts)
        if status == 0 and expected in (None, passed):
            return True
        for failure in re.split(r"^(?=---- .* stdout ----$)", output, flags=re.MULTILINE)[1:]:
            self.errors.extend(line[:1000] for line in failure.splitlines()[:12])
        self.errors.extend(re.findall(r"^test \S+ \.\.\. FAILED$", output, re.MULTILINE))
        self.errors.append(f"FAILED: {title} (exit status {status}, {passed} passed)")
        return False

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


def hang_limit() -> float | None:
    return None if "CRONLATCH_TEST_LONG" in os.environ else HANG_SECONDS


def run(title: str, command: list[str], report: Report, expected: int | None = None) -> None:
    """Runs a command that prints libtest results and adds them to the report."""
    print(f"\n=== {title}")
    started = time.monotonic()
    output = bytearray()
    with subprocess.Popen(command, stdout=subprocess.PIPE, bufsize=0) as process:
        while process.stdout and select.select([process.stdout], [], [], hang_limit())[0]:
            if not (chunk := process.stdout.read(1 << 16)):
                break
            sys.stdout.buffer.write(chunk)
            output += chunk
        else:
            # libtest has named every test that has run for over a minute.
            report.errors.append(f"{title}: killed because no test finished in {HANG_SECONDS} s")
            process.kill()
    report.add(title, output.decode(errors="replace"), process.returncode, expected)
    print(f"--- {title}: {time.monotonic() - started:.0f} s")


class TestProcess:
    """One test in its own process and session, so that it gets its own share of the CPU."""

    def __init__(self, name: str, command: list[str]) -> None:
        self.name, self.command = name, command
        self.started = time.monotonic()
        # Unlike a pipe, a file needs no reader, and a leaked process cannot delay its end.
        self.output = tempfile.TemporaryFile("w+", errors="replace")  # noqa: SIM115
        self.process = subprocess.Popen(
            [*command, name], stdin=subprocess.DEVNULL, stdout=self.output, stderr=self.output, start_new_session=True
        )

    def kill(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()

    def collect(self, report: Report) -> bool:
        """Adds the result to the report if the test has ended or hangs. Returns whether it did."""
        seconds, limit = time.monotonic() - self.started, hang_limit()
        if limit and seconds > limit:
            report.errors.append(f"{self.name}: killed because it did not finish in {limit} s")
            self.kill()
        if self.process.poll() is None:
            return False
        with self.output:
            self.output.seek(0)
            output = self.output.read()
        passed = report.add(self.name, output, self.process.returncode, 1)
        print(f"test {self.name} ... {'ok' if passed else 'FAILED'} ({seconds:.1f} s)")
        if not passed or "--nocapture" in self.command:
            print(output)
        return True


def run_adaptively(title: str, lane: Lane, command: list[str], names: list[str], report: Report) -> None:
    """Runs each test in its own process. Starts the next one when the machine has the capacity for it."""
    print(f"\n=== {title}, {lane.least} to {lane.most} at a time")
    started, load, waiting = time.monotonic(), Load(), deque(names)
    running: list[TestProcess] = []
    counts = []
    try:
        while waiting or running:
            load.sample()
            # The load of a test takes a moment to show.
            starting = sum(time.monotonic() - test.started < START_SECONDS for test in running)
            may_add = len(running) < lane.most and starting < CORES and load.has_capacity()
            if waiting and (may_add or len(running) < (lane.least or 1)):
                running.append(TestProcess(waiting.popleft(), command))
            counts.append(len(running))
            time.sleep(Load.SAMPLE_SECONDS)
            running = [test for test in running if not test.collect(report)]
    finally:
        for test in running:
            test.kill()
    print(f"--- {title}: {time.monotonic() - started:.0f} s, {fmean(counts):.1f} at a time on average")


def run_lanes(target: str, binary: str, names: list[str], flags: list[str], report: Report) -> None:
    command = [binary, "--include-ignored", *flags, "--exact"]
    for lane in INTEGRATION_LANES if target == "integration" else (UNIT_LANE,):
        members = [name for name in names if name.startswith(lane.prefixes)]
        names = [name for name in names if not name.startswith(lane.prefixes)]
        title = f"{target}: {lane.name}"
        if members and lane.least:
            run_adaptively(title, lane, command, members, report)
        elif members:
            threads = f"--test-threads={lane.most}"
            run(f"{title}, {lane.most} at a time", [*command, threads, *members], report, len(members))


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run", epilog="See docs/internals/testing.md.", allow_abbrev=False)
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
    for number in (signal.SIGTERM, signal.SIGHUP):
        # Unwind as for Ctrl-C, which kills the tests that have their own sessions.
        signal.signal(number, signal.default_int_handler)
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
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # For `tests/run --list | head`.
        print("\n".join(full_names))
        return 0
    # Ten million inputs and thousands of simulations need an optimised build.
    optimised = ("--config=profile.dev.opt-level=1", "--target-dir=target/optimised")
    if options.long and selected["fuzz"]:
        binaries |= build("--test=fuzz", *optimised)
    if options.long and any("/simulation::" in name for name in full_names):
        binaries |= build("--lib", *optimised)
    os.environ["CRONLATCH_TEST_UNIT_TESTS"] = binaries["cronlatch"]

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

"""Runs the tests of one lane."""

import contextlib
import os
import select
import signal
import subprocess
import sys
import tempfile
import time
from collections import deque
from collections.abc import Iterator
from statistics import fmean

from lanes import Lane
from load import CORES, Load
from report import Report
from requirements import Test, is_long
from stopwatch import Stopwatch
from toolbox import Toolbox

# Only a hang should reach this limit, so it applies to one test and not to a lane. Long runs have no limit.
HANG_SECONDS = 15 * 60

# How long a process test takes to start its servers and daemons.
START_SECONDS = 0.5


def hang_limit() -> float | None:
    return None if is_long() else HANG_SECONDS


def run(
    title: str, command: list[str], environment: dict[str, str], names: list[str] | None = None, threads: int = 1
) -> Report:
    """Runs a command that prints libtest results. `names` are its tests, if they are known."""
    stopwatch = Stopwatch(names or [], threads, time.monotonic())
    report = Report(seconds=stopwatch.seconds)
    output = bytearray()
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, bufsize=0) as process:
        while process.stdout and select.select([process.stdout], [], [], hang_limit())[0]:
            if not (chunk := process.stdout.read(1 << 16)):
                break
            sys.stdout.buffer.write(chunk)
            output += chunk
            stopwatch.read(chunk.decode(errors="replace"), time.monotonic())
        else:
            # libtest has named every test that has run for over a minute.
            report.errors.append(f"{title}: killed because no test finished in {HANG_SECONDS} s")
            process.kill()
    report.add(title, output.decode(errors="replace"), process.returncode, names)
    return report


class TestProcess:
    """One test in its own process and session, so that it gets its own share of the CPU."""

    def __init__(self, name: str, command: list[str], environment: dict[str, str]) -> None:
        self.name, self.command = name, command
        self.started = time.monotonic()
        # Unlike a pipe, a file needs no reader, and a leaked process cannot delay its end.
        self.output = tempfile.TemporaryFile("w+", errors="replace")  # noqa: SIM115
        self.process = subprocess.Popen(
            [*command, name],
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=self.output,
            stderr=self.output,
            start_new_session=True,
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
        passed = report.add(self.name, output, self.process.returncode, [self.name])
        report.seconds[self.name] = seconds
        print(f"test {self.name} ... {'ok' if passed else 'FAILED'} ({seconds:.1f} s)")
        if not passed or "--nocapture" in self.command:
            print(output)
        return True


@contextlib.contextmanager
def shared_databases(binary: str, tests: list[Test], toolbox: Toolbox) -> Iterator[dict[str, str]]:
    """Keeps tests/lane.rs running, and yields the variables that lead tests to its server and templates."""
    tools = frozenset(tool for test in tests for tool in test.tools if tool == "PostgreSQL")
    command = [binary, "--ignored", "--exact", "lane::shares_databases_until_its_input_ends"]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, env=toolbox.environment(tools), stdin=pipe, stdout=pipe, text=True) as process:
        lines = []
        for line in process.stdout or ():
            if line == "ready\n":
                break
            lines.append(line.rstrip("\n"))
        else:
            sys.exit("\n".join(["tests/run: cannot prepare the lane's databases:", *lines]))
        try:
            yield dict(line.split("=", 1) for line in lines if line.startswith("CRONLATCH_TEST_"))
        finally:
            process.communicate()


def run_adaptively(lane: Lane, command: list[str], environments: dict[str, dict[str, str]]) -> Report:
    """Runs each test in its own process. Starts the next one when the machine has the capacity for it."""
    report, load, waiting = Report(), Load(), deque(environments)
    running: list[TestProcess] = []
    counts = []
    try:
        while waiting or running:
            load.sample()
            # The load of a test takes a moment to show.
            starting = sum(time.monotonic() - test.started < START_SECONDS for test in running)
            may_add = len(running) < lane.most and starting < CORES and load.has_capacity()
            if waiting and (may_add or len(running) < (lane.least or 1)):
                name = waiting.popleft()
                running.append(TestProcess(name, command, environments[name]))
            counts.append(len(running))
            time.sleep(Load.SAMPLE_SECONDS)
            running = [test for test in running if not test.collect(report)]
    finally:
        for test in running:
            test.kill()
    print(f"{fmean(counts):.1f} at a time on average, within limits of {lane.least} and {lane.most}")
    return report


def run_in_threads(lane: Lane, command: list[str], tests: list[Test], toolbox: Toolbox) -> Report:
    """Runs one process for each set of declared tools."""
    report = Report()
    for tools in sorted({test.tools for test in tests}, key=sorted):
        names = [test.name for test in tests if test.tools == tools]
        title = f"{lane.name} lane with {', '.join(sorted(tools)) or 'no tools'}"
        print(f"{title}, {lane.most} at a time")
        arguments = [f"--test-threads={lane.most}", *names]
        report.merge(run(title, command + arguments, toolbox.environment(tools), names, lane.most))
    return report


def run_lane(lane: Lane, binary: str, flags: list[str], tests: list[Test], toolbox: Toolbox) -> Report:
    command = [binary, "--include-ignored", *flags, "--exact"]
    if not lane.least:
        return run_in_threads(lane, command, tests, toolbox)
    with shared_databases(binary, tests, toolbox) as shared:
        return run_adaptively(lane, command, {test.name: toolbox.environment(test.tools) | shared for test in tests})

"""Measures the CPU time of a lane, including its servers, daemons and jobs.

The kernel reports a process's CPU time to whichever process waits for it. Many of the tests' processes outlive their
parents, so the runner adopts them. It runs each lane in a child and only waits, as init would, so no zombie lingers.
"""

import contextlib
import ctypes
import multiprocessing
import os
import pickle
import tempfile
import time
from collections.abc import Callable

from report import Report

PR_SET_CHILD_SUBREAPER = 36

# The guard of a test directory kills the remaining processes after two seconds.
CLEANUP_SECONDS = 3


def children_cpu_seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


def wait_for_orphans() -> None:
    deadline = time.monotonic() + CLEANUP_SECONDS
    with contextlib.suppress(ChildProcessError):
        while time.monotonic() < deadline:
            if os.waitpid(-1, os.WNOHANG)[0] == 0:
                time.sleep(0.01)


def run_in_child(work: Callable[[], None]) -> None:
    """Reaps every process that ends before `work` does."""
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "cannot adopt orphaned processes")
    child = multiprocessing.get_context("fork").Process(target=work)
    child.start()
    try:
        while (ended := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT)) and ended.si_pid != child.pid:
            os.waitpid(ended.si_pid, 0)
    finally:
        # Ctrl-C reaches the child too, and a second signal would interrupt its cleanup.
        child.join(timeout=1)
        child.terminate()
        child.join()


def measure(title: str, work: Callable[[], Report]) -> Report:
    """Returns the report of `work`, with its duration, CPU time and slowest tests added."""
    print(f"\n=== {title}")
    started, cpu_before = time.monotonic(), children_cpu_seconds()
    with tempfile.TemporaryFile(buffering=0) as result:
        run_in_child(lambda: pickle.dump(work(), result))
        result.seek(0)
        written = result.read()
    report: Report = pickle.loads(written) if written else Report(errors=[f"FAILED: {title} ended without a result"])
    wait_for_orphans()
    timing = f"{title}: {time.monotonic() - started:.0f} s, {children_cpu_seconds() - cpu_before:.0f} CPU seconds"
    print(f"--- {timing}")
    report.timings += [timing, *report.slowest()]
    return report

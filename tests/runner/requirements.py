"""Interprets the reason in `#[ignore = "needs root, PostgreSQL and Python"]`."""

import functools
import os
import re
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from toolbox import TOOLS


def is_long() -> bool:
    return "CRONLATCH_TEST_LONG" in os.environ


@functools.cache
def root_can(command: str) -> bool:
    """Tries a privileged operation, which a container may deny even to root."""
    probe = ["sh", "-c", command]
    return os.geteuid() == 0 and subprocess.run(probe, capture_output=True, check=False).returncode == 0


# What no installation can provide. Only these cause a test to be skipped; a missing tool never does.
CONDITIONS: dict[str, Callable[[], bool]] = {
    "root": lambda: os.geteuid() == 0,
    "root with namespaces": lambda: root_can("unshare --mount --net --pid --fork true"),
    "root with containers": lambda: root_can(
        "unshare --mount --pid --fork true && test -L /bin"
        " && grep -Eq ' (cgroup2 rw|cgroup rw.*name=systemd)' /proc/mounts"
    ),
    "a non-root user": lambda: os.geteuid() != 0,
    "a host without journald": lambda: not Path("/run/systemd/journal/socket").exists(),
    # Installing Exim would remove it.
    "no other mail server": lambda: Path("/usr/sbin/exim4").exists() or not Path("/usr/sbin/sendmail").exists(),
    "x86-64": lambda: os.uname().machine == "x86_64",
    "--long": is_long,
    "the debug build": lambda: "CRONLATCH_TEST_BINARY" not in os.environ,
}

NOT_TESTS = ("subprocess of another test", "subprocess of tests/run", "a tool for debugging")


@dataclass(frozen=True)
class Test:
    name: str
    reason: str = ""
    tools: frozenset[str] = frozenset()
    can_run: bool = True


def describe(name: str, reason: str | None) -> Test:
    """`reason` is None for a test that is not ignored."""
    if reason is None:
        return Test(name)
    if reason in NOT_TESTS:
        return Test(name, reason, can_run=False)
    needs = frozenset(re.split(", | and ", reason.removeprefix("needs ")))
    known = [*CONDITIONS, *TOOLS]
    if not reason.startswith("needs ") or not needs.issubset(known):
        sys.exit(f'tests/run: the #[ignore] reason of {name} must be "needs" and a list of: {", ".join(known)}')
    can_run = all(CONDITIONS[need]() for need in needs.intersection(CONDITIONS))
    return Test(name, reason, needs.intersection(TOOLS), can_run)


# The release check asks in this way whether tests would be skipped.
if __name__ == "__main__":
    print(", ".join(condition for condition in sys.argv[1:] if not CONDITIONS[condition]()), end="")

"""Installs tools, and gives each test process only those that it declares.

A machine that runs all tests has all tools, so a missing declaration would otherwise go unnoticed there.
"""

import os
from dataclasses import dataclass
from pathlib import Path

from binaries import output_of


@dataclass(frozen=True)
class Tool:
    """How tests find a tool. Those that use a fixed path call `support::tools::require` first."""

    programs: tuple[str, ...] = ()
    variables: tuple[str, ...] = ()


# tests/install knows the same names.
TOOLS = {
    "bubblewrap": Tool(("bwrap",)),
    "Chromium": Tool(("chromium", "node", "npm"), ("CRONLATCH_TEST_BROWSER_TOOLS",)),
    "Docker": Tool(variables=("CRONLATCH_TEST_ENGINES",)),
    "Exim": Tool(("exim4", "sendmail")),
    "Git": Tool(("git",)),
    "iproute2": Tool(("ip", "ss", "tc")),
    "libfaketime": Tool(("faketime",)),
    "nginx": Tool(("nginx",), ("CRONLATCH_TEST_NGINX",)),
    "OpenSSH": Tool(variables=("CRONLATCH_TEST_ENGINES",)),
    "OpenSSL": Tool(("openssl",)),
    "Patroni": Tool(("etcd", "haproxy", "patroni")),
    "PgBouncer": Tool(("pgbouncer",)),
    "Podman": Tool(variables=("CRONLATCH_TEST_ENGINES",)),
    "PostgreSQL": Tool(("pg_dump", "psql")),
    "procps": Tool(("pgrep", "pkill", "ps")),
    "Prometheus": Tool(("prometheus", "promtool"), ("CRONLATCH_TEST_PROMTOOL",)),
    "Python": Tool(("python", "python3")),
    "QEMU": Tool(variables=("CRONLATCH_TEST_KERNEL", "CRONLATCH_TEST_QEMU")),
    "Schemathesis": Tool(variables=("CRONLATCH_TEST_SCHEMATHESIS",)),
    "strace": Tool(("strace",)),
    "systemd": Tool(("systemd-analyze", "systemd-nspawn")),
    # It is part of the unit tests' binary, whose path Cargo does not give to integration tests.
    "the simulator": Tool(variables=("CRONLATCH_TEST_UNIT_TESTS",)),
}

REFUSAL = """#!/bin/sh
echo 'this test uses {tool}: declare it with #[ignore = "needs {tool}"]' >&2
exit 127
"""


class Toolbox:
    def __init__(self, needed: frozenset[str], directory: Path) -> None:
        """Exits if a tool cannot be installed. Fills `directory` with scripts that stand in for undeclared programs."""
        output = output_of("tests/install", *sorted(needed)) if needed else ""
        self.variables = dict(line.split("=", 1) for line in output.splitlines())
        self.directory = directory
        for name, tool in TOOLS.items():
            (directory / name).mkdir()
            for program in tool.programs:
                (directory / name / program).write_text(REFUSAL.format(tool=name))
        # Some tests search PATH as another user.
        for path in (directory, *directory.rglob("*")):
            path.chmod(0o755)

    def environment(self, declared: frozenset[str]) -> dict[str, str]:
        refused = [str(self.directory / name) for name, tool in TOOLS.items() if tool.programs and name not in declared]
        return {
            **os.environ,
            **{variable: self.variables[variable] for name in declared for variable in TOOLS[name].variables},
            "CRONLATCH_TEST_TOOLS": ",".join(sorted(declared)),
            "PATH": os.pathsep.join([*refused, os.environ["PATH"]]),
        }

"""The parts of the release check. Each is a shell command that builds whatever it needs and does not find."""

from pathlib import Path

RANDOM_ON_SQLITE = "cronlatch/simulation::random_scenarios"
RANDOM_ON_POSTGRES = "integration/simulation::random_scenarios"

# The filters for `tests/run --long`. A test belongs to the first part that matches it.
LONG_TESTS = {
    "simulator": ["/simulation::"],
    "fuzzing-files": ["fuzz/config_files::", "fuzz/crontabs::"],
    "fuzzing-other": ["fuzz/"],
    "mutants-rules": ["/mutants::rules::"],
    "mutants-chaos-sql": ["/mutants::chaos::postgres_", "/mutants::chaos::sqlite_"],
    "mutants-chaos-rust": ["/mutants::chaos::"],
    "mutants-stores": ["/mutants::"],
    "models": ["integration/protocol::"],
    "stores-races": ["integration/store::racing::"],
    "stores-other": ["integration/store::"],
    "compatibility": ["integration/compat::", "integration/million::"],
    "chaos": ["integration/fleet::", "integration/selftest::"],
    "soak": ["integration/soak::"],
    "real-work": ["integration/real_work::"],
    "patroni": ["integration/patroni::"],
    "outbox": ["integration/daemon::outbox::"],
    "daemon": ["integration/daemon::"],
    "benchmarks": ["cargo/benchmarks"],
    # It has no filter, so it includes every new suite.
    "other-tests": [],
}

# Each family of `generate::scenario` has this many seeds, of which `tests/run --long` uses only the first block.
FAMILY_SIZE = 1_000_000
BLOCK_SIZE = 5_000

# For each database: the test, the number of parts, and the seeds of each family in one part.
SEARCHES = {
    "sqlite": (RANDOM_ON_SQLITE, 5, (1_000, 120, 60, 4, 2, 20)),
    "postgres": (RANDOM_ON_POSTGRES, 2, (125, 20, 10, 1, 1, 5)),
}

DEBIAN_SUITES = ("bullseye", "bookworm", "trixie")


def builds() -> dict[str, str]:
    """These come first, so that no other part spends its time on a build that several of them share."""
    releases = [line.split() for line in Path("tests/compat/releases").read_text().splitlines()]
    return {
        "build-tests": "tests/run --no-run",
        "build-simulator": "tests/run --no-run --long /simulation::",
        "build-fuzzer": "tests/run --no-run --long fuzz/",
        "build-release": "cargo build --release --locked",
        "build-packages": ".ci/package",
        **{f"build-program-{version}": f"tests/compat/build-release {commit}" for commit, version in releases},
        **{f"build-package-{version}": f"tests/compat/build-package {commit}" for commit, version in releases},
    }


def long_tests() -> dict[str, str]:
    parts = {}
    taken = [RANDOM_ON_SQLITE, RANDOM_ON_POSTGRES]
    for name, filters in LONG_TESTS.items():
        parts[name] = " ".join(["tests/run --long", *filters, *(f"--skip {text}" for text in taken)])
        taken += filters
    return parts


def searches(seed_source: int) -> dict[str, str]:
    offset = BLOCK_SIZE + seed_source * BLOCK_SIZE % (FAMILY_SIZE - BLOCK_SIZE)
    parts = {}
    for database, (test, part_count, counts) in SEARCHES.items():
        for part in range(part_count):
            firsts = [family * FAMILY_SIZE + offset + part * count for family, count in enumerate(counts)]
            seeds = ",".join(f"{first}..{first + count}" for first, count in zip(firsts, counts, strict=True))
            parts[f"seeds-{database}-{part + 1}"] = f"CRONLATCH_SIMULATION_SEEDS={seeds} tests/run --long {test}"
    return parts


def shipped_programs() -> dict[str, str]:
    """`cargo install` and the packages compile with different settings, so the process tests run on both."""
    target = '"${CARGO_TARGET_DIR:-target}"'
    unpack = f"dpkg-deb --extract {target}/dist/*.deb {target}/unpacked"
    return {
        "release-program": f"cargo build --release --locked && tests/run --binary {target}/release/cronlatch",
        "packaged-program": f".ci/package && {unpack} && tests/run --binary {target}/unpacked/usr/bin/cronlatch",
        **{f"packages-{suite}": f".ci/package && tests/package {suite}" for suite in DEBIAN_SUITES},
        "packages-host": ".ci/package && tests/package-host",
        "packages-container": ".ci/package && tests/package-container",
    }


def all_parts(seed_source: int) -> dict[str, str]:
    """Returns the command of each part, in the order in which they run. `seed_source` selects a block of seeds."""
    return builds() | {"ci": ".ci/run"} | shipped_programs() | long_tests() | searches(seed_source)

"""The parts of the release check. Each is a shell command that builds whatever it needs and does not find."""

from dataclasses import dataclass

from sources import Scope

# A scope lists the files that cannot affect a part, so a new file counts for every part until it is listed here.
DOCS = ("docs/*", "README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md")
CHECKS = (
    ".github/*",
    ".ci/run",
    ".ci/dependencies",
    ".ci/lint-*",
    ".ci/eslint.config.cjs",
    ".ci/requirements.txt",
    "tests/release-check",
    "tests/release/*",
)
PACKAGING = (".ci/package", ".ci/packaging/*", "systemd/debian/*")
PACKAGE_TESTS = ("tests/package*", "tests/compat/build-package")
RUST_TESTS = ("tests/*.rs", "tests/run", "tests/runner/*", "benches/*")

# Real containers run the recipes on this page. CI runs the manual's other examples.
RECIPES = ("docs/tasks.md",)

EVERYTHING = Scope()
PROGRAM_AND_TESTS = Scope(DOCS + CHECKS + PACKAGING + PACKAGE_TESTS)
PACKAGED_PROGRAM_AND_TESTS = Scope(DOCS + CHECKS + PACKAGE_TESTS)
PACKAGES = Scope(DOCS + CHECKS + RUST_TESTS)

RANDOM_ON_SQLITE = "cronlatch/simulation::random_scenarios"
RANDOM_ON_POSTGRES = "integration/simulation::random_scenarios"

# The filters for `tests/run --long` in the release gate.
GATE_LONG_TESTS = {
    "compatibility": ["integration/compat::"],
    "chaos": ["integration/fleet::", "integration/selftest::"],
    "patroni": ["integration/patroni::"],
}

# The filters for the remaining long tests. A test belongs to the first part that matches it.
WEEKLY_LONG_TESTS = {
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
    "million": ["integration/million::"],
    "soak": ["integration/soak::"],
    "real-work": ["integration/real_work::"],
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

TARGET = '"${CARGO_TARGET_DIR:-target}"'


@dataclass(frozen=True)
class Part:
    name: str
    command: str
    scope: Scope = PROGRAM_AND_TESTS


def gate_parts() -> list[Part]:
    """What a release must pass. It has to fit in two hours on two cores, so it makes only one optimized build."""
    unpack = f"dpkg-deb --extract {TARGET}/dist/*.deb {TARGET}/unpacked"
    process_tests = f"tests/run --binary {TARGET}/unpacked/usr/bin/cronlatch"
    return [
        Part("ci", ".ci/run", EVERYTHING),
        Part("packaged-program", f".ci/package && {unpack} && {process_tests}", PACKAGED_PROGRAM_AND_TESTS),
        Part("packages-bookworm", ".ci/package && tests/package --quick bookworm", PACKAGES),
        *(Part(name, " ".join(["tests/run --long", *filters])) for name, filters in GATE_LONG_TESTS.items()),
    ]


def other_installations() -> list[Part]:
    """`cargo install` compiles with other settings than the packages, so its program gets the process tests too."""
    return [
        Part("release-program", f"cargo build --release --locked && tests/run --binary {TARGET}/release/cronlatch"),
        Part("packages-bullseye", ".ci/package && tests/package bullseye", PACKAGES),
        Part("packages-trixie", ".ci/package && tests/package trixie", PACKAGES),
        Part("packages-host", ".ci/package && tests/package-host", PACKAGES.including(RECIPES)),
        Part("packages-container", ".ci/package && tests/package-container", PACKAGES),
    ]


def other_long_tests() -> list[Part]:
    parts = []
    taken = [RANDOM_ON_SQLITE, RANDOM_ON_POSTGRES]
    for filters in GATE_LONG_TESTS.values():
        taken += filters
    for name, filters in WEEKLY_LONG_TESTS.items():
        command = " ".join(["tests/run --long", *filters, *(f"--skip {text}" for text in taken)])
        scope = PROGRAM_AND_TESTS.including(RECIPES) if name == "real-work" else PROGRAM_AND_TESTS
        parts.append(Part(name, command, scope))
        taken += filters
    return parts


def searches(seed_source: int) -> list[Part]:
    offset = BLOCK_SIZE + seed_source * BLOCK_SIZE % (FAMILY_SIZE - BLOCK_SIZE)
    parts = []
    for database, (test, part_count, counts) in SEARCHES.items():
        for part in range(part_count):
            firsts = [family * FAMILY_SIZE + offset + part * count for family, count in enumerate(counts)]
            seeds = ",".join(f"{first}..{first + count}" for first, count in zip(firsts, counts, strict=True))
            command = f"CRONLATCH_SIMULATION_SEEDS={seeds} tests/run --long {test}"
            parts.append(Part(f"seeds-{database}-{part + 1}", command))
    return parts


def all_parts(commit: str, seed_source: int | None) -> list[Part]:
    """In the order in which they run. `seed_source` selects a block of seeds; by default, the tested code does."""
    if seed_source is None:
        seed_source = int(PROGRAM_AND_TESTS.digest(commit), 16)
    return gate_parts() + other_installations() + other_long_tests() + searches(seed_source)

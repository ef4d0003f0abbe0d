"""Collects the results of all lanes."""

import re
from dataclasses import dataclass, field

SLOWEST_SHOWN = 5


@dataclass
class Report:
    """The results so far."""

    passed: int = 0
    failed: int = 0
    ignored: dict[str, str] = field(default_factory=dict)
    errors: list[str] = field(default_factory=list)
    timings: list[str] = field(default_factory=list)
    # The tests that are known to have passed. One whose process crashed is not among them.
    passed_names: set[str] = field(default_factory=set)
    seconds: dict[str, float] = field(default_factory=dict)

    def merge(self, other: "Report") -> None:
        self.passed += other.passed
        self.failed += other.failed
        self.ignored |= other.ignored
        self.errors += other.errors
        self.timings += other.timings
        self.passed_names |= other.passed_names
        self.seconds |= other.seconds

    def add(self, title: str, output: str, status: int, names: list[str] | None) -> bool:
        """Adds the output of libtest. Returns whether it exited normally and all the named tests passed."""
        counts = re.findall(r"^test result: \w+\. (\d+) passed; (\d+) failed", output, re.MULTILINE)
        passed = sum(int(count) for count, _ in counts)
        self.passed += passed
        self.failed += sum(int(count) for _, count in counts)
        if status == 0 and (names is None or len(names) == passed):
            self.passed_names.update(names or ())
            return True
        if names:
            self.passed_names.update(re.findall(r"^test (\S+) .*\.\.\. ok$", output, re.MULTILINE))
        for failure in re.split(r"^(?=---- .* stdout ----$)", output, flags=re.MULTILINE)[1:]:
            self.errors.extend(line[:1000] for line in failure.splitlines()[:12])
        self.errors.extend(re.findall(r"^test \S+ \.\.\. FAILED$", output, re.MULTILINE))
        self.errors.append(f"FAILED: {title} (exit status {status}, {passed} passed)")
        return False

    def slowest(self) -> list[str]:
        names = sorted(self.seconds, key=lambda name: self.seconds[name], reverse=True)
        return [f"{self.seconds[name]:8.1f} s  {name}" for name in names[:SLOWEST_SHOWN]]

    def show(self) -> None:
        """Repeats the failures, because a CI log may keep only its end."""
        print("\n=== summary")
        for name, reason in self.ignored.items():
            print(f"ignored ({reason}): {name}")
        for line in self.timings + self.errors:
            print(line)
        print(f"{self.passed} passed, {self.failed} failed, {len(self.ignored)} skipped")

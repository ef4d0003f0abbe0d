"""Remembers which tests have failed, for `tests/run --failed`."""

from collections.abc import Iterable

from binaries import TARGET_DIRECTORY


class Failures:
    """A test stays listed until it passes, so a run of other tests in between loses nothing.

    Each combination of --long and --binary has its own list, because a pass without them says nothing about it.
    """

    def __init__(self, *, is_long: bool, has_other_binary: bool) -> None:
        name = "failed-tests" + ("-long" if is_long else "") + ("-binary" if has_other_binary else "")
        self.path = TARGET_DIRECTORY / name

    def read(self) -> set[str]:
        return set(self.path.read_text().split()) if self.path.exists() else set()

    def update(self, ran: Iterable[str], failed: Iterable[str]) -> None:
        names = self.read().difference(ran).union(failed)
        self.path.parent.mkdir(parents=True, exist_ok=True)
        self.path.write_text("".join(f"{name}\n" for name in sorted(names)))

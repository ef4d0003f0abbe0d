"""Times the tests that share a process. libtest reports their durations only on a nightly compiler."""

import re
from collections import deque


class Stopwatch:
    """Relies on libtest starting its tests in alphabetical order, each as soon as another has ended."""

    def __init__(self, names: list[str], threads: int, now: float) -> None:
        ordered = sorted(names)
        self.started = dict.fromkeys(ordered[:threads], now)
        self.waiting = deque(ordered[threads:])
        self.incomplete_line = ""
        self.seconds: dict[str, float] = {}

    def read(self, output: str, now: float) -> None:
        """Takes the next piece of libtest's output."""
        *lines, self.incomplete_line = (self.incomplete_line + output).split("\n")
        for line in lines:
            ended = re.fullmatch(r"test (\S+) .*\.\.\. (ok|FAILED)", line)
            if ended and ended[1] in self.started:
                self.seconds[ended[1]] = now - self.started.pop(ended[1])
                if self.waiting:
                    self.started[self.waiting.popleft()] = now

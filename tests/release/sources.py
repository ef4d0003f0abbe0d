"""Identifies the files that a part covers by their contents, so that its result outlives changes to other files."""

import functools
import hashlib
import subprocess
import sys
from dataclasses import dataclass
from fnmatch import fnmatchcase


def git(*arguments: str) -> str:
    result = subprocess.run(["git", *arguments], stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit("tests/release-check: results are recorded for committed files, so run it in a Git checkout")
    return result.stdout.rstrip()


@functools.cache
def files_of(commit: str) -> dict[str, str]:
    """Returns the mode and object ID of each path."""
    entries = (entry.split("\t", 1) for entry in git("ls-tree", "-r", "-z", commit).split("\0") if entry)
    return {path: content for content, path in entries}


@dataclass(frozen=True)
class Scope:
    """All files except those that match an `ignored` pattern, in which `*` also matches a slash."""

    ignored: tuple[str, ...] = ()
    # These paths are covered even if a pattern matches them.
    included: tuple[str, ...] = ()

    def including(self, paths: tuple[str, ...]) -> "Scope":
        return Scope(self.ignored, self.included + paths)

    def covers(self, path: str) -> bool:
        return path in self.included or not any(fnmatchcase(path, pattern) for pattern in self.ignored)

    def digest(self, commit: str) -> str:
        covered = [f"{content} {path}" for path, content in files_of(commit).items() if self.covers(path)]
        return hashlib.sha256("\0".join(covered).encode()).hexdigest()

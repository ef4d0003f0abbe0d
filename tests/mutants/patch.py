"""Copies a program and replaces strings in the copy: patch.py FROM TO [OLD NEW]..."""

import mmap
import os
import shutil
import sys
from pathlib import Path


def replace(program: mmap.mmap, old: bytes, new: bytes) -> None:
    """Replaces every occurrence. The length cannot change, because the program refers to addresses."""
    offset = program.find(old, 0)
    if offset < 0:
        sys.exit(f"the program does not contain:\n{old.decode()}")
    while offset >= 0:
        program[offset : offset + len(old)] = new
        offset = program.find(old, offset + len(old))


def main() -> None:
    original, copy, *strings = sys.argv[1:]
    shutil.copy(original, copy)
    with Path(copy).open("r+b") as file, mmap.mmap(file.fileno(), 0) as program:
        for old, new in zip(strings[::2], strings[1::2], strict=True):
            replace(program, os.fsencode(old), os.fsencode(new))


if __name__ == "__main__":
    main()

"""Copies a program and replaces strings in the copy, or only checks that it contains them.

patch.py FROM TO [OLD NEW]...
patch.py --check PROGRAM [OLD]...
"""

import mmap
import os
import shutil
import sys
from pathlib import Path


def first_offset(program: mmap.mmap, old: bytes) -> int:
    offset = program.find(old, 0)
    if offset < 0:
        sys.exit(f"the program does not contain:\n{old.decode()}")
    return offset


def replace(program: mmap.mmap, old: bytes, new: bytes) -> None:
    """Replaces every occurrence. The length cannot change, because the program refers to addresses."""
    offset = first_offset(program, old)
    while offset >= 0:
        program[offset : offset + len(old)] = new
        offset = program.find(old, offset + len(old))


def check(path: str, *strings: str) -> None:
    with Path(path).open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as program:
        for old in strings:
            first_offset(program, os.fsencode(old))


def patch(original: str, copy: str, *strings: str) -> None:
    shutil.copy(original, copy)
    with Path(copy).open("r+b") as file, mmap.mmap(file.fileno(), 0) as program:
        for old, new in zip(strings[::2], strings[1::2], strict=True):
            replace(program, os.fsencode(old), os.fsencode(new))


if __name__ == "__main__":
    if sys.argv[1] == "--check":
        check(*sys.argv[2:])
    else:
        patch(*sys.argv[1:])

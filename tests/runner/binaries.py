"""Builds the test binaries and asks them for their tests."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGET_DIRECTORY = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")

BUILD = ("cargo", "test", "--no-run", "--locked", "--message-format=json-render-diagnostics")


def output_of(*command: str) -> str:
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"tests/run: `{' '.join(command[:3])}` exited with status {result.returncode}")
    return result.stdout


def build(*arguments: str) -> dict[str, str]:
    """Returns the path of each test binary by target name. Dependencies come from the cache, or go into it."""
    sys.stderr.write(output_of("tests/build-cache", "restore"))
    messages = output_of(*BUILD, *arguments)
    artifacts = (json.loads(line) for line in messages.splitlines())
    if any(item.get("fresh") is False and item["package_id"].startswith("registry+") for item in artifacts):
        subprocess.run(["tests/build-cache", "save", "-"], input=messages, text=True, stdout=sys.stderr, check=False)
    return test_binaries(messages)


def build_optimised(*arguments: str) -> dict[str, str]:
    directory = TARGET_DIRECTORY / "optimised"
    return test_binaries(output_of(*BUILD, "--config=profile.dev.opt-level=1", f"--target-dir={directory}", *arguments))


@contextlib.contextmanager
def installed_copy(program: Path) -> Iterator[Path]:
    """Copies a program under the name that the tests expect. A build during the tests then cannot replace it."""
    TARGET_DIRECTORY.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="tested-", dir=TARGET_DIRECTORY) as directory:
        copy = shutil.copyfile(program, Path(directory) / "cronlatch")
        # Some tests run it as another user.
        for path in (copy.parent, copy):
            path.chmod(0o755)
        yield copy


def test_binaries(messages: str) -> dict[str, str]:
    artifacts = (json.loads(line) for line in messages.splitlines())
    tests = (item for item in artifacts if item.get("executable") and item["profile"]["test"])
    return dict(sorted((item["target"]["name"], item["executable"]) for item in tests))


def list_tests(binary: str, *arguments: str) -> list[str]:
    return re.findall(r"^(\S+): test$", output_of(binary, "--list", *arguments), re.MULTILINE)


def ignore_reasons(binary: str) -> dict[str, str]:
    """Returns the reason of each ignored test, or an empty string if it gives none."""
    names = list_tests(binary, "--ignored")
    # libtest prints a reason only when asked to run the ignored test.
    output = output_of(binary, "--exact", *names) if names else ""
    reasons = dict(re.findall(r"^test (\S+) .*\.\.\. ignored, (.*)$", output, re.MULTILINE))
    return {name: reasons.get(name, "") for name in names}

"""Builds the test binaries and asks them for their tests."""

import json
import re
import subprocess
import sys


def output_of(*command: str) -> str:
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"tests/run: `{' '.join(command[:3])}` exited with status {result.returncode}")
    return result.stdout


def build(*arguments: str) -> dict[str, str]:
    """Returns the path of each test binary by target name."""
    output = output_of("cargo", "test", "--no-run", "--locked", "--message-format=json-render-diagnostics", *arguments)
    artifacts = (json.loads(line) for line in output.splitlines())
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

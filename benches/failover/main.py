"""Compares the failover of cronlatch, cronstable, etcdctl lock, consul lock and Nomad, and prints Markdown tables.

Requires root, Debian 12, PostgreSQL, curl, micromamba (for Consul and Nomad), pip and /dev/fuse (for cronstable) and a
release build, which is target/release/cronlatch or CRONLATCH_BINARY. Downloads, logs and ledgers are kept below
target/failover. Exits with 1 if any trial could not be measured. See docs/internals/benchmarks.md for the method.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from pathlib import Path

from faults import FAULTS
from products import LEASE_SECONDS, PRODUCTS
from tables import report

HERE = Path(__file__).resolve().parent
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", HERE.parents[1] / "target")).resolve()
PROGRAMS = TARGET / "failover/programs"
# When the trial's process 1 ends, the kernel kills everything that it started. It also ends if this script is killed.
UNSHARE = [
    "setpriv",
    "--pdeathsig=KILL",
    "unshare",
    "--net",
    "--mount",
    "--pid",
    "--ipc",
    "--fork",
    "--kill-child",
    "--mount-proc",
]
# Starting a cluster takes most of a trial's CPU time, so the starts are spread out.
START_INTERVAL_SECONDS = 2
start_lock = threading.Lock()


@dataclass(frozen=True)
class Trial:
    product: str
    fault: str
    number: int
    # Seconds from the start of the target run to the fault.
    phase: float


def plan(products: list[str], faults: list[str], count: int) -> list[Trial]:
    """Interleaves the products, so that they all meet the same load on the machine."""
    # The phases evenly cover the longest renewal interval, which is Consul's half of the lease.
    return [
        Trial(product, fault, n + 1, phase=0.5 + LEASE_SECONDS / 2 * n / count)
        for n in range(count)
        for fault in faults
        for product in products
        if fault in (PRODUCTS[product].only_faults or FAULTS)
    ]


def run_trial(trial: Trial, settle: float, results: Path) -> bool:
    """Runs the trial once and writes its result.json. Returns whether it was measured."""
    with start_lock:
        time.sleep(START_INTERVAL_SECONDS)
    directory = results / f"{trial.product}.{trial.fault}.{trial.number}"
    directory.mkdir()
    arguments = [trial.product, trial.fault, trial.phase, settle, directory, PROGRAMS, results / "cronlatch"]
    command = [*UNSHARE, sys.executable, "-B", str(HERE / "trial.py"), *map(str, arguments)]
    # Files instead of pipes, because a pipe would stay open until the last process of the trial has been killed.
    with (directory / "trial.json").open("w+") as output, (directory / "trial.log").open("w+") as log:
        status = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=output, stderr=log).returncode
    if status == 0:
        result = json.loads((directory / "trial.json").read_text())
    else:
        result = {"error": ((directory / "trial.log").read_text().splitlines() or [f"exit status {status}"])[-1]}
    (directory / "trial.json").unlink()
    (directory / "result.json").write_text(json.dumps(asdict(trial) | result))
    for data in directory.glob("*/data"):
        shutil.rmtree(data, ignore_errors=True)
    print(time.strftime("%T"), directory.name, result.get("error", "measured"), file=sys.stderr)
    return status == 0


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="benches/failover/run", description=__doc__)
    parser.add_argument("--products", nargs="+", choices=PRODUCTS, default=list(PRODUCTS), help="default: all")
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=list(FAULTS), help="default: all")
    parser.add_argument("--trials", type=int, default=10, help="trials for each product and fault (default: 10)")
    parser.add_argument("--parallel", type=int, default=20, help="trials that run at once (default: 20)")
    parser.add_argument("--settle", type=float, default=10, help="seconds allowed for recording misses (default: 10)")
    options = parser.parse_args()
    if min(options.trials, options.parallel) < 1 or options.settle < 0:
        parser.error("--trials and --parallel must be at least 1, and --settle must not be negative")
    return options


def main() -> int:
    # Ctrl-C ends this process at once, and with it all trials. An exception would wait for the thread pool.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    options = parse_options()
    products, faults = list(dict.fromkeys(options.products)), list(dict.fromkeys(options.faults))
    binary = Path(os.environ.get("CRONLATCH_BINARY", TARGET / "release/cronlatch"))
    if os.geteuid() != 0:
        sys.exit("benches/failover: creating namespaces requires root; run it with sudo")
    if "cronlatch" in products and not binary.is_file():
        sys.exit(f"benches/failover: {binary} is not a file; run `cargo build --release` or set CRONLATCH_BINARY")
    packages = sorted({package for name in products for package in PRODUCTS[name].packages})
    if subprocess.run([str(HERE / "install"), str(PROGRAMS), *packages], stdout=sys.stderr).returncode != 0:
        return 1

    results = TARGET / "failover" / time.strftime("%Y%m%d-%H%M%S")
    results.mkdir()
    if "cronlatch" in products:
        # A copy, so that a build during the benchmark does not change what is measured.
        shutil.copy(binary, results / "cronlatch")
    trials = plan(products, faults, options.trials)
    print(f"Trials: {len(trials)}, each a minute or two. Binary: {binary}. Logs: {results}", file=sys.stderr)
    started = time.monotonic()
    with ThreadPoolExecutor(options.parallel) as pool:
        measured = list(pool.map(lambda trial: run_trial(trial, options.settle, results), trials))
    (results / "cronlatch").unlink(missing_ok=True)
    print(report(results))
    print(f"Took {time.monotonic() - started:.0f} s on {os.cpu_count()} cores, with up to {options.parallel} at once.")
    return 0 if all(measured) else 1


if __name__ == "__main__":
    sys.exit(main())

"""Runs one trial and prints its result as JSON. `run` starts it as process 1 of new namespaces.

Usage: trial.py PRODUCT FAULT PHASE_SECONDS SETTLE_SECONDS DIRECTORY PROGRAMS CRONLATCH_BINARY
"""

import json
import os
import shutil
import sys
import time
from dataclasses import asdict
from pathlib import Path

import ledger
from faults import FAULTS, Fault
from network import ROOT, STORE_ADDRESS, SUBNET, WORK, Host, StoreHost, TrialError, create_bridge, execute, wait_for
from products import PRODUCTS, SCRIPTS, Product


def isolate(directory: Path, programs: Path, binary: Path) -> None:
    """Hides the machine's sockets, name servers and environment, and mounts the trial's files at fixed paths."""
    if os.getpid() != 1:
        raise TrialError("the trial is not in a new PID namespace; start it with benches/failover/run")
    os.environ.clear()
    os.environ.update(PATH=f"{ROOT}/programs/bin:/usr/sbin:/usr/bin:/sbin:/bin", TZ="UTC", CHECKPOINT_DISABLE="1")
    create_bridge()
    execute("mount", "-t", "tmpfs", "-o", "mode=755", "none", "/run")
    for source, destination in ((directory, WORK), (programs, ROOT / "programs"), (Path(__file__).parent, SCRIPTS)):
        destination.mkdir(parents=True)
        execute("mount", "--bind", source, destination)
    (ROOT / "cronlatch").touch()
    if binary.exists():
        execute("mount", "--bind", binary, ROOT / "cronlatch")
    for path in ("/tmp", "/dev/shm"):
        execute("mount", "-t", "tmpfs", "none", path)
    if Path("/etc/resolv.conf").exists():
        execute("mount", "--bind", "/dev/null", "/etc/resolv.conf")


def read_runs() -> list[ledger.Run]:
    return ledger.parse((WORK / "ledger").read_text())


def sleep_until(deadline: float) -> None:
    time.sleep(max(0.0, deadline - time.time()))


def observe(product: Product, fault: Fault, phase: float, settle: float) -> dict[str, object]:
    """Requests a long run, injects the fault `phase` seconds after its start, and evaluates the ledger."""
    wait_for("the first run", read_runs)
    (WORK / "request.new").write_text(f"{round((phase + fault.target_ends_after) * 1000)}\n")
    (WORK / "request.new").rename(WORK / "request")
    target = wait_for("the target run", lambda: ledger.find_target(read_runs()))
    host = next(host for host in product.hosts if host.name == target.host)

    sleep_until(target.start + phase)
    current = ledger.find_target(read_runs())
    injected = time.time()
    if current is None or current.events["main"][-1] < injected - ledger.STILL_RUNNING_SECONDS:
        raise TrialError("the target run ended before the fault")
    with fault.inject(product, host):
        sleep_until(injected + fault.repaired_after)
    checked_until = max(time.time(), injected + fault.target_ends_after)
    sleep_until(checked_until + settle)

    timeline = ledger.Timeline(injected, checked_until, end=time.time())
    runs = read_runs()
    metrics = ledger.measure(runs, timeline, product.recorded_times(), fault.disables_host, fault.host_returns)
    return {"metrics": asdict(metrics), "timeline": asdict(timeline), "host": host.name}


def main() -> None:
    product_name, fault_name, phase, settle, *paths = sys.argv[1:]
    os.umask(0o022)
    isolate(*map(Path, paths))
    os.mkfifo(WORK / "idle")
    (WORK / "ledger").touch()
    # Nomad runs the job as this user. The other products run it as root.
    for path in (WORK, WORK / "idle", WORK / "ledger"):
        shutil.chown(path, "nobody")
    store = StoreHost("store", STORE_ADDRESS)
    product = PRODUCTS[product_name](store, [Host(f"host{n}", f"{SUBNET}.{n}") for n in (1, 2, 3)])
    product.start_store()
    version = product.version().strip()
    product.start_hosts()
    print(json.dumps(observe(product, FAULTS[fault_name], float(phase), float(settle)) | {"version": version}))


if __name__ == "__main__":
    main()

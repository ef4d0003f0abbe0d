"""The faults. Each is a context manager that injects the fault on entry and repairs it, if possible, on exit."""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass

from network import Host
from products import Product

# RestartSec in cronlatch.service.
RESTART_SECONDS = 5


@contextmanager
def no_fault(product: Product, host: Host) -> Iterator[None]:
    yield


@contextmanager
def kill_daemon(product: Product, host: Host) -> Iterator[None]:
    host.signal(product.daemon, "KILL")
    yield


@contextmanager
def restart_daemon(product: Product, host: Host) -> Iterator[None]:
    host.signal(product.daemon, "KILL")
    time.sleep(RESTART_SECONDS)
    host.start_again(product.service)
    yield


@contextmanager
def stop_daemon(product: Product, host: Host) -> Iterator[None]:
    host.signal(product.daemon, "STOP")
    yield
    host.signal(product.daemon, "CONT")


@contextmanager
def lose_host(product: Product, host: Host) -> Iterator[None]:
    host.power_off()
    yield


@contextmanager
def partition(product: Product, host: Host) -> Iterator[None]:
    host.disconnect()
    yield
    host.connect()


@contextmanager
def slow_store(product: Product, host: Host) -> Iterator[None]:
    product.store.line.delay = 1.0
    yield
    product.store.line.delay = 0.0


@contextmanager
def restart_store(product: Product, host: Host) -> Iterator[None]:
    product.store.kill_with_children("store")
    yield
    product.start_store()


@dataclass(frozen=True)
class Fault:
    """A fault and its timing, in seconds after the injection."""

    inject: Callable[[Product, Host], AbstractContextManager[None]]
    repaired_after: float
    target_ends_after: float
    # Whether the fault disables the host of the target run, so that another host has to take over.
    disables_host: bool
    # Whether that host returns during the fault, so that a start on it is also a takeover.
    host_returns: bool = False


# Consul can take 50 s to hand over a lock: twice the TTL, the lock delay and one retry. A fault on a host and the
# target run both last longer, because an overlap would otherwise go unnoticed. With a fault on the store, the target
# run outlasts one lease, and later runs start while the store is still slow.
FAULTS = {
    "none": Fault(no_fault, 0, 20, disables_host=False),
    "kill": Fault(kill_daemon, 55, 60, disables_host=True),
    "restart": Fault(restart_daemon, 55, 60, disables_host=True, host_returns=True),
    "stop": Fault(stop_daemon, 55, 60, disables_host=True),
    "host-loss": Fault(lose_host, 55, 60, disables_host=True),
    "partition": Fault(partition, 55, 60, disables_host=True),
    "slow-store": Fault(slow_store, 30, 20, disables_host=False),
    "store-restart": Fault(restart_store, 3, 20, disables_host=False),
}

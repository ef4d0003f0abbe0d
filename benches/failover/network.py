"""The hosts of one trial, and the bridge that connects them to each other and to nothing else.

The caller must be in private network, mount and PID namespaces. Each host has namespaces of its own inside those.
"""

import fcntl
import json
import os
import queue
import struct
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

ROOT = Path("/run/failover")
WORK = ROOT / "work"
SUBNET = "10.0.0"
STORE_ADDRESS = f"{SUBNET}.10"

T = TypeVar("T")


class TrialError(Exception):
    """The trial could not be carried out as specified, so it has no result."""


def wait_for(description: str, probe: Callable[[], T | None], timeout: float = 60) -> T:
    """Returns the first true value of `probe`. An OSError counts as not ready."""
    deadline = time.monotonic() + timeout
    while time.monotonic() < deadline:
        try:
            if value := probe():
                return value
        except OSError:
            pass
        time.sleep(0.1)
    raise TrialError(f"timed out waiting for {description}")


def execute(*command: str | Path) -> str:
    result = subprocess.run(command, capture_output=True, text=True, timeout=60)
    if result.returncode != 0:
        raise TrialError(f"{' '.join(map(str, command))} exited with {result.returncode}: {result.stderr.strip()}")
    return result.stdout


def require_isolation(run: Callable[..., str]) -> None:
    """Reads all routing tables, and fails if any route leads beyond the trial's subnet and loopback."""
    for route in json.loads(run("ip", "-json", "route", "show", "table", "all")):
        if "gateway" in route or not route["dst"].startswith((f"{SUBNET}.", "127.")):
            raise TrialError(f"the network is not isolated: {route}")


def disable_ipv6(run: Callable[..., str]) -> None:
    run("sh", "-c", 'for f in /proc/sys/net/ipv6/conf/*/disable_ipv6; do [ ! -e "$f" ] || echo 1 >"$f"; done')


def create_bridge() -> None:
    if [link["ifname"] for link in json.loads(execute("ip", "-json", "link", "show", "up")) if link]:
        raise TrialError("the trial is not in a new network namespace; start it with benches/failover/run")
    disable_ipv6(execute)
    execute("ip", "link", "add", "bridge0", "up", "type", "bridge")
    execute("ip", "address", "add", f"{SUBNET}.254/24", "dev", "bridge0")
    require_isolation(execute)


class DelayLine:
    """A pair of TAP devices that can delay the frames in one direction. It does not need netem in the kernel."""

    def __init__(self, outer_name: str, inner_name: str) -> None:
        self.delay = 0.0
        outer, inner = self._open(outer_name), self._open(inner_name)
        self._forward(outer, inner, lambda: 0.0)
        self._forward(inner, outer, lambda: self.delay)

    @staticmethod
    def _open(name: str) -> int:
        tunsetiff, iff_tap, iff_no_pi = 0x400454CA, 0x0002, 0x1000
        device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(device, tunsetiff, struct.pack("16sH22x", name.encode(), iff_tap | iff_no_pi))
        return device

    @staticmethod
    def _forward(source: int, destination: int, delay: Callable[[], float]) -> None:
        frames: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

        def receive() -> None:
            while True:
                frame = os.read(source, 65536)
                frames.put((time.monotonic() + delay(), frame))

        def send() -> None:
            while True:
                due, frame = frames.get()
                if (remaining := due - time.monotonic()) > 0:
                    time.sleep(remaining)
                try:
                    os.write(destination, frame)
                except OSError:
                    continue  # The destination is not up yet.

        for loop in (receive, send):
            threading.Thread(target=loop, daemon=True).start()


class Host:
    """A host whose commands run in its own directory, where they also leave their logs and PID files."""

    def __init__(self, name: str, address: str) -> None:
        self.name, self.address = name, address
        self.directory = WORK / name
        self.directory.mkdir()
        self._commands: dict[str, tuple[str | Path, ...]] = {}
        self._has_shared_mount = False
        # The shell is the host's init process and reaps orphans. In the new /sys, fs/cgroup is empty, so the products
        # cannot create control groups on the machine.
        init = f"hostname {name}; mount -t sysfs none /sys; echo; sleep inf & wait"
        namespaces = ["--net", "--mount", "--pid", "--uts", "--ipc", "--fork", "--mount-proc"]
        self._unshare = subprocess.Popen(["unshare", *namespaces, "bash", "-ec", init], stdout=subprocess.PIPE)
        if not (self._unshare.stdout and self._unshare.stdout.readline()):
            raise TrialError(f"cannot create the namespaces of {name}")
        self._init = int(Path(f"/proc/{self._unshare.pid}/task/{self._unshare.pid}/children").read_text())
        self._enter = ["nsenter", f"--target={self._init}", "--all", "env", f"--chdir={self.directory}"]
        disable_ipv6(self.run)
        self._create_link("inner")
        execute("ip", "link", "set", "inner", "netns", str(self._init), "name", "eth0")
        self.run("sh", "-ec", f"ip address add {address}/24 dev eth0; ip link set eth0 up; ip link set lo up")
        self.connect()
        require_isolation(self.run)

    def _create_link(self, inner_name: str) -> None:
        execute("ip", "link", "add", self.name, "type", "veth", "peer", "name", inner_name)

    def run(self, *command: str | Path) -> str:
        return execute(*self._enter, *command)

    def start(self, name: str, *command: str | Path) -> None:
        """Starts a background process, with its output in NAME.log and its ID in NAME.pid."""
        self._commands[name] = command
        self.run("setsid", "--fork", "sh", "-c", f'echo $$ >{name}.pid; exec "$@" >>{name}.log 2>&1', "sh", *command)

    def start_again(self, name: str) -> None:
        self.start(name, *self._commands[name])

    def signal(self, name: str, signal: str) -> None:
        self.run("sh", "-c", f'kill -s {signal} "$(cat {name}.pid)"')

    def kill_with_children(self, name: str) -> None:
        """Kills a process that `start` started, together with its direct children."""
        self.run("sh", "-c", f"p=$(cat {name}.pid); kill -s STOP $p; kill -s KILL $(cat /proc/$p/task/*/children) $p")

    def mount_shared(self) -> Path:
        """Mounts a directory that all hosts share, and returns the mount point.

        It stands in for a hard NFS mount without needing NFS in the kernel: locks hold across hosts, and every access
        blocks while the host is disconnected. Faults of the store do not affect it.
        """
        source, mount_point = WORK / "shared", self.directory / "shared"
        source.mkdir(exist_ok=True)
        mount_point.mkdir()
        bindfs = ["env", f"LD_LIBRARY_PATH={ROOT}/programs/lib", "bindfs", "-f", "--multithreaded"]
        uncached = "attr_timeout=0,entry_timeout=0,direct_io"
        self.start("mount", *bindfs, "--enable-lock-forwarding", "-o", uncached, source, mount_point)
        wait_for("the shared mount", lambda: f" {mount_point} " in self.run("cat", "/proc/mounts"))
        self._has_shared_mount = True
        return mount_point

    def connect(self) -> None:
        execute("ip", "link", "set", self.name, "master", "bridge0", "up")
        if self._has_shared_mount:
            self.signal("mount", "CONT")

    def disconnect(self) -> None:
        """Drops all of the host's traffic. Its link stays up, so it gets no immediate error."""
        execute("ip", "link", "set", self.name, "nomaster")
        if self._has_shared_mount:
            self.signal("mount", "STOP")

    def power_off(self) -> None:
        # Disconnecting first keeps the kernel from telling the other hosts that their connections have closed.
        self.disconnect()
        os.kill(self._init, 9)


class StoreHost(Host):
    """The host of the store. Its outgoing frames can be delayed."""

    def _create_link(self, inner_name: str) -> None:
        self.line = DelayLine(self.name, inner_name)

"""A client for the lock API of cronlatch. See docs/http.md. It needs Python 3.10 and nothing else, so copy this file.

    with Lock("http://127.0.0.1:8470", "invoices", bearer_token=secret, label="shop", wait=30) as lock:
        for invoice in invoices:
            lock.check()
            send(invoice, lock.fencing_token)

A thread renews the lock, but nothing interrupts your code. Call `check` before each step of the work, and set `margin`
above the duration of the longest step. `check` fails `margin` seconds before the lock can expire, or earlier.

Any thread, signal handler or forked child may call `check`. Only the process that entered the block renews and releases
the lock, so it must stay in the block until its threads and children have finished their work.
"""

import contextlib
import http.client
import json
import mmap
import os
import random
import socket
import threading
import time
import urllib.parse
import uuid
from typing import Any

MAX_ANSWER_BYTES = 65536
MAX_REQUEST_SECONDS = 10.0
RETRY_SECONDS = 0.5


class LockError(Exception):
    """The daemon refused the request, or could not be reached."""


class LockHeld(LockError):
    """Another owner holds the lock."""


class LockLost(LockError):
    """The lock may belong to another owner by now, so the work must stop."""


def _now() -> float:
    # On Linux, time.monotonic() stands still while the machine is suspended, and the lease does not.
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


class _UnixConnection(http.client.HTTPConnection):
    def __init__(self, path: str, timeout: float) -> None:
        super().__init__("localhost", timeout=timeout)
        self._socket_path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self._socket_path)


class _Lease:
    """The time until which the work may continue. It is in shared memory, so forked children see every change.

    It uses no mutex, because a signal handler or a forked child could wait for that forever.
    """

    def __init__(self, deadline: float) -> None:
        self._deadline = memoryview(mmap.mmap(-1, 8)).cast("d")
        self._deadline[0] = deadline
        # This flag is never cleared, so a late renewal cannot revive a lease that `check` has seen expire.
        self._ended = mmap.mmap(-1, 1)

    @property
    def deadline(self) -> float:
        return self._deadline[0]

    def extend(self, deadline: float) -> None:
        self._deadline[0] = deadline

    def end(self) -> None:
        self._ended[0] = 1

    def is_valid(self) -> bool:
        if _now() >= self.deadline:
            self.end()
        return not self._ended[0]


class Lock:
    """Holds the lock `name` during a `with` block. Use a new object for each block.

    `url` is `http://HOST:PORT`, `https://HOST/PATH` or `unix:PATH`. `label` names this program in logs and reports.
    Entering the block tries for `wait` seconds, and then raises LockHeld or LockError. Leaving it releases the lock,
    and raises LockLost if `check` would. All times are in seconds.
    """

    def __init__(
        self,
        url: str,
        name: str,
        *,
        bearer_token: str | None = None,
        label: str | None = None,
        ttl: int = 60,
        margin: float = 15,
        wait: float = 0,
    ) -> None:
        if not url.startswith(("http://", "https://", "unix:")):
            raise ValueError("url must start with http://, https:// or unix:")
        # The errors that http.client raises for these two mistakes would quote the secret.
        if "@" in urllib.parse.urlsplit(url).netloc and not url.startswith("unix:"):
            raise ValueError("url must not contain a user or password; use bearer_token")
        if bearer_token is not None and not bearer_token.strip().isprintable():
            raise ValueError("bearer_token must be one line of printable characters")
        if not 0 <= margin < ttl:
            raise ValueError(f"margin ({margin}) must be at least 0 and less than ttl ({ttl})")
        self.name = name
        self.fencing_token = 0
        self._url, self._bearer_token, self._label = url, bearer_token, label
        self._ttl, self._wait = ttl, wait
        self._owner = ""
        self._holder_pid = 0
        self._usable_for = ttl - margin
        self._interval = self._usable_for / 3
        self._lease: _Lease | None = None
        self._loss = "it was not renewed in time"
        self._entered = threading.Lock()
        self._finished = threading.Event()

    def check(self) -> None:
        """Raises LockLost unless the work may continue for another `margin` seconds. It sends no request."""
        if self._lease is None:
            raise LockLost(f"lock {self.name} has not been acquired")
        if not self._lease.is_valid():
            cause = self._loss if os.getpid() == self._holder_pid else f"process {self._holder_pid} no longer renews it"
            raise LockLost(f"lost lock {self.name}: {cause}")

    def __enter__(self) -> "Lock":
        if not self._entered.acquire(blocking=False):
            raise RuntimeError("a Lock can be entered only once")
        # If __init__ chose the owner, forked copies of this object would share it, and all would get the lock.
        self._owner = str(uuid.uuid4())
        self._holder_pid = os.getpid()
        try:
            self._lease = self._acquire()
            threading.Thread(target=self._renew, args=[self._lease], name=f"renew {self.name}", daemon=True).start()
        except LockHeld:
            self._entered.release()
            raise
        except BaseException:
            # A request whose answer did not arrive may have been granted.
            self._release()
            raise
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        try:
            if error_type is None:
                self.check()
        finally:
            self._release()

    def _acquire(self) -> _Lease:
        give_up_at = _now() + self._wait
        fields = {"ttl_seconds": self._ttl} | ({} if self._label is None else {"label": self._label})
        while True:
            sent = _now()
            status, answer = self._request("POST", "", fields)
            # The lease counts from when the request was sent, because the answer may have been delayed.
            deadline = sent + self._usable_for
            match answer:
                case {"acquired": True, "lock": {"token": int(token)}} if status == 200 and _now() < deadline:
                    self.fencing_token = token
                    return _Lease(deadline)
            if status == 200 and answer.get("acquired") is False:
                error: LockError = LockHeld(f"lock {self.name} is held by another owner")
            else:
                error = LockError(f"cannot acquire lock {self.name}: {answer.get('detail', 'late or invalid answer')}")
            # 408 is a timeout and 429 is a proxy's rate limit, so both are temporary.
            if (300 <= status < 500 and status not in (408, 429)) or _now() >= give_up_at:
                raise error
            time.sleep(RETRY_SECONDS * random.uniform(0.5, 1.5))

    def _renew(self, lease: _Lease) -> None:
        next_at = lease.deadline - self._usable_for + self._interval
        while not self._finished.wait(next_at - _now()):
            sent = _now()
            status, answer = self._request("POST", "/renew", {"ttl_seconds": self._ttl, "token": self.fencing_token})
            if not lease.is_valid():
                return
            if status == 200 and answer.get("token") == self.fencing_token:
                lease.extend(sent + self._usable_for)
                self._loss = "it was not renewed in time"
                next_at = sent + self._interval
            elif status == 409:
                self._loss = answer["detail"]
                lease.end()
                return
            else:
                # The outcome is unknown, so the deadline stays where it is.
                self._loss = f"it was not renewed in time: {answer.get('detail', 'invalid answer')}"
                next_at = _now() + min(RETRY_SECONDS, self._interval) * random.uniform(0.5, 1.0)

    def _release(self) -> None:
        """If the request fails, the lock expires after `ttl`."""
        # A forked child leaves the block too, for example through sys.exit(), while its parent is still working.
        if os.getpid() != self._holder_pid:
            return
        self._finished.set()
        if self._lease is not None and self._lease.is_valid():
            self._loss = "it was released"
            self._lease.end()
        self._request("DELETE", "", {})

    def _request(self, method: str, suffix: str, fields: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Returns the status, or 0 if no answer arrived, and the JSON body. After a failure, that has a `detail`."""
        headers = {"Content-Type": "application/json"}
        if self._bearer_token is not None:
            headers["Authorization"] = f"Bearer {self._bearer_token.strip()}"
        connection, prefix = self._connection()
        path = f"{prefix}/locks/{urllib.parse.quote(self.name, safe='')}{suffix}"
        try:
            with contextlib.closing(connection):
                connection.request(method, path, json.dumps({"owner": self._owner} | fields), headers)
                with connection.getresponse() as response:
                    body = response.read(MAX_ANSWER_BYTES)
        except (OSError, ValueError, http.client.HTTPException) as error:
            return 0, {"detail": f"no answer from the daemon: {error}"}
        answer = {} if response.status == 200 else {"detail": f"HTTP status {response.status}"}
        # A proxy's error page is not JSON.
        with contextlib.suppress(ValueError, TypeError, RecursionError):
            answer.update(json.loads(body))
        return response.status, answer

    def _connection(self) -> tuple[http.client.HTTPConnection, str]:
        """Also returns the path under which a proxy serves the daemon."""
        timeout = min(self._interval, MAX_REQUEST_SECONDS)
        if self._url.startswith("unix:"):
            return _UnixConnection(self._url.removeprefix("unix:"), timeout), ""
        url = urllib.parse.urlsplit(self._url)
        kind = http.client.HTTPSConnection if url.scheme == "https" else http.client.HTTPConnection
        return kind(url.netloc, timeout=timeout), url.path.rstrip("/")

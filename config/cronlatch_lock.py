"""A client for the lock API of cronlatch. See docs/http.md. It needs Python 3.10 and nothing else, so copy this file.

    with Lock("http://127.0.0.1:8470", "invoices", bearer_token=secret, label="shop", wait=30) as lock:
        for invoice in invoices:
            lock.check()
            send(invoice, lock.fencing_token)

A thread renews the lock, but nothing interrupts your code. Call `check` before each step of the work, and set `margin`
above the duration of the longest step. `check` fails `margin` seconds before the lock can expire, or earlier.
"""

import contextlib
import http.client
import json
import random
import socket
import threading
import time
import urllib.parse
import uuid
from typing import Any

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
        if not 0 <= margin < ttl:
            raise ValueError(f"margin ({margin}) must be at least 0 and less than ttl ({ttl})")
        self.name = name
        self.fencing_token = 0
        self._url, self._bearer_token, self._label = url, bearer_token, label
        self._ttl, self._wait = ttl, wait
        self._owner = str(uuid.uuid4())
        self._usable_for = ttl - margin
        self._interval = self._usable_for / 3
        self._deadline = 0.0
        # Makes an expiry final: without it, a late renewal could move a deadline that `check` has seen pass.
        self._deadline_guard = threading.Lock()
        self._loss = "it was not renewed in time"
        self._finished = threading.Event()

    def check(self) -> None:
        """Raises LockLost unless the work may continue for another `margin` seconds. It sends no request."""
        with self._deadline_guard:
            if _now() >= self._deadline:
                raise LockLost(f"lost lock {self.name}: {self._loss}")

    def __enter__(self) -> "Lock":
        if self.fencing_token or self._finished.is_set():
            raise RuntimeError("a Lock can be entered only once")
        try:
            self._acquire()
        except LockHeld:
            raise
        except BaseException:
            # A request whose answer did not arrive may have been granted.
            self._release()
            raise
        threading.Thread(target=self._renew, name=f"renew {self.name}", daemon=True).start()
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        try:
            if error_type is None:
                self.check()
        finally:
            self._release()

    def _acquire(self) -> None:
        give_up_at = _now() + self._wait
        fields = {"ttl_seconds": self._ttl} | ({} if self._label is None else {"label": self._label})
        while True:
            sent = _now()
            status, answer = self._request("POST", "", fields)
            if status == 200 and answer.get("acquired"):
                # The lease counts from when the request was sent, because the answer may have been delayed.
                self.fencing_token, self._deadline = answer["lock"]["token"], sent + self._usable_for
                if _now() < self._deadline:
                    return
            if status == 200 and answer.get("acquired") is False:
                error: LockError = LockHeld(f"lock {self.name} is held by another owner")
            else:
                error = LockError(f"cannot acquire lock {self.name}: {answer.get('detail', 'no timely grant')}")
            if 300 <= status < 500 or _now() >= give_up_at:
                raise error
            time.sleep(RETRY_SECONDS * random.uniform(0.5, 1.5))

    def _renew(self) -> None:
        next_at = self._deadline - self._usable_for + self._interval
        while not self._finished.wait(next_at - _now()):
            sent = _now()
            status, answer = self._request("POST", "/renew", {"ttl_seconds": self._ttl, "token": self.fencing_token})
            with self._deadline_guard:
                if _now() >= self._deadline:
                    return
                if status == 200 and answer.get("token") == self.fencing_token:
                    self._deadline, next_at = sent + self._usable_for, sent + self._interval
                elif status == 409:
                    self._deadline, self._loss = 0.0, answer["detail"]
                    return
                else:
                    # The outcome is unknown, so the deadline stays where it is.
                    next_at = _now() + min(RETRY_SECONDS, self._interval) * random.uniform(0.5, 1.0)

    def _release(self) -> None:
        """If the request fails, the lock expires after `ttl`."""
        self._finished.set()
        with self._deadline_guard:
            self._deadline, self._loss = 0.0, "it was released"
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
                response = connection.getresponse()
                body = response.read()
        except (OSError, http.client.HTTPException) as error:
            return 0, {"detail": f"no answer from the daemon: {error}"}
        answer = {} if response.status == 200 else {"detail": f"HTTP status {response.status}"}
        # A proxy's error page is not JSON.
        with contextlib.suppress(ValueError, TypeError):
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

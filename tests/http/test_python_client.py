"""Tests config/cronlatch_lock.py. python_client.rs starts a daemon for each class and passes it in the environment."""

import contextlib
import json
import os
import queue
import signal
import subprocess
import threading
import time
import unittest
from unittest import mock

import cronlatch_lock
from cronlatch_lock import Lock, LockError, LockHeld, LockLost

URL = os.environ["DAEMON_URL"]
DAEMON = int(os.environ["DAEMON_PID"])


def cronlatch(*arguments):
    return subprocess.run([os.environ["CRONLATCH"], *arguments], capture_output=True, text=True, check=True).stdout


def holder(name):
    return next((row for row in json.loads(cronlatch("locks", "--json")) if row["resource"] == name), None)


def eventually(condition):
    give_up_at = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < give_up_at, "timed out"
        time.sleep(0.02)


def is_lost(lock):
    try:
        lock.check()
    except LockLost:
        return True
    return False


@contextlib.contextmanager
def frozen_daemon():
    os.kill(DAEMON, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(DAEMON, signal.SIGCONT)


class Tampered(Lock):
    """Sends real requests, and lets `tamper(suffix, result)` delay or replace each result."""

    def __init__(self, name, tamper, **options):
        super().__init__(URL, name, **options)
        self.tamper = tamper

    def _request(self, method, suffix, fields):
        return self.tamper(suffix, super()._request(method, suffix, fields))


class Holding(unittest.TestCase):
    def test_excludes_others_and_releases_even_after_an_exception(self):
        name = "reports/2027 ü?#%"
        with self.assertRaises(KeyError), Lock(URL, name) as first:
            self.assertEqual(holder(name)["token"], first.fencing_token)
            with self.assertRaises(LockHeld), Lock(URL, name):
                self.fail("two holders")
            raise KeyError
        self.assertTrue(is_lost(first))
        with Lock(URL, name) as second:
            self.assertGreater(second.fencing_token, first.fencing_token)
        with self.assertRaises(RuntimeError), second:
            self.fail("reused")

    def test_renewals_keep_the_lock_beyond_its_ttl(self):
        with Lock(URL, "renewed", ttl=4, margin=0.1) as lock:
            with self.assertRaises(LockHeld), Lock(URL, "renewed", wait=4.2):
                self.fail("the lock expired")
            lock.check()

    def test_a_waiter_gets_the_lock_after_its_release(self):
        with contextlib.ExitStack() as held:
            first = held.enter_context(Lock(URL, "waited"))

            def release_after_a_refusal(_, result):
                held.close()
                return result

            with Tampered("waited", release_after_a_refusal, wait=30) as second:
                self.assertGreater(second.fencing_token, first.fencing_token)

    def test_a_refused_request_is_not_repeated(self):
        with self.assertRaisesRegex(LockError, "reserved"), Lock(URL, "job:backup", wait=3600):
            self.fail("granted")
        for url, options in [("localhost:8470", {}), (URL, {"ttl": 15}), (URL, {"margin": -1})]:
            self.assertRaises(ValueError, Lock, url, "a", **options)


class Losing(unittest.TestCase):
    def test_a_forced_release_is_noticed_at_the_next_renewal(self):
        with self.assertRaisesRegex(LockLost, "force-released"), Lock(URL, "forced", ttl=6, margin=0) as lock:
            cronlatch("locks", "release", "forced", "--force", "--reason", "test")
            eventually(lambda: is_lost(lock))

    def test_the_deadline_counts_from_the_request_and_is_final(self):
        clock = mock.Mock(return_value=1000.0)
        answers, renewers = queue.Queue(), queue.Queue()

        def deliver_at_the_next_time(suffix, result):
            if suffix == "/renew":
                renewers.put(threading.current_thread())
            clock.return_value = answers.get(timeout=30)
            return result

        answers.put(1200.0)
        with (
            mock.patch.object(cronlatch_lock, "_now", clock),
            self.assertRaises(LockLost),
            Tampered("slow", deliver_at_the_next_time, ttl=600, margin=100) as lock,
        ):
            renewer = renewers.get(timeout=30)
            self.assertEqual(lock._deadline, 1500.0)
            answers.put(1400.0)
            renewers.get(timeout=30)
            self.assertEqual(lock._deadline, 1700.0)
            self.assertFalse(is_lost(lock))
            # The daemon has granted this renewal until 2000, but the work may have been told to stop.
            answers.put(1700.0)
            renewer.join(timeout=30)
            self.assertTrue(is_lost(lock))
            answers.put(1700.0)

    def test_lost_answers_are_retried_with_the_same_owner(self):
        seen = []

        def lose_the_first_of_each_kind(suffix, result):
            seen.append(suffix)
            return result if seen.count(suffix) > 1 else (0, {"detail": "lost"})

        with Tampered("retried", lose_the_first_of_each_kind, ttl=6, margin=0, wait=3) as lock:
            first_deadline = lock._deadline
            eventually(lambda: lock._deadline != first_deadline)
            self.assertEqual(seen[:4], ["", "", "/renew", "/renew"])

    def test_an_unanswered_grant_is_released(self):
        with self.assertRaises(LockError), Tampered("unanswered", lambda *_: (0, {"detail": "lost"})):
            self.fail("entered")
        self.assertIsNone(holder("unanswered"))


class Outage(unittest.TestCase):
    def test_the_work_stops_before_the_lock_expires(self):
        with self.assertRaises(LockLost), Lock(URL, "frozen", ttl=60, margin=57, wait=30) as lock:
            with frozen_daemon():
                eventually(lambda: is_lost(lock))
            self.assertEqual(holder("frozen")["token"], lock.fencing_token)
        with self.assertRaises(LockLost), Lock(URL, "stopped", ttl=60, margin=57, wait=30) as lock:
            os.kill(DAEMON, signal.SIGTERM)
            eventually(lambda: is_lost(lock))
            self.assertEqual(holder("stopped")["token"], lock.fencing_token)
        with self.assertRaisesRegex(LockError, "no answer"), Lock(URL, "unreachable"):
            self.fail("granted")


class Tokens(unittest.TestCase):
    def test_the_bearer_token_is_sent(self):
        with self.assertRaisesRegex(LockError, "token"), Lock(URL, "guarded", wait=3600):
            self.fail("granted")
        with Lock(URL + "/", "guarded", bearer_token=os.environ["DAEMON_TOKEN"] + "\n"):
            self.assertIsNotNone(holder("guarded"))


class Label(unittest.TestCase):
    def test_the_label_names_the_holder(self):
        with Lock(URL, "labelled", label="billing-worker"):
            self.assertIn("billing-worker", cronlatch("locks"))


if __name__ == "__main__":
    unittest.main()

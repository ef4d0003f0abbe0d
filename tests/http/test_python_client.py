"""Tests config/cronlatch_lock.py. python_client.rs starts a daemon for each class and passes it in the environment."""

import contextlib
import http.server
import json
import multiprocessing
import os
import queue
import signal
import subprocess
import sys
import threading
import time
import traceback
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


@contextlib.contextmanager
def forked(function):
    """Forks now, and yields a function that calls `function` in the child and returns the result."""
    ours, theirs = multiprocessing.Pipe()

    def serve():
        while theirs.recv():
            theirs.send(function())

    def call():
        ours.send(True)
        assert ours.poll(30), "the child is stuck"
        return ours.recv()

    child = multiprocessing.get_context("fork").Process(target=serve)
    child.start()
    try:
        yield call
    finally:
        child.kill()
        child.join()


def response(status, body, length=None):
    return f"HTTP/1.0 {status} X\r\nContent-Length: {length or len(body)}\r\n\r\n{body}".encode()


@contextlib.contextmanager
def proxy(*responses):
    """Yields the URL of a server that sends `responses` in order, and then repeats the last one."""
    remaining = list(responses)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.wfile.write(remaining.pop(0) if len(remaining) > 1 else remaining[0])

        def do_DELETE(self):
            self.do_POST()

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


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
            self.assertEqual(lock._lease.deadline, 1500.0)
            answers.put(1400.0)
            renewers.get(timeout=30)
            self.assertEqual(lock._lease.deadline, 1700.0)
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
            first_deadline = lock._lease.deadline
            eventually(lambda: lock._lease.deadline != first_deadline)
            self.assertEqual(seen[:4], ["", "", "/renew", "/renew"])

    def test_an_unanswered_grant_is_released(self):
        with self.assertRaises(LockError), Tampered("unanswered", lambda *_: (0, {"detail": "lost"})):
            self.fail("entered")
        self.assertIsNone(holder("unanswered"))


class Concurrency(unittest.TestCase):
    def test_a_child_that_leaves_the_block_does_not_release_the_lock(self):
        parent = os.getpid()
        try:
            with Lock(URL, "inherited") as lock:
                child = os.fork()
                if child == 0:
                    sys.exit()
                os.waitpid(child, 0)
                self.assertIsNotNone(holder("inherited"))
                lock.check()
        finally:
            if os.getpid() != parent:
                os._exit(0)

    def test_copies_of_an_object_from_before_a_fork_exclude_each_other(self):
        lock = Lock(URL, "preloaded")

        def is_granted():
            with contextlib.suppress(LockHeld), lock:
                return True
            return False

        with forked(is_granted) as is_granted_to_child:
            with lock:
                self.assertFalse(is_granted_to_child())
            self.assertTrue(is_granted_to_child())

    def test_a_child_sees_renewals(self):
        with Lock(URL, "pool", ttl=4, margin=0) as lock, forked(lambda: is_lost(lock)) as is_lost_in_child:
            time.sleep(4)
            self.assertFalse(is_lost_in_child())

    def test_a_child_sees_the_release(self):
        with contextlib.ExitStack() as children:
            with Lock(URL, "outlived") as lock:
                is_lost_in_child = children.enter_context(forked(lambda: is_lost(lock)))
                self.assertFalse(is_lost_in_child())
            self.assertTrue(is_lost_in_child())

    def test_a_signal_handler_can_check_during_a_check(self):
        def check_with_a_signal():
            signals = [signal.SIGUSR1]

            def interrupted_clock():
                if signals:
                    signal.raise_signal(signals.pop())
                return 0.0

            signal.signal(signal.SIGUSR1, lambda *_: lock.check())
            with mock.patch.object(cronlatch_lock, "_now", interrupted_clock):
                return is_lost(lock)

        with Lock(URL, "signalled") as lock, forked(check_with_a_signal) as is_lost_in_child:
            self.assertFalse(is_lost_in_child())

    def test_two_threads_cannot_enter_one_object(self):
        refused = threading.Event()

        def enter():
            try:
                lock.__enter__()
            except RuntimeError:
                refused.set()

        def enter_before_the_answer(_, result):
            if rival.ident is None:
                rival.start()
                rival.join()
            return result

        rival = threading.Thread(target=enter)
        lock = Tampered("shared", enter_before_the_answer)
        with lock:
            self.assertTrue(refused.is_set())

    def test_an_object_that_found_the_lock_held_can_try_again(self):
        lock = Lock(URL, "again")
        with Lock(URL, "again"), self.assertRaises(LockHeld), lock:
            self.fail("two holders")
        self.assertTrue(is_lost(lock))
        with lock:
            lock.check()


class Errors(unittest.TestCase):
    GRANT = response(200, '{"acquired": true, "lock": {"token": 7}}')
    MALFORMED = (
        b"",
        b"not HTTP\r\n",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n-5\r\n",
        response(502, "<html>"),
        response(200, "null"),
        response(200, '{"acquired": true}'),
        response(200, '{"acquired": true, "lock": {"token": null}}'),
        response(200, "{", length=10**30),
        response(200, "[" * 20_000),
    )

    def test_a_failure_to_start_the_thread_releases_the_lock(self):
        for error in [RuntimeError, KeyboardInterrupt]:
            failing_start = mock.patch.object(threading.Thread, "start", side_effect=error)
            with failing_start, self.assertRaises(error), Lock(URL, "threadless"):
                self.fail("entered")
            self.assertIsNone(holder("threadless"))

    def test_a_malformed_grant_is_a_lock_error(self):
        for answer in self.MALFORMED:
            with self.subTest(answer[:90]), proxy(answer) as url, self.assertRaises(LockError), Lock(url, "a"):
                self.fail("entered")

    def test_a_failed_release_does_not_hide_the_exception_of_the_block(self):
        for answer in self.MALFORMED:
            with proxy(self.GRANT, answer) as url, self.assertRaises(KeyboardInterrupt), Lock(url, "a"):
                raise KeyboardInterrupt

    def test_renewals_continue_after_malformed_answers(self):
        with (
            mock.patch.object(cronlatch_lock, "RETRY_SECONDS", 0.01),
            proxy(self.GRANT, *self.MALFORMED, response(409, '{"detail": "the last answer"}')) as url,
            self.assertRaisesRegex(LockLost, "the last answer"),
            Lock(url, "a", ttl=6, margin=0) as lock,
        ):
            eventually(lambda: is_lost(lock))

    def test_a_loss_names_the_error_of_the_renewal(self):
        with (
            proxy(self.GRANT, response(401, "")) as url,
            self.assertRaisesRegex(LockLost, "not renewed in time.*401"),
            Lock(url, "a", ttl=3, margin=0) as lock,
        ):
            eventually(lambda: is_lost(lock))
        self.assertRaisesRegex(LockLost, "401", lock.check)

    def test_a_proxys_rate_limit_or_timeout_does_not_end_the_wait(self):
        with proxy(response(429, ""), response(408, ""), self.GRANT) as url, Lock(url, "a", wait=30) as lock:
            self.assertEqual(lock.fencing_token, 7)

    def test_invalid_credentials_are_rejected_without_being_quoted(self):
        for url, token in [(URL, "hunter2\nsecond line"), ("http://user:hunter2@127.0.0.1", None)]:
            with self.subTest(url):
                with self.assertRaises(ValueError) as raised, Lock(url, "a", bearer_token=token):
                    self.fail("entered")
                self.assertNotIn("hunter2", "".join(traceback.format_exception(raised.exception)))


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
